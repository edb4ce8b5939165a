package jwt

import (
	"net/http"

	"github.com/hashicorp/go-hclog"
)

// Hurry removes the pause between requests to an issuer.
func (s *Issuers) Hurry() {
	for _, one := range s.issuers {
		clients := []*http.Client{one.client}
		if one.remote != nil {
			clients = append(clients, one.remote.client)
		}
		for _, client := range clients {
			pace := client.Transport.(*paced)
			pace.mu.Lock()
			pace.every = 0
			pace.mu.Unlock()
		}
	}
}

// New returns the Issuers of a configuration, whose rules apply at once. It takes over the keys of before, and refreshes all keys in the
// background. The tokens of a new issuer are rejected until its keys are fetched. Close before once the result is in use.
func New(c *Config, before *Issuers) (*Issuers, error) {
	if before == nil || before.cache == nil {
		return build(c, nil, newKeyCache(), hclog.NewNullLogger())
	}
	return build(c, before, before.cache, hclog.NewNullLogger())
}
