package serve

import (
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// noAddress is the value of --peer-advertise if the other nodes reach this one at different addresses.
const noAddress = "none"

// Config describes one node. Every field is a flag; the same name, upper-cased with _ for - and LEASEHOLD_ before it,
// is an environment variable, and the name itself is a key of the YAML file. A flag wins over the environment, and
// the environment over the file.
type Config struct {
	// ID names this node in the cluster. The peer certificate must contain it, and so must InitialCluster unless the node joins.
	// A data directory keeps its ID for good.
	ID string
	// DataDir holds the log, the snapshots and the node's incarnation. Nothing else may use it.
	DataDir string
	// PIDFile gets the process ID, and is locked while the node runs. Optional.
	PIDFile string

	// Listen is the host:port of the API.
	Listen string
	// AdvertiseURL is where clients reach this node's API, for status output. Default: https:// and Listen.
	AdvertiseURL string
	// TLSCertFile and TLSKeyFile are the API's serving certificate. The node reloads it, and all other certificates and
	// authorities, when their files change.
	TLSCertFile string
	TLSKeyFile  string
	// ClientCAFile holds the authorities whose client certificates name a user (CN) and its groups (O). Optional.
	ClientCAFile string
	// RevocationFile lists the certificates that the API, etcd and peer ports reject. Optional.
	RevocationFile string
	// TLSMinVersion is the minimum on the API and etcd ports: VersionTLS12 or VersionTLS13. The peer port always requires TLS 1.3.
	TLSMinVersion string
	// PreferHTTP2 makes clients that speak both versions use HTTP/2, not HTTP/1.1.
	PreferHTTP2 bool
	// TokenAuthFile holds bearer tokens in Kubernetes' CSV form: token,user,uid,"group,group". Optional.
	TokenAuthFile string
	// AuthenticationConfig is a file with an AuthenticationConfiguration of Kubernetes. Optional.
	AuthenticationConfig string
	// JWKSFiles maps the URL of an issuer in AuthenticationConfig to a file with its keys, which the node then does not fetch.
	JWKSFiles map[string]string
	// RBACPath is a file, or a directory of files, of Roles, ClusterRoles and their bindings. Optional: without it only the
	// built-in roles exist.
	RBACPath string
	// AnonymousAuth treats a request without credentials as one of the user system:anonymous, which may only read health and
	// version and otherwise gets 403. If it is false, such a request gets 401.
	AnonymousAuth bool
	// RequestHeader lets a kube-apiserver forward the requests of its users. Optional.
	RequestHeader RequestHeaderConfig
	// Authorization adds the rights that a Kubernetes cluster gives. Optional.
	Authorization AuthorizationConfig

	// Etcd is the port for etcd's protocol. Optional.
	Etcd EtcdConfig
	// Move is the way to the main etcd of a Kubernetes cluster whose Leases move. Optional.
	Move MoveConfig

	// PeerListen is the host:port for the other nodes.
	PeerListen string
	// PeerAdvertise is the host:port at which the other nodes reach this one, or "none" if they reach it at different addresses.
	// Default: this node's address in InitialCluster, or else PeerListen.
	PeerAdvertise string
	// InitialCluster maps each member's ID to the host:port of its peer port. The same on every node of a new cluster.
	InitialCluster map[string]string
	// Join lists peer addresses of cluster members. A node with an empty data directory asks them to add it to the cluster.
	// With Join, InitialCluster is optional and only provides addresses.
	Join []string
	// JoinAsNonvoter keeps a joining node a non-voter until an operator promotes it.
	JoinAsNonvoter bool
	// PromoteAt makes the leader promote the non-voters once that many members respond. 0: never.
	PromoteAt int
	// BootstrapMarker is a file. While it is missing, the node bootstraps InitialCluster instead of using Join; then it creates the file.
	BootstrapMarker string

	podUID, podKubeconfig string // see package statefulset

	// SharedCA says that PeerCAFile is also the CA of the clients, on purpose, and makes each holder of its certificates an administrator.
	SharedCA bool
	// file is the value of --config.
	file string
	// PeerCertFile, PeerKeyFile and PeerCAFile are for mutual TLS between nodes, under an authority of its own.
	PeerCertFile string
	PeerKeyFile  string
	PeerCAFile   string

	// QuotaBytes is the size of the stored objects above which this node refuses creates and growth. 0 derives it from the memory limit
	// and the size of the data volume.
	QuotaBytes int64
	// HistoryAge is how long past changes stay available to watches and to lists at an exact version.
	HistoryAge time.Duration
	// HistoryBytes bounds the memory that past changes may take.
	HistoryBytes int64
	// SnapshotBytes is how much log is applied between two snapshots.
	SnapshotBytes int64
	// TrailingBytes is about how much of the log stays after a snapshot. A follower that lacks less than that catches up from
	// the log. One that lacks more needs the whole snapshot.
	TrailingBytes int64
	// ElectionTimeout is Raft's heartbeat, election and lease timeout alike: a follower that hears no leader for so long starts an
	// election, and a leader that reaches no majority for so long steps down.
	// Reads are safe at any value, even if the nodes have different ones.
	ElectionTimeout time.Duration
	// BackupDir is where the node saves a backup every BackupInterval. It keeps the newest BackupRetain. Empty: no backups.
	BackupDir      string
	BackupInterval time.Duration
	BackupRetain   int
	// MaxInFlight bounds the requests in progress, not counting watches. Further requests get 429.
	MaxInFlight int
	// MaxWatches bounds the open watches of the API port. 0 derives it from the memory.
	MaxWatches int
	// ShutdownDelay is how long a stopping node reports that it is not ready and still serves, so that balancers stop using it.
	ShutdownDelay time.Duration
	// ShutdownGrace bounds how long a stopping node waits for requests in progress, and for the transfer of its leadership.
	ShutdownGrace time.Duration

	// FeatureGates switches on what kube-apiserver has behind gates of the same names. See docs/reference/api.md.
	FeatureGates featureGates

	// LenientMicroTime accepts times in a spec with 0 to 9 fractional digits. Without it they need exactly 6.
	LenientMicroTime bool

	// CollectExpired maps a namespace to an age: the leader deletes Leases there that expired longer ago than that.
	// CollectExpiredDryRun only logs them.
	CollectExpired       map[string]string
	CollectExpiredDryRun bool
	// CoordinatedLeaderElection elects the holders of Leases from LeaseCandidates (KEP-4355), on the node that leads.
	CoordinatedLeaderElection bool

	// PublishIdentity keeps a Lease in kube-system that describes this process, as kube-apiserver does, and deletes such Leases
	// an hour after they expire.
	PublishIdentity bool
	// Identity determines the name of that Lease. Each process needs its own. Default: the host name.
	Identity string

	// Audit is where the audit log goes.
	Audit AuditConfig

	// LogLevel is trace, debug, info, warn or error.
	LogLevel string
	// LogFormat is text or json.
	LogFormat string
	// DebugListen is a loopback host:port that serves Go's profiles without authentication. Empty: none.
	DebugListen string
	// Tracing configures OpenTelemetry.
	Tracing TracingConfig

	// offline makes the node check the files of issuers without contacting an issuer. serve --check sets it.
	offline bool
	// flags are those that fill the fields; nil if there are none.
	flags *pflag.FlagSet
}

// given reports whether the command line, the environment or the file has set a flag.
func (c *Config) given(flag string) bool { return c.flags != nil && c.flags.Changed(flag) }

// minElectionTimeout leaves time for two syncs of a slow disk between two heartbeats that count.
const minElectionTimeout = 100 * time.Millisecond

// NodeFlags returns the flags of a node that its environment and a YAML file can set, without a Config to fill.
func NodeFlags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	new(Config).register(flags)
	flags.String("config", "", "")
	return flags
}

