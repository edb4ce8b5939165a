package serve

import (
	"slices"

	"github.com/spf13/pflag"
	"golang.org/x/net/http/httpguts"

	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// RequestHeaderConfig describes the front proxies that may name a user in headers, as kube-apiserver does for an aggregated API.
type RequestHeaderConfig struct {
	// ClientCAFile holds the authorities of their certificates. Empty: there is no front proxy.
	ClientCAFile string
	auth.FrontProxy
}

func (c *RequestHeaderConfig) register(flags *pflag.FlagSet) {
	flags.StringVar(&c.ClientCAFile, "requestheader-client-ca-file", "",
		"PEM file with the CAs that sign the client certificates of front proxies, such as kube-apiserver; these proxies may set the user in request headers")
	settings.List(flags, &c.Names, "requestheader-allowed-names", "allowed common names of front proxy certificates (default any name)")
	settings.List(flags, &c.UserHeaders, "requestheader-username-headers",
		"request headers in which a front proxy sets the user name (default X-Remote-User)")
	settings.List(flags, &c.UIDHeaders, "requestheader-uid-headers",
		"request headers in which a front proxy sets the user's UID, usually X-Remote-Uid (default none)")
	settings.List(flags, &c.GroupHeaders, "requestheader-group-headers",
		"request headers in which a front proxy sets the user's groups (default X-Remote-Group)")
	settings.List(flags, &c.ExtraPrefixes, "requestheader-extra-headers-prefix",
		"prefixes of the request headers in which a front proxy sets extra user attributes (default X-Remote-Extra-)")
}

func (c *RequestHeaderConfig) validate(found *faults) {
	needsAuthority := func(flag string, values []string) {
		if len(values) > 0 && c.ClientCAFile == "" {
			found.add(flag, "requires --requestheader-client-ca-file")
		}
	}
	needsAuthority("requestheader-allowed-names", c.Names)
	if slices.Contains(c.Names, "") {
		found.add("requestheader-allowed-names", "must not contain an empty name")
	}
	for flag, headers := range map[string][]string{
		"requestheader-username-headers": c.UserHeaders, "requestheader-uid-headers": c.UIDHeaders,
		"requestheader-group-headers": c.GroupHeaders, "requestheader-extra-headers-prefix": c.ExtraPrefixes,
	} {
		needsAuthority(flag, headers)
		for _, header := range headers {
			if !httpguts.ValidHeaderFieldName(header) {
				found.add(flag, "%q is not a valid header name", header)
			}
		}
	}
}
