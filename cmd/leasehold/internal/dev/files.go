package dev

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/kubernetes"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

// makeDir creates the directory, and keeps its keys out of git. One that exists may also hold the user's files, and is left as it is.
func (l Layout) makeDir() error {
	_, absent := os.Lstat(l.Dir)
	if err := os.MkdirAll(l.Dir, 0o700); err != nil || absent == nil {
		return err
	}
	return os.WriteFile(l.Path(".gitignore"), []byte("*\n"), 0o600)
}

// prepare writes the files that a cluster needs before its nodes start. It keeps the keys, tokens and number of nodes of an
// earlier run, because the nodes' data depend on them.
func (l Layout) prepare(now time.Time) (setup.Files, error) {
	if err := l.keepNodes(); err != nil {
		return setup.Files{}, err
	}
	ids := make([]string, 0, l.Nodes)
	for k := 1; k <= l.Nodes; k++ {
		ids = append(ids, l.ID(k))
		if err := os.MkdirAll(l.Path(l.ID(k)), 0o700); err != nil {
			return setup.Files{}, err
		}
	}
	var serverNames []string
	if l.Kubernetes {
		serverNames = []string{kubernetes.DefaultAPI().ServerName()}
	}
	certs, err := setup.Make(l.Dir, ids, now, serverNames...)
	if err == nil && l.Kubernetes {
		err = l.prepareKubernetes(now)
	}
	if err != nil {
		return setup.Files{}, err
	}
	admin, err := KeepToken(l.Path("admin.token"))
	if err != nil {
		return setup.Files{}, err
	}
	user, err := KeepToken(l.Path("user.token"))
	if err != nil {
		return setup.Files{}, err
	}
	table := fmt.Sprintf("%s,admin,admin,system:masters\n%s,plain-user,user\n", admin, user)
	if err := durable.WriteSecret(l.Path("tokens.csv"), []byte(table)); err != nil {
		return setup.Files{}, err
	}
	return certs, l.writeKubeconfig(certs.CA.Cert, admin)
}

// keepNodes returns an error unless the directory was made for this number of nodes.
func (l Layout) keepNodes() error {
	path := l.Path("nodes")
	made, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return durable.WriteSecret(path, []byte(strconv.Itoa(l.Nodes)+"\n"))
	}
	if err != nil {
		return err
	}
	if n, err := strconv.Atoi(strings.TrimSpace(string(made))); err != nil || n != l.Nodes {
		return fmt.Errorf("--nodes: %s was created for %s nodes, not %d; use the original number of nodes, or another --dir", l.Dir, strings.TrimSpace(string(made)), l.Nodes)
	}
	return nil
}

// KeepToken returns the token in a file, made at random if there is none.
func KeepToken(path string) (string, error) {
	data, err := os.ReadFile(path)
	if token := strings.TrimSpace(string(data)); err == nil && token != "" {
		return token, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	token := rand.Text()
	return token, durable.WriteSecret(path, []byte(token+"\n"))
}

func (l Layout) writeKubeconfig(caFile, token string) error {
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return err
	}
	servers := []kubeconfig.Server{{Name: "cluster", URL: "https://" + l.balancer()}}
	for k := 1; k <= l.Nodes; k++ {
		servers = append(servers, kubeconfig.Server{Name: l.ID(k), URL: "https://" + l.API(k)})
	}
	data, err := kubeconfig.Encode(servers, ca, "admin", token)
	if err != nil {
		return err
	}
	return durable.WriteSecret(l.Path("kubeconfig"), data)
}

// ServeFlags are the flags of node k's process.
func (l Layout) ServeFlags(k int, certs setup.Files, extra []string) []string {
	members := make([]string, 0, l.Nodes)
	for i := 1; i <= l.Nodes; i++ {
		members = append(members, l.ID(i)+"="+l.Peer(i))
	}
	node := certs.Nodes[l.ID(k)]
	flags := []string{
		"serve",
		"--id", l.ID(k),
		"--identity", l.ID(k),
		"--data-dir", l.Path(l.ID(k), "data"),
		"--listen", l.API(k),
		"--tls-cert-file", node.Server.Cert,
		"--tls-private-key-file", node.Server.Key,
		"--client-ca-file", certs.CA.Cert,
		"--token-auth-file", l.Path("tokens.csv"),
		"--peer-listen", l.Peer(k),
		"--peer-cert-file", node.Peer.Cert,
		"--peer-key-file", node.Peer.Key,
		"--peer-ca-file", certs.PeerCA.Cert,
		"--initial-cluster", strings.Join(members, ","),
		"--" + process.StdinFlag,
	}
	if l.Kubernetes {
		flags = append(flags, l.kubernetesServeFlags(k, certs)...)
	}
	return append(flags, extra...)
}
