package jwt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"gopkg.in/go-jose/go-jose.v2"
)

// keySet verifies signatures by keys that do not change.
type keySet struct{ keys []jose.JSONWebKey }

// parseKeys reads a JSON Web Key Set (RFC 7517) of public keys. It ignores keys for encryption and keys of unknown types.
func parseKeys(data []byte) (*keySet, error) {
	var file publishedKeys
	if err := json.Unmarshal(data, &file); err != nil || len(file.Keys) == 0 {
		return nil, errors.New(`expected a JSON Web Key Set with at least one key, {"keys": [...]}: get it from the issuer's jwks_uri or "kubectl get --raw /openid/v1/jwks"`)
	}
	set := &keySet{}
	for i, data := range file.Keys {
		if !signs(data) {
			continue
		}
		var key jose.JSONWebKey
		if err := json.Unmarshal(data, &key); err != nil {
			return nil, fmt.Errorf("keys[%d]: %w", i, err)
		}
		if !key.Valid() || !key.IsPublic() {
			return nil, fmt.Errorf("keys[%d] (kid %q) is not a valid public key", i, key.KeyID)
		}
		set.keys = append(set.keys, key)
	}
	if len(set.keys) == 0 {
		return nil, errors.New("the JSON Web Key Set has no key that can verify signatures")
	}
	return set, nil
}

// signs tells whether a key is for signatures, and of a type that go-jose knows.
func signs(data []byte) bool {
	var key struct{ Kty, Crv, Use string }
	if json.Unmarshal(data, &key) != nil {
		return true // parseKeys reports the error
	}
	return key.Use != "enc" && (key.Kty == "RSA" || key.Kty == "EC" || key.Kty == "oct" || key.Kty == "" || key.Crv == "Ed25519")
}

// publishedKeys is a JSON Web Key Set as issuers publish it.
type publishedKeys struct {
	Keys []json.RawMessage `json:"keys"`
}

// usable returns the public keys of a known type. RFC 7517, section 5, lets readers ignore the others.
func (p *publishedKeys) usable() *keySet {
	set := &keySet{}
	for _, data := range p.Keys {
		var key jose.JSONWebKey
		if json.Unmarshal(data, &key) == nil && key.Valid() && key.IsPublic() {
			set.keys = append(set.keys, key)
		}
	}
	return set
}

// published is the inverse of usable. The same keys always have the same encoding and order.
func (s *keySet) published() (p publishedKeys) {
	for _, key := range s.keys {
		if data, err := json.Marshal(key); err == nil {
			p.Keys = append(p.Keys, data)
		}
	}
	slices.SortFunc(p.Keys, func(a, b json.RawMessage) int { return slices.Compare(a, b) })
	return p
}

// VerifySignature returns the payload of a token that is signed by one of the keys: by the named one, if the token names one.
func (s *keySet) VerifySignature(_ context.Context, token string) ([]byte, error) {
	signed, err := jose.ParseSigned(token)
	if err != nil {
		return nil, fmt.Errorf("malformed token: %w", err)
	}
	if len(signed.Signatures) != 1 {
		return nil, errors.New("the token must have exactly one signature")
	}
	id := signed.Signatures[0].Header.KeyID
	for _, key := range s.keys {
		if id != "" && key.KeyID != id {
			continue
		}
		if payload, err := signed.Verify(key.Key); err == nil {
			return payload, nil
		}
	}
	return nil, errors.New("the token is not signed by any key of the issuer")
}
