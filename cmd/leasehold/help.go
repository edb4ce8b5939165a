package main

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/help"
)

const rootLong = `Leasehold is a highly available server for leader election, heartbeats and
distributed locks. It serves the Kubernetes Lease API, so kubectl, client-go and
controller-runtime work with it unchanged.

Start with "leasehold dev" to try it on this machine, or with "leasehold init"
to install a cluster on your own hosts.`

const rootExample = `  # Start three local nodes
  leasehold dev

  # In another terminal, in the same directory: run a job under a lock
  leasehold lock backup -- echo running
  leasehold leases backup
  leasehold status`

var commandGroups = []help.Group{
	{Title: "Getting Started", Names: "dev init"},
	{Title: "Lock and Lease", Names: "lock leases"},
	{Title: "Server", Names: "serve proxy"},
	{Title: "Cluster Management", Names: "status cluster config"},
	{Title: "Backup and Recovery", Names: "snapshot repair recover"},
	{Title: "Certificate", Names: "kubeconfig pki"},
	{Title: "Kubernetes", Names: "kubernetes move chart"},
}

// unlisted are the commands that only "help --all" lists. Unlike hidden commands, they stay in the reference and the completions.
var unlisted = []string{"leasehold chart", "leasehold config bundle", "leasehold config export", "leasehold config install",
	"leasehold pki bundle", "leasehold pki init", "leasehold pki node", "leasehold pki secrets"}

var flagGroups = map[string][]help.Group{"leasehold serve": {
	{Title: "General", Names: "config check id data-dir pid-file listen advertise-url shutdown-delay shutdown-grace help"},
	{Title: "Cluster", Names: "initial-cluster join join-as-nonvoter promote-at bootstrap-marker-file peer-listen peer-advertise election-timeout"},
	{Title: "TLS", Names: "tls-cert-file tls-private-key-file tls-min-version peer-cert-file peer-key-file peer-ca-file shared-ca"},
	{Title: "Authentication", Names: "client-ca-file revocation-file token-auth-file authentication-config jwks-file anonymous-auth"},
	{Title: "Authorization", Names: `rbac-path authorization-kubeconfig authorization-webhook-cache-authorized-ttl
		authorization-webhook-cache-unauthorized-ttl`},
	{Title: "Backup", Names: "backup-dir backup-interval backup-retain"},
	{Title: "Storage and Limit", Names: "quota-bytes max-in-flight max-watches history-age history-bytes snapshot-bytes trailing-bytes"},
	{Title: "API", Names: `collect-expired collect-expired-dry-run coordinated-leader-election publish-identity identity feature-gates
		lenient-microtime prefer-http2`},
	{Title: "Logging and Tracing", Names: "log-level log-format tracing-endpoint tracing-sampling-rate-per-million debug-listen"},
	{Title: "Audit", Names: "audit-log-path audit-log-maxage audit-log-maxbackup audit-log-maxsize audit-log-omit-renewals"},
	{Title: "Kubernetes Storage (etcd Port)", Names: "etcd-listen etcd-cert-file etcd-key-file etcd-client-ca-file etcd-client-names etcd-prefix"},
	{Title: "Helm Chart", Names: "pod-uid pod-kubeconfig pod-config"},
	{Title: "Migration", Names: "move-etcd-endpoints move-etcd-cacert move-etcd-cert move-etcd-key"},
	{Title: "Aggregated API", Names: `requestheader-client-ca-file requestheader-allowed-names requestheader-username-headers
		requestheader-group-headers requestheader-uid-headers requestheader-extra-headers-prefix`},
}}

// synonyms are the words of other tools. A subcommand that is typed without its parent, such as members, needs no entry.
var synonyms = map[string][]string{
	"backup":   {"leasehold snapshot save FILE"},
	"migrate":  {"leasehold move"},
	"rollback": {"leasehold move back"},
	"renew":    {"leasehold pki renew", "leasehold kubeconfig --user NAME --force"},
	"certs":    {"leasehold pki"},
	"member":   {"leasehold cluster members"},
	"nodes":    {"leasehold cluster members"},
	"join":     {"leasehold init --join HOST"},
	"replace":  {"leasehold init --join HOST --replace ID"},
	"verify":   {"leasehold snapshot inspect FILE"},
	"health":   {"leasehold status"},
	"get":      {"leasehold leases"},
	"list":     {"leasehold leases", "leasehold cluster members"},
	"run":      {"leasehold lock NAME -- COMMAND"},
	"start":    {"leasehold dev", "leasehold serve", "leasehold move start"},
}

// installHelp also gives examples to the commands that cobra adds.
func installHelp(root *cobra.Command) {
	var all bool
	help.GroupCommands(root, commandGroups)
	help.Install(root, flagGroups, func(c *cobra.Command) bool { return all || !slices.Contains(unlisted, c.CommandPath()) })
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, command := range root.Commands() {
		switch command.Name() {
		case "help":
			command.Flags().BoolVar(&all, "all", false, "also list the low-level commands, such as those for installing a cluster without leasehold init")
			command.Example = "  # Show the help of a subcommand\n  leasehold help snapshot save"
		case "completion":
			command.Example = "  # Print the completion script for bash\n  leasehold completion bash"
			for _, shell := range command.Commands() {
				shell.Example = "  # Print the script\n  " + shell.CommandPath()
			}
		}
	}
}
