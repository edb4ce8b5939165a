package certfile

import "crypto/x509"

// FrontProxyAuthorities returns the present authorities of front proxies, nil if the node trusts none.
func (k *Keeper) FrontProxyAuthorities() *x509.CertPool { return poolOf(k.frontProxy) }
