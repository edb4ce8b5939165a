package hostconfig

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
)

// No node runs in these tests. An HTTPS proxy responds in their place, with each host's certificate, from files in the working directory:
//
//	members         the IDs of the members; one that ends in ? does not respond. Without it, there is no cluster
//	unready         no node is ready, and none joins
//	pending-keys    the settings that await a restart
//	former-serving  the addresses of a second cluster
//	cluster.log     gets a line for each removal
//
// A node joins once HOST.log shows that its service was started. Without a cluster, all nodes of a host's initial-cluster form one.
type standInNodes struct {
	mutex sync.Mutex // guards the files
}

func startStandInNodes() (stop func()) {
	proxy := httptest.NewServer(http.HandlerFunc(new(standInNodes).connect))
	os.Setenv("HTTPS_PROXY", proxy.URL)
	os.Setenv("NO_PROXY", "localhost")
	return proxy.Close
}

func fileText(name string) string {
	data, _ := os.ReadFile(name) // a missing file is empty
	return string(data)
}

// nodeOn returns the ID in a host's settings, or "".
func nodeOn(host string) string {
	found := regexp.MustCompile(`(?m)^id: (\S+)`).FindStringSubmatch(fileText(host + "/etc/leasehold/serve.yaml"))
	if found == nil {
		return ""
	}
	return found[1]
}

// hostOf returns the host that is configured as a node, or "".
func hostOf(id string) string {
	entries, _ := os.ReadDir(".")
	for _, entry := range entries {
		if nodeOn(entry.Name()) == id {
			return entry.Name()
		}
	}
	return ""
}

// members returns the content of that file, after the started nodes have joined.
func (n *standInNodes) members() []string {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	members := strings.Fields(fileText("members"))
	entries, _ := os.ReadDir(".")
	var started []string
	for _, entry := range entries {
		host, id := entry.Name(), nodeOn(entry.Name())
		enabled := regexp.MustCompile(`(?m)^systemctl enable --now leasehold( |$)`).MatchString(fileText(host + ".log"))
		if id != "" && enabled && !slices.Contains(members, id+"?") && !strings.Contains(fileText("cluster.log"), "remove "+id+"\n") {
			started = append(started, id)
		}
	}
	if durable.Exists("unready") || len(members) == 0 && len(started) < 3 {
		return members
	}
	members = slices.Compact(slices.Sorted(slices.Values(append(members, started...))))
	_ = os.WriteFile("members", []byte(strings.Join(members, " ")), 0o600) // the test fails without it
	return members
}

func (n *standInNodes) remove(id string) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	members := slices.DeleteFunc(strings.Fields(fileText("members")), func(member string) bool { return strings.TrimSuffix(member, "?") == id })
	_ = os.WriteFile("members", []byte(strings.Join(members, " ")), 0o600) // the test fails without them
	_ = os.WriteFile("cluster.log", fmt.Appendf([]byte(fileText("cluster.log")), "remove %s\n", id), 0o600)
}

// connect serves one connection to a host's node, if that is a responding member.
func (n *standInNodes) connect(w http.ResponseWriter, r *http.Request) {
	host, _, _ := net.SplitHostPort(r.Host)
	pair, err := tls.LoadX509KeyPair(host+"/etc/leasehold/server.crt", host+"/etc/leasehold/server.key")
	if err != nil || !slices.Contains(n.members(), nodeOn(host)) {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	fmt.Fprint(conn, "HTTP/1.1 200 OK\r\n\r\n")
	secure := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{pair}})
	defer secure.Close()
	request, err := http.ReadRequest(bufio.NewReader(secure))
	if err != nil {
		return
	}
	response := httptest.NewRecorder()
	_ = json.NewEncoder(response).Encode(n.respond(host, request))
	_ = response.Result().Write(secure) // the client reports a failure
	_ = secure.CloseWrite()
	_, _ = io.Copy(io.Discard, conn) // closing with unread data would reset the connection
}

func (n *standInNodes) respond(host string, r *http.Request) any {
	switch {
	case r.URL.Path == admin.StatusPath:
		status := cluster.Status{ID: nodeOn(host), Ready: !durable.Exists("unready"), CommitIndex: 1}
		status.FormerServing = strings.Fields(fileText("former-serving"))
		return admin.NodeStatus{Status: status, PendingKeys: strings.Fields(fileText("pending-keys"))}
	case r.URL.Path == admin.UsersPath:
		list := admin.UserList{Time: time.Now()}
		revoked, _ := revocation.Parse([]byte(fileText(host + "/etc/leasehold/revoked.txt")))
		for _, entry := range revoked.Entries() {
			list.Revoked = append(list.Revoked, entry.String())
		}
		return list
	case r.Method == http.MethodDelete:
		n.remove(path.Base(r.URL.Path))
	}
	var list admin.MemberList
	for _, member := range n.members() {
		id, silent := strings.CutSuffix(member, "?")
		list.Members = append(list.Members, cluster.MemberStatus{ID: id, Address: hostOf(id) + ":7543", Role: "voter", Responding: !silent})
	}
	return list
}
