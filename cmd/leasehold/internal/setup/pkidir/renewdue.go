package pkidir

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// RunIfDue renews the nodes and adminFile if they are due. While a host lacks its certificates, it keeps a script that delivers only those.
func (r *Renewal) RunIfDue(ctx context.Context, out io.Writer) error {
	clients, peers, err := r.open()
	if err != nil {
		return err
	}
	if r.unattended = true; !r.Place.Given("days") {
		r.Place.Days = 1 // Lifetime then keeps the validity as far as the CA allows
	}
	script := filepath.Join(r.Place.Dir, "renew.sh")
	due, undelivered := false, r.Out.Has(script)
	for _, node := range r.cluster.Nodes {
		for _, name := range []string{"server.crt", "peer.crt", "etcd/server.crt"} {
			if name == "etcd/server.crt" && !r.hasEtcdPort(node) {
				continue
			}
			cert := r.Place.Replaced(r.kept(node, name), io.Discard)
			if cert == nil {
				return fmt.Errorf("%s is missing or contains no certificate; restore it from a backup, or create it with `leasehold pki node --force`", r.kept(node, name))
			}
			due = r.isDue(cert) || due
			undelivered = undelivered || name == "server.crt" && r.servesOlder(ctx, node, cert)
		}
	}
	if due {
		err = r.renewNodes(clients, peers)
	}
	if err := errors.Join(err, r.renewAdmin(ctx)); err != nil {
		return err
	}
	if due || undelivered {
		r.Out.Put(script, r.renewScript(script), 0o700)
		fmt.Fprintln(out, "to deliver the nodes' renewed certificates, run: sh", printable.ShellWord(script))
	} else if len(r.Out.Files) == 0 {
		r.tellNext(out)
	}
	return nil
}

// renewScript returns a script that passes its arguments to a delivery of the certificates. It deletes itself once they are delivered.
func (r *Renewal) renewScript(path string) []byte {
	here, _ := filepath.Abs(".") // it fails only without a working directory
	command := r.deliverCommand() + " --only " + bundle.OnlyCertificates + ` "$@"`
	return fmt.Appendf(nil, `#!/bin/sh
set -e
cd %s
for argument; do case $argument in --dry-run | --dry-run=[1tT]* | -h | --help*) exec %s;; esac; done
%[2]s
rm -f -- %s
`, printable.ShellWord(here), command, printable.ShellWord(path))
}

// servesOlder reports whether a node serves a certificate that is due, and that kept has replaced.
func (r *Renewal) servesOlder(ctx context.Context, node Node, kept *x509.Certificate) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}} // nothing is sent, and the certificate may have expired
	conn, err := dialer.DialContext(ctx, "tcp", node.API.String())
	if err != nil {
		r.note("warning: failed to check which certificate %s serves: %v", node.ID, err)
		return false
	}
	defer conn.Close()
	served := conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
	if !r.isDue(served) {
		return false
	}
	if !bytes.Equal(served.RawIssuer, kept.RawIssuer) {
		r.note("warning: %s serves a certificate that is due for renewal, but the node's certificate in --dir is from a different CA. If you are rotating the CAs, run `leasehold config deliver`", node.ID)
		return false
	}
	return kept.NotAfter.After(served.NotAfter)
}

// renewAdmin renews adminFile if it is due. Other clients need someone to copy their files, so it only warns about them.
func (r *Renewal) renewAdmin(ctx context.Context) error {
	c, err := r.clientRenewal(ctx)
	if err != nil {
		return err
	}
	for _, record := range c.current() {
		if (record.File != adminFile || !r.Out.Has(adminFile)) && time.Now().After(dueAt(record.Chain[0])) {
			r.note("warning: client certificates are due for renewal; to renew them, run: leasehold pki renew --clients%s", r.placeFlags())
		}
	}
	c.replaces = func(record ca.Record) bool { return r.isDue(record.Chain[0]) }
	return c.rewrite(adminFile)
}
