package conformance

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

// Server is the server to test: one server of the Kubernetes API at one or more addresses.
type Server struct {
	// URLs are the addresses of its nodes. Requests go to them in turn, so that each node must show the writes of the others.
	URLs []string
	// Token belongs to an administrator, UserToken to a known user without any rights.
	Token, UserToken string
	// TLS verifies the nodes. Nil accepts any certificate.
	TLS *tls.Config
}

// Validate returns an error if a URL is invalid or a token is missing.
func (s *Server) Validate() error {
	if len(s.URLs) == 0 {
		return errors.New("conformance: a server needs a URL")
	}
	for _, address := range s.URLs {
		parsed, err := url.Parse(address)
		if err != nil || parsed.Host == "" || parsed.Scheme != "https" && parsed.Scheme != "http" {
			return fmt.Errorf("conformance: %q is not a valid server URL", address)
		}
	}
	if s.Token == "" || s.UserToken == "" {
		return errors.New("conformance: a server needs the tokens of an administrator and of a user without permissions")
	}
	return nil
}

// clients are the HTTP clients for a server.
type clients struct {
	any     *http.Client // HTTP/2 where there is TLS
	sockets *http.Client // HTTP/1.1, which can be upgraded to a websocket
}

func (s *Server) newClients() clients {
	config := s.TLS
	if config == nil {
		config = &tls.Config{InsecureSkipVerify: true}
	}
	client := func(http2 bool) *http.Client {
		transport := &http.Transport{
			TLSClientConfig:    config.Clone(),
			ForceAttemptHTTP2:  http2,
			DisableCompression: true, // the cases decide about compression
		}
		if !http2 {
			transport.TLSClientConfig.NextProtos = []string{"http/1.1"}
		}
		return &http.Client{
			Transport:     transport,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}
	}
	return clients{any: client(true), sockets: client(false)}
}

func (c clients) close() {
	c.any.CloseIdleConnections()
	c.sockets.CloseIdleConnections()
}
