package pkidir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// recordDir is the directory, in --dir, with a file FINGERPRINT.json for each client and peer certificate. It has no keys.
const recordDir = "issued"

// WriteAndRecord writes all files, and records their certificates and those that they replace. A directory that has none of Leasehold's
// own files gets no record.
func WriteAndRecord(o *fileset.Set, dir string, stderr io.Writer) error {
	var all []ca.Record
	for _, file := range o.Files {
		for _, next := range ca.IssuedIn(file.Path, file.Data) {
			next.Time = time.Now().UTC()
			all = append(append(all, ca.IssuedAt(file.Path)...), next)
		}
	}
	if err := o.Write(); err != nil || !fileset.Exists(filepath.Join(dir, "peer-ca.crt")) && !fileset.Exists(filepath.Join(dir, siteFile)) {
		return err
	}
	for _, r := range all {
		if err := saveRecord(r, dir); err != nil {
			fmt.Fprintf(stderr, "warning: leasehold pki list will not show the certificate %s: %v\n", r.Fingerprint(), err)
		}
	}
	return nil
}

func saveRecord(r ca.Record, dir string) error {
	path := filepath.Join(dir, recordDir, r.Fingerprint()+".json")
	if fileset.Exists(path) {
		return nil
	}
	r.File = relative(dir, r.File)
	data, err := json.MarshalIndent(r, "", "  ")
	if err := errors.Join(err, durable.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	return durable.WriteSecret(path, append(data, '\n'))
}

// relative returns the path that leads from a directory to a file.
func relative(dir, file string) string {
	dir, _ = filepath.Abs(dir) // it fails only without a working directory
	file, _ = filepath.Abs(file)
	path, _ := filepath.Rel(dir, file)
	return path
}

// records returns the recorded certificates, oldest first, and any others of this cluster in --dir and in the kubeconfigs here.
func (d *Dir) records() ([]ca.Record, error) { return d.recordsWith(kubeconfigsHere()) }

func (d *Dir) recordsWith(kubeconfigs []string) ([]ca.Record, error) {
	if !fileset.Exists(d.Place.Dir) {
		return nil, fmt.Errorf("%s does not exist; run this command where you ran `leasehold init`, or specify --dir", d.Place.Dir)
	}
	all := map[string]ca.Record{}
	names, err := d.Out.List(d.Place.Dir)
	if err != nil {
		return nil, err
	}
	var cas []byte
	for _, name := range names {
		path := filepath.Join(d.Place.Dir, name)
		switch top, _, _ := strings.Cut(name, "/"); {
		case fileset.IsHidden(name):
		case top == recordDir && filepath.Ext(name) == ".json":
			r, err := ca.ReadRecord(path)
			if err != nil {
				return nil, err
			}
			r.File = relative(".", filepath.Join(d.Place.Dir, r.File))
			all[r.Fingerprint()] = r
		case filepath.Base(name) == "ca.crt":
			data, _ := d.Out.Read(path) // it only selects kubeconfigs
			cas = ca.WithCAs(cas, data)
		case top != configDir && filepath.Ext(name) == ".crt":
			addMissing(all, ca.IssuedAt(relative(".", path)))
		}
	}
	for _, path := range kubeconfigs {
		addMissing(all, slices.DeleteFunc(ca.IssuedAt(path), func(r ca.Record) bool { return !r.SignedBy(cas) }))
	}
	return slices.SortedFunc(maps.Values(all), func(a, b ca.Record) int {
		if order := a.Time.Compare(b.Time); order != 0 {
			return order
		}
		return strings.Compare(a.File, b.File)
	}), nil
}

func addMissing(all map[string]ca.Record, found []ca.Record) {
	for _, r := range found {
		if _, known := all[r.Fingerprint()]; !known {
			all[r.Fingerprint()] = r
		}
	}
}

func kubeconfigsHere() (names []string) {
	entries, _ := os.ReadDir(".") // they only add to the record
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".kubeconfig" {
			names = append(names, entry.Name())
		}
	}
	return names
}

// removedCAs returns the content of formerCAs.
func (d *Dir) removedCAs() []byte {
	data, _ := d.Out.Read(filepath.Join(d.Place.Dir, recordDir, formerCAs)) // it exists only after a rotation
	return data
}
