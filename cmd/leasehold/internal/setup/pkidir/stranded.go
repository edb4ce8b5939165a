package pkidir

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// Nothing here can see a client's copy of its file. A client may have any certificate that is still valid, with the servers in its record.

// stranded returns the records of the clients that can reach a member now, and could reach none of the remaining nodes.
func (d *Dir) stranded(now difference, remaining []Node) ([]ca.Record, error) {
	records, err := d.records()
	if err != nil {
		return nil, err
	}
	_, revoked, err := d.revocations()
	removedCAs := d.removedCAs()
	return slices.DeleteFunc(records, func(record ca.Record) bool {
		if record.Kind() != revocation.User || record.Server == "" || record.Status(revoked, removedCAs) != "valid" {
			return true
		}
		if record.File == adminFile && d.Out.Has(adminFile) { // this machine is its client
			return true
		}
		servers := d.serversOf(record, records)
		return !d.leadsTo(servers, now.leaving) || d.leadsTo(servers, remaining)
	}), err
}

// serversOf returns the addresses in a record's kubeconfig. v0.6.0 recorded only the first, and listed the nodes of that time after it.
func (d *Dir) serversOf(record ca.Record, all []ca.Record) []Address {
	var servers []Address
	for _, server := range contextsIn(record) {
		servers = append(servers, addressOf(server))
	}
	if len(record.Nodes) == 0 && servers[0] == d.cluster.LoopbackProxy() {
		for _, node := range slices.Concat(d.cluster.Nodes, d.cluster.retired) {
			existed := func(peer ca.Record) bool { return peer.Name() == node.ID && !peer.Time.After(record.Time) }
			if !node.Joined || slices.ContainsFunc(all, existed) {
				servers = append(servers, node.API)
			}
		}
	}
	return servers
}

// leadsTo reports whether one of the servers is a load balancer, or one of the nodes by any name in its serving certificate.
func (d *Dir) leadsTo(servers []Address, nodes []Node) bool {
	for _, node := range nodes {
		data, _ := d.Out.Read(d.kept(node, "server.crt")) // without it, the node has one name
		chain := ca.CertificatesIn(data)
		for _, server := range servers {
			hasName := len(chain) > 0 && server.port == node.API.port && chain[0].VerifyHostname(server.host) == nil
			if server == node.API || hasName || slices.Contains(d.cluster.Balancers, server) {
				return true
			}
		}
	}
	return false
}

// errStranded says which files to copy.
func (d *Dir) errStranded(records []ca.Record) error {
	var files []string
	for _, record := range records {
		files = append(files, fmt.Sprintf("\n  %s (user %q)", printable.Line(record.File), record.Name()))
	}
	slices.Sort(files)
	return fmt.Errorf("stopped before the removal, because earlier copies of these files would name no member of the cluster:%s\n"+
		"copy the current files to all their clients, and restart the clients and proxies that do not reload them. Then run: %s --clients-updated",
		strings.Join(slices.Compact(files), ""), d.deliverCommand())
}

// recordUpdate records that the clients of these certificates have the current nodes.
func (d *Dir) recordUpdate(records []ca.Record) error {
	for _, record := range records {
		record.Server = d.cluster.recordedServers(record)[0].URL
		record.Nodes = map[string]string{}
		for _, server := range d.cluster.contexts("")[1:] {
			record.Nodes[server.Name] = server.URL
		}
		record.File = relative(d.Place.Dir, record.File)
		data, err := json.MarshalIndent(record, "", "  ")
		if err != nil {
			return err
		}
		d.Out.Put(filepath.Join(d.Place.Dir, recordDir, record.Fingerprint()+".json"), append(data, '\n'), 0o600)
	}
	return nil
}
