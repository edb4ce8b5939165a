package deliveries

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// The requests to the running nodes, and the checks of their responses.

// member is an entry of the leader's list.
type member struct {
	ID, Role, Promotion string
	Responding          bool
}

// askMembers returns the leader's list, which proves that the cluster has a quorum.
func (s *sequence) askMembers(c *cluster) []member {
	client := s.httpClient(c, c.admin.newest().pair)
	defer client.CloseIdleConnections()
	var list struct{ Members []member }
	s.await(func() error {
		all := fmt.Errorf("%s has no quorum", c.name)
		for _, n := range filter(c.nodes, func(n *node) bool { return n.pid() != 0 }) {
			err := getJSON(client, n, "/leasehold/v1/members", &list)
			if err == nil {
				return nil
			}
			all = errors.Join(all, err)
		}
		return all
	})
	return list.Members
}

// awaitStableMembers waits until the wanted nodes that run have joined, and the leader knows which members run.
func (s *sequence) awaitStableMembers(c *cluster) (list []member) {
	s.await(func() error {
		list = s.askMembers(c)
		for _, n := range c.nodes {
			m, listed := entryOf(list, n)
			running := n.pid() != 0
			switch {
			case running && (listed || n.wanted) && (!m.Responding || m.Promotion != ""):
				return fmt.Errorf("%v runs, but is not a responding voter: %+v", n, list)
			case !running && m.Responding:
				return fmt.Errorf("%v does not run, but is said to respond", n)
			}
		}
		return nil
	})
	return list
}

// observe records the members.
func (s *sequence) observe(c *cluster, list []member) {
	for _, n := range c.nodes {
		_, n.member = entryOf(list, n)
		n.served = n.served || n.member
	}
	if len(c.members()) != len(list) {
		s.fail("%s has a member that the operator never added: %+v", c.name, list)
	}
}

func entryOf(list []member, n *node) (member, bool) {
	for _, m := range list {
		if m.ID == n.id {
			return m, true
		}
	}
	return member{}, false
}

// checkAccess tries every certificate on every running member. One whose revocation is not delivered yet may have
// either its own access or none.
func (s *sequence) checkAccess(c *cluster) {
	for _, n := range s.runningMembers(c) {
		for _, cert := range c.certificates {
			got := s.askAccess(c, n, cert.pair)
			switch {
			case cert.withdrawn && len(got) > 0:
				s.fail("%v is revoked, but has the access %v on %v", cert, got, n)
			case cert.revoked && len(got) == 0:
			case !slices.Equal(got, cert.access):
				s.fail("%v has the access %v on %v, instead of %v", cert, got, n, cert.access)
			}
		}
	}
}

// askAccess returns what a certificate may read on a node.
func (s *sequence) askAccess(c *cluster, n *node, pair tls.Certificate) (got access) {
	client := s.httpClient(c, pair)
	defer client.CloseIdleConnections()
	if s.mayRead(client, n, "kube-system", "other") {
		return access{everything}
	}
	for _, namespace := range namespaces {
		for _, lease := range leases {
			if s.mayRead(client, n, namespace, lease) {
				got = append(got, namespace+"/"+lease)
			}
		}
	}
	return got
}

// mayRead returns the node's first verdict. It repeats only a request that got none, as during an election.
func (s *sequence) mayRead(client *http.Client, n *node, namespace, lease string) (allowed bool) {
	s.await(func() error {
		code, body, err := get(client, n, "/apis/coordination.k8s.io/v1/namespaces/"+namespace+"/leases/"+lease)
		allowed = code == http.StatusNotFound
		if err != nil || allowed || code == http.StatusUnauthorized || code == http.StatusForbidden {
			return err
		}
		return fmt.Errorf("the member %v does not serve: %d %s", n, code, body)
	})
	return allowed
}

// checkNodeCertificates checks that a member has its latest certificate, and revokes exactly the removed nodes.
func (s *sequence) checkNodeCertificates(c *cluster, n *node) {
	client := s.httpClient(c, c.admin.newest().pair)
	defer client.CloseIdleConnections()
	base := filepath.Join(c.pki(), n.id, "server")
	latest, err := tls.LoadX509KeyPair(base+".crt", base+".key")
	require.NoError(s.t, err)
	client.Transport.(*http.Transport).TLSClientConfig.VerifyConnection = func(state tls.ConnectionState) error {
		if !bytes.Equal(state.PeerCertificates[0].Raw, latest.Leaf.Raw) {
			return errors.New("the node does not use its latest certificate")
		}
		return nil
	}
	var list struct{ Revoked []string }
	if err := getJSON(client, n, "/leasehold/v1/users?issuer=none", &list); err != nil {
		s.fail("the delivery succeeded, but: %v", err)
	}
	for _, other := range c.nodes {
		names := func(entry string) bool { return strings.HasPrefix(entry, fmt.Sprintf("node %q", other.id)) }
		if slices.ContainsFunc(list.Revoked, names) == other.wanted {
			s.fail("the wanted nodes are %v of %v, but %v revokes %q", c.wanted(), c.nodes, n, list.Revoked)
		}
	}
}

func (s *sequence) httpClient(c *cluster, pair tls.Certificate) *http.Client {
	config := &tls.Config{RootCAs: s.authority(c), Certificates: []tls.Certificate{pair}}
	config.CurvePreferences = []tls.CurveID{tls.X25519} // the cheapest
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config}, Timeout: 20 * time.Second}
}

func getJSON(client *http.Client, n *node, path string, into any) error {
	code, body, err := get(client, n, path)
	if err != nil {
		return err
	}
	if code != http.StatusOK {
		return fmt.Errorf("%v: %d %s", n, code, body)
	}
	return json.Unmarshal(body, into)
}

func get(client *http.Client, n *node, path string) (code int, body []byte, err error) {
	response, err := client.Get("https://" + n.host.api + path)
	if err != nil {
		return 0, nil, fmt.Errorf("%v: %w", n, err)
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}