// register binds every field to a flag and sets the defaults.
func (c *Config) register(flags *pflag.FlagSet) {
	c.flags = flags
	flags.StringVar(&c.ID, "id", "", "ID of this node (required); must match its peer certificate. Without --join, the ID must also be listed in --initial-cluster")
	flags.StringVar(&c.DataDir, "data-dir", "", "directory for the Raft log and snapshots (required)")
	flags.StringVar(&c.PIDFile, "pid-file", "",
		`file to write the process ID to; the node locks it while it runs`)
	flags.StringVar(&c.Listen, "listen", "127.0.0.1:7443", "host:port to listen on for API requests")
	flags.StringVar(&c.AdvertiseURL, "advertise-url", "",
		"URL at which clients reach this node (default https:// followed by the --listen address)")
	flags.StringVar(&c.TLSCertFile, "tls-cert-file", "", "PEM file with the serving certificate of the API (required)")
	flags.StringVar(&c.TLSKeyFile, "tls-private-key-file", "", "PEM file with the private key for --tls-cert-file (required)")
	flags.StringVar(&c.ClientCAFile, "client-ca-file", "",
		"PEM file with the CAs that sign client certificates; the common name is the user, and the organizations are the groups")
	flags.StringVar(&c.RevocationFile, "revocation-file", "",
		`file that lists the certificates to reject on the API, etcd and peer ports`)
	flags.StringVar(&c.TLSMinVersion, "tls-min-version", "VersionTLS12",
		"minimum TLS version on the API and etcd ports: VersionTLS12 or VersionTLS13; peers always use TLS 1.3")
	flags.BoolVar(&c.PreferHTTP2, "prefer-http2", true,
		"prefer HTTP/2 over HTTP/1.1; if false, clients use HTTP/1.1, which takes less CPU per request, but needs one connection per watch and has no keepalive pings")
	flags.StringVar(&c.TokenAuthFile, "token-auth-file", "", `CSV file with static bearer tokens: token,user,uid,"group,group"`)
	flags.StringVar(&c.AuthenticationConfig, "authentication-config", "",
		"file with a Kubernetes AuthenticationConfiguration that lists the trusted JWT (OIDC) issuers")
	settings.Pairs(flags, &c.JWKSFiles, "jwks-file",
		"read the keys of issuers in --authentication-config from JSON Web Key Set files instead of fetching them; the format is ISSUER_URL=FILE,...")
	flags.StringVar(&c.RBACPath, "rbac-path", "",
		"file or directory with RBAC manifests: Roles, ClusterRoles, RoleBindings and ClusterRoleBindings")
	flags.BoolVar(&c.AnonymousAuth, "anonymous-auth", false,
		"treat requests without credentials as the user system:anonymous instead of responding with 401")
	flags.StringVar(&c.PeerListen, "peer-listen", "127.0.0.1:7543", "host:port to listen on for traffic from the other nodes")
	flags.StringVar(&c.PeerAdvertise, "peer-advertise", "",
		`host:port that the other nodes use to reach this node; set to "none" if different nodes must use different addresses for it `+
			"(default this node's address in --initial-cluster, otherwise --peer-listen)")
	settings.Pairs(flags, &c.InitialCluster, "initial-cluster",
		"members of a new cluster and their peer addresses, as ID=HOST:PORT,...; must be the same on all nodes "+
			"(required unless --join is set)")
	settings.List(flags, &c.Join, "join",
		"peer addresses (host:port) of existing members, through which a node with an empty data directory joins the cluster")
	flags.BoolVar(&c.JoinAsNonvoter, "join-as-nonvoter", false, `remain a non-voter after joining with --join, until "leasehold cluster promote" is run`)
	flags.IntVar(&c.PromoteAt, "promote-at", 0,
		"promote all non-voters to voters once this many members are reachable. For example, with --promote-at=3 and --join-as-nonvoter, a cluster grows from one voter straight to three (default never)")
	flags.StringVar(&c.BootstrapMarker, "bootstrap-marker-file", "",
		"file that records that the cluster has been created; keep it outside the data volume. A node with an empty data directory uses --join if this file exists, and --initial-cluster if it does not")
	flags.StringVar(&c.podUID, "pod-uid", "",
		"UID of this node's Pod, set by the Helm chart; enables automatic rejoining after a lost volume or a recovery")
	flags.StringVar(&c.podKubeconfig, "pod-kubeconfig", "", "administrator's kubeconfig with a context for each Pod of the StatefulSet; used with --pod-uid")
	flags.String("pod-config", "", "YAML file with settings for this Pod only, in addition to the shared settings in --config")
	flags.BoolVar(&c.SharedCA, "shared-ca", false,
		"declare that --peer-ca-file and --client-ca-file are deliberately the same CA, such as kubeadm's etcd CA; "+
			"every client certificate from that CA then has full access")
	flags.StringVar(&c.PeerCertFile, "peer-cert-file", "", "PEM file with the certificate that this node presents to its peers (required)")
	flags.StringVar(&c.PeerKeyFile, "peer-key-file", "", "PEM file with the private key for --peer-cert-file (required)")
	flags.StringVar(&c.PeerCAFile, "peer-ca-file", "", "PEM file with the CAs that sign peer certificates (required)")
	flags.Int64Var(&c.QuotaBytes, "quota-bytes", 0,
		"limit on the total size of stored objects; above it, requests that create or enlarge an object are rejected "+
			"(default 2 GiB; lower with under 8.25 GiB of memory or a data volume under 10 GiB)")
	flags.DurationVar(&c.HistoryAge, "history-age", 5*time.Minute, "how long to keep past changes for watches")
	flags.Int64Var(&c.HistoryBytes, "history-bytes", 32<<20, "maximum memory for past changes, in bytes")
	flags.Int64Var(&c.SnapshotBytes, "snapshot-bytes", 64<<20, "bytes of Raft log to write between snapshots")
	flags.Int64Var(&c.TrailingBytes, "trailing-bytes", 64<<20, "bytes of Raft log to keep after a snapshot, for slow followers")
	flags.DurationVar(&c.ElectionTimeout, "election-timeout", cluster.DefaultElectionTimeout,
		"how long a follower waits without contact from the leader before it starts an election; "+
			"also sets Raft's heartbeat and leader step-down timeouts")
	flags.StringVar(&c.BackupDir, "backup-dir", "", "directory for scheduled backups (default no backups)")
	flags.DurationVar(&c.BackupInterval, "backup-interval", time.Hour, "interval between scheduled backups")
	flags.IntVar(&c.BackupRetain, "backup-retain", 24, "number of this node's scheduled backups to keep")
	flags.IntVar(&c.MaxInFlight, "max-in-flight", 2000, "maximum number of concurrent requests, excluding watches")
	flags.IntVar(&c.MaxWatches, "max-watches", 0,
		"maximum number of open watches on the API port (default one per 128 KiB of memory, at most 20000)")
	flags.DurationVar(&c.ShutdownDelay, "shutdown-delay", 0,
		"how long to keep serving after shutdown begins; meanwhile the node reports not ready, so that load balancers can remove it")
	flags.DurationVar(&c.ShutdownGrace, "shutdown-grace", 20*time.Second, "how long to wait for in-flight requests during shutdown")
	flags.Var(&c.FeatureGates, "feature-gates", "feature gates, as in kube-apiserver: "+strings.Join(knownGates, ", "))
	flags.BoolVar(&c.LenientMicroTime, "lenient-microtime", false,
		"accept timestamps with 0 to 9 fractional digits instead of exactly 6, for JavaScript, Rust and Python clients")
	settings.Pairs(flags, &c.CollectExpired, "collect-expired",
		"list of NAMESPACE=AGE pairs; in each namespace, delete the Leases that expired more than AGE ago (default none)")
	flags.BoolVar(&c.CollectExpiredDryRun, "collect-expired-dry-run", false, "only log the Leases that --collect-expired would delete")
	flags.BoolVar(&c.CoordinatedLeaderElection, "coordinated-leader-election", true,
		"elect Lease holders from LeaseCandidates; "+
			"unless set explicitly, it is off while any member uses --etcd-listen")
	flags.BoolVar(&c.PublishIdentity, "publish-identity", true,
		"create and renew a Lease in kube-system to show that this node is running; "+
			"unless set explicitly, it is off while any member uses --etcd-listen")
	flags.StringVar(&c.Identity, "identity", "",
		"name of this server, used to name the Lease of --publish-identity; must differ between nodes on one host "+
			"(default the host name)")
	c.RequestHeader.register(flags)
	c.Authorization.register(flags)
	c.Etcd.register(flags)
	c.Move.register(flags)
	c.Audit.register(flags)
	flags.StringVar(&c.LogLevel, "log-level", "info", "log level: trace, debug, info, warn or error")
	flags.StringVar(&c.LogFormat, "log-format", "text", "log format: text or json")
	c.Tracing.register(flags)
	flags.StringVar(&c.DebugListen, "debug-listen", "",
		"loopback host:port on which to serve pprof profiles, without authentication (default disabled)")
}

// files returns the files that the node reads, by flag. Some may be "".
func (c *Config) files() map[string]string {
	return map[string]string{
		"tls-cert-file": c.TLSCertFile, "tls-private-key-file": c.TLSKeyFile, "client-ca-file": c.ClientCAFile,
		"peer-cert-file": c.PeerCertFile, "peer-key-file": c.PeerKeyFile, "peer-ca-file": c.PeerCAFile, "revocation-file": c.RevocationFile,
		"token-auth-file": c.TokenAuthFile, "authentication-config": c.AuthenticationConfig, "rbac-path": c.RBACPath,
		"etcd-cert-file": c.Etcd.CertFile, "etcd-key-file": c.Etcd.KeyFile, "etcd-client-ca-file": c.Etcd.ClientCAFile,
		"move-etcd-cacert": c.Move.CACert, "move-etcd-cert": c.Move.Cert, "move-etcd-key": c.Move.Key,
		"requestheader-client-ca-file": c.RequestHeader.ClientCAFile, "authorization-kubeconfig": c.Authorization.Kubeconfig,
	}
}
