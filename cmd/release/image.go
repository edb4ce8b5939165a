package main

import (
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// writeImageContext writes the files that docs/deploy/Dockerfile copies.
func (r release) writeImageContext(p platform, contents files) error {
	context := filepath.Join(r.out, "image")
	for dir, mode := range map[string]os.FileMode{
		"root": 0o755, "root/etc": 0o755, "root/etc/ssl": 0o755, "root/etc/ssl/certs": 0o755, "root/tmp": 0o777 | os.ModeSticky,
		"root/var": 0o755, "root/var/lib": 0o755, "state": 0o755, "state/leasehold": 0o755,
	} {
		path := filepath.Join(context, dir)
		if err := errors.Join(os.MkdirAll(path, 0o755), os.Chmod(path, mode)); err != nil { // whatever the umask is
			return err
		}
	}
	return files{
		p.arch + "/leasehold":                    contents["leasehold"],
		"root/LICENSE":                           contents["LICENSE"],
		"root/NOTICES":                           contents["NOTICES"],
		"root/etc/ssl/certs/ca-certificates.crt": publicAuthorities(),
	}.write(context, r.date)
}

// publicAuthorities returns Mozilla's roots as PEM, in the version that go.mod names. Those of this machine may include private ones.
func publicAuthorities() (text []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil { // PEM cannot express that a root is distrusted after some date
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}
