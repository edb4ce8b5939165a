package pkidir

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// recordDir is the directory, in --dir, with a file FINGERPRINT.json for each client and peer certificate. It has no keys.
const recordDir = "issued"

// WriteAndRecord writes all files, together with the records of their certificates and of those that they replace.
func WriteAndRecord(o *fileset.Set, dir string) error {
	all := *o
	all.Files = slices.Clone(o.Files)
	for _, file := range o.Files {
		for _, r := range recordsFor(file) {
			if err := addRecord(&all, dir, r); err != nil {
				return err
			}
		}
	}
	return all.Write()
}

// recordsFor returns the certificates that writing a file replaces or adds. Of a merged kubeconfig, it omits those that
// stay, because they may belong to other clusters.
func recordsFor(file fileset.File) (all []ca.Record) {
	after := ca.IssuedIn(file.Path, file.Data)
	if len(after) == 0 {
		return nil
	}
	before := ca.IssuedAt(file.Path)
	replaced := slices.DeleteFunc(slices.Clone(before), func(r ca.Record) bool { return hasCertificate(after, r) })
	for _, next := range after {
		if len(after) > 1 && hasCertificate(before, next) {
			continue
		}
		if !hasCertificate(before, next) {
			next.Time = time.Now().UTC()
		}
		if i := slices.IndexFunc(replaced, func(r ca.Record) bool { return r.Name() == next.Name() }); i >= 0 {
			next.Replaces = replaced[i].Fingerprint()
		}
		all = append(all, next)
	}
	return append(replaced, all...)
}

// addSuccessor records a certificate that renews one whose file is missing.
func (d *Dir) addSuccessor(next, former ca.Record) error {
	next.Time = time.Now().UTC()
	next.Replaces = former.Fingerprint()
	return addRecord(&d.Out, d.Place.Dir, next)
}

// addRecord adds a record unless it exists. A directory that has none of Leasehold's own files gets none.
func addRecord(o *fileset.Set, dir string, r ca.Record) error {
	path := filepath.Join(dir, recordDir, r.Fingerprint()+".json")
	if o.Has(path) || !o.Has(filepath.Join(dir, "peer-ca.crt")) && !o.Has(filepath.Join(dir, siteFile)) {
		return nil
	}
	r.File = relative(dir, r.File)
	data, err := json.MarshalIndent(r, "", "  ")
	o.Add(path, append(data, '\n'), 0o600)
	return err
}

// relative returns the path that leads from a directory to a file.
func relative(dir, file string) string {
	dir, _ = filepath.Abs(dir) // it fails only without a working directory
	file, _ = filepath.Abs(file)
	path, _ := filepath.Rel(dir, file)
	return path
}

// records returns the recorded certificates, oldest first, and any others of this cluster in --dir and in the kubeconfigs here.
func (d *Dir) records() ([]ca.Record, error) {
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
	for _, path := range kubeconfigsHere() {
		addMissing(all, slices.DeleteFunc(ca.IssuedAt(path), func(r ca.Record) bool { return !r.SignedBy(cas) || !d.listsOwnNodes(r) }))
	}
	return slices.SortedFunc(maps.Values(all), func(a, b ca.Record) int {
		if order := a.Time.Compare(b.Time); order != 0 {
			return order
		}
		return strings.Compare(a.File, b.File)
	}), nil
}

// owns reports whether a kubeconfig's certificate belongs to this cluster. Its CA is no proof, since clusters can share one.
func (d *Dir) owns(r ca.Record, records []ca.Record) bool {
	return hasCertificate(records, r) || d.listsOwnNodes(r)
}

// listsOwnNodes reports whether a kubeconfig names a load balancer of this cluster, or mostly its current and retired
// nodes. One node of several is no proof, because its host may have moved to another cluster.
func (d *Dir) listsOwnNodes(r ca.Record) bool {
	if d.cluster != nil && slices.Contains(d.cluster.Balancers, addressOf(kubeconfig.Server{URL: r.Server})) {
		return true
	}
	urls := slices.Collect(maps.Values(r.Nodes))
	if len(urls) == 0 {
		urls = []string{r.Server}
	}
	own := 0
	for _, url := range urls {
		if d.isOwnNode(kubeconfig.Server{URL: url}) {
			own++
		}
	}
	return 2*own > len(urls)
}

// isOwnNode uses the names in the server certificates if init has not recorded the nodes.
func (d *Dir) isOwnNode(server kubeconfig.Server) bool {
	if d.cluster != nil {
		known := Cluster{Nodes: slices.Concat(d.cluster.Nodes, d.cluster.retired)}
		return known.hasNode(server)
	}
	entries, _ := os.ReadDir(d.Place.Dir) // reading the records reports an error
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool {
		data, _ := d.Out.Read(filepath.Join(d.Place.Dir, entry.Name(), "server.crt")) // most entries have none
		chain := ca.CertificatesIn(data)
		return len(chain) > 0 && chain[0].VerifyHostname(addressOf(server).host) == nil
	})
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
