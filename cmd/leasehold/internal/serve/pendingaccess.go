package serve

import (
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
)

// loadedAccess is what a node has loaded from the files of its running configuration.
type loadedAccess struct {
	tokens    bool     // there is a static token
	issuers   []string // URLs
	anonymous bool     // some path accepts requests without credentials
	revoked   *revocation.List
}

func (s *statusReporter) loadedAccess() loadedAccess {
	loaded := loadedAccess{
		tokens:    s.access.authenticator.HasTokens(),
		anonymous: s.access.authenticator.AcceptsAnonymous(),
		revoked:   s.certificates.RevocationFile().List,
	}
	for url := range s.access.issuers.Health() {
		loaded.issuers = append(loaded.issuers, url)
	}
	return loaded
}

// keepsAccess reports whether the running value of a changed key may admit someone, or grant something, that next does not.
// For example, that holds for a removed --token-auth-file while tokens are loaded, but not for an added one.
//
// A file that has moved counts even if both have the same contents, because the node does not reload the new one.
func (c *Config) keepsAccess(key string, next *Config, loaded loadedAccess) bool {
	hasFrontProxy := c.RequestHeader.ClientCAFile != ""
	switch key {
	case "anonymous-auth":
		return c.AnonymousAuth
	case "shared-ca":
		return c.SharedCA
	case "token-auth-file":
		return loaded.tokens
	case "authentication-config":
		return len(loaded.issuers) > 0 || loaded.anonymous && !c.AnonymousAuth
	case "jwks-file":
		return slices.ContainsFunc(loaded.issuers, func(url string) bool {
			return c.JWKSFiles[url] != "" && c.JWKSFiles[url] != next.JWKSFiles[url]
		})
	case "revocation-file":
		return next.RevocationFile != "" && revokesMore(next.RevocationFile, loaded.revoked)
	case "client-ca-file", "etcd-client-ca-file", "requestheader-client-ca-file", "authorization-kubeconfig":
		return c.files()[key] != ""
	case "rbac-path": // even the first manifests can replace built-in roles
		return true
	case "etcd-client-names":
		return dropsName(c.Etcd.ClientNames, next.Etcd.ClientNames)
	case "requestheader-allowed-names": // an empty list allows all names
		current, names := c.RequestHeader.Names, next.RequestHeader.Names
		return hasFrontProxy && len(names) > 0 && (len(current) == 0 || dropsName(current, names))
	case "requestheader-username-headers", "requestheader-uid-headers", "requestheader-group-headers",
		"requestheader-extra-headers-prefix":
		return hasFrontProxy
	case "debug-listen": // serves profiles without authentication
		return c.DebugListen != ""
	case "tls-min-version": // the same credentials work with each version
		return false
	}
	return settings.Of(key).Access()
}

// revokesMore reports whether the file at path may have an entry that current does not cover.
func revokesMore(path string, current *revocation.List) bool {
	data, err := smallfile.Read(path)
	if err != nil {
		return true
	}
	next, err := revocation.Parse(data)
	if err != nil {
		return true
	}
	return !current.CoversAll(next)
}

func dropsName(current, next []string) bool {
	return slices.ContainsFunc(current, func(name string) bool { return !slices.Contains(next, name) })
}
