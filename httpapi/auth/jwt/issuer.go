package jwt

import (
	"context"
	"net/http"
	"sync"

	"github.com/hashicorp/go-hclog"
	"k8s.io/apiserver/pkg/apis/apiserver"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/plugin/pkg/authenticator/token/oidc"
)

// issuer is one entry of jwt[]. Successive configurations share it while the entry does not change.
type issuer struct {
	config  apiserver.JWTAuthenticator
	keys    *keySet     // from a file; nil if the issuer publishes them
	remote  *remoteKeys // nil if keys is not
	tokens  authenticator.Token
	client  *http.Client // for distributed claims; paced apart from remote's, since the issuer may sign those too
	places  places
	cancel  context.CancelFunc
	running sync.WaitGroup // the goroutines that cancel ends
}

func open(wanted apiserver.JWTAuthenticator, keys *keySet, cache *keyCache, logger hclog.Logger) (*issuer, error) {
	transport, err := newTransport(wanted.Issuer.CertificateAuthority)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	one := &issuer{config: wanted, keys: keys, client: newClient(transport), cancel: cancel}
	options := oidc.Options{JWTAuthenticator: wanted, Client: one.client, Compiler: compiler(), SupportedSigningAlgs: oidc.AllValidSigningAlgorithms()}
	if keys != nil {
		options.KeySet = keys
	} else {
		one.remote = newRemoteKeys(ctx, wanted.Issuer, transport, cache, logger)
		options.KeySet = one.remote
		options.JWTAuthenticator.Issuer.DiscoveryURL = "" // remote reads it
	}
	if one.tokens, err = oidc.New(ctx, options); err != nil {
		cancel()
		return nil, err
	}
	if one.remote != nil {
		one.running.Go(one.remote.run)
	}
	return one, nil
}

// health returns why there are no keys to judge tokens by, or nil.
func (one *issuer) health() error {
	if one.remote == nil {
		return nil
	}
	return one.remote.health()
}

// ask authenticates a token. It waits for the issuer if the token is signed by an unknown key, and for distributed claims.
func (one *issuer) ask(ctx context.Context, token string) (*authenticator.Response, bool, error) {
	ctx, leave := one.places.take(context.WithValue(ctx, forToken{}, true))
	defer leave()
	response, ok, err := one.tokens.AuthenticateToken(ctx, token)
	if err != nil && context.Cause(ctx) == errTooManyClaims {
		err = errTooManyClaims
	}
	return response, ok, err
}

func (one *issuer) close() {
	one.cancel()
	one.running.Wait()
	one.client.CloseIdleConnections()
}
