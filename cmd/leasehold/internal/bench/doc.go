// Package bench measures a server of the coordination API from outside, by URL and token. For comparison it measures a bare HTTPS
// echo server, which shows the least that any server in Go costs on the same machine. The modes etcd-* send kube-apiserver's
// requests to any server of etcd's protocol, and touch only keys that they created.
//
// Latencies count from the intended start of an operation, so that a server that stalls, and therefore gets fewer requests, cannot
// hide it. Server CPU comes from process_cpu_seconds_total of every node or from /proc, which is why the echo server is a process of
// its own. The client uses little CPU, since it runs on the server's machine.
package bench
