package certfile

import (
	"bytes"
	"crypto/x509"
	"fmt"
)

// FrontProxyAuthorities returns the present authorities of front proxies, nil if the node trusts none.
func (k *Keeper) FrontProxyAuthorities() *x509.CertPool { return poolOf(k.frontProxy) }

// checkApart returns an error if the certificates of users would pass as those of a front proxy. Either argument may be nil.
func (k *Keeper) checkApart(users, proxies *Authorities) error {
	if k.config.FrontProxyNamed || users == nil || proxies == nil {
		return nil
	}
	for _, user := range users.certificates {
		for _, proxy := range proxies.certificates {
			if bytes.Equal(user.RawSubjectPublicKeyInfo, proxy.RawSubjectPublicKeyInfo) || user.CheckSignatureFrom(proxy) == nil {
				return fmt.Errorf("%s and %s both trust %q, so any user with a certificate could impersonate any other user. Set --requestheader-allowed-names, or give the front proxy its own CA",
					k.config.ClientCA, k.config.FrontProxyCA, user.Subject)
			}
		}
	}
	return nil
}
