package admin

import (
	"errors"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// StatusPath answers with NodeStatus, as JSON.
const StatusPath = "/leasehold/v1/status"

// Timeout bounds the wait for one node, so that a paused one does not hide the others.
const Timeout = 5 * time.Second

// Node is the status that one node reports. If it reports none, Error says why, and of NodeStatus only ID and URL are set.
type Node struct {
	NodeStatus
	Error string `json:"error,omitempty"`
	// ClientCertificateExpires is when the client certificate of the request expires, zero without one.
	ClientCertificateExpires time.Time `json:"clientCertificateExpires,omitzero"`
	// RecoverFrom marks the node with the newest log if too few voters respond for a quorum. The command status sets it.
	RecoverFrom bool `json:"recoverFrom,omitempty"`

	ClientUser      printable.Raw `json:"-"` // the common name of that certificate
	ClientNotBefore time.Time     `json:"-"` // the start of its validity

	Waits  bool  `json:"-"` // it answered 503: Error says what it waits for
	Barred error `json:"-"` // set if something answers, but not with a status: ErrRefused, ErrUntrusted, ErrForeign or cluster.ErrNotTold
}

// Reasons for which something answers, but not with a status. ErrUntrusted is another.
var (
	ErrRefused = errors.New("request rejected")
	ErrForeign = errors.New("not a Leasehold server")
	errWaits   = errors.New("responded with 503")
)

// NodeStatus is what a node answers at StatusPath.
type NodeStatus struct {
	cluster.Status
	URL     string `json:"url"`
	Version string `json:"version"`

	Time         time.Time      `json:"time,omitzero"` // by the node's clock
	Usage        Usage          `json:"usage,omitzero"`
	Unusable     []UnusableFile `json:"unusableFiles,omitempty"`
	Certificates []Certificate  `json:"certificates,omitempty"`
	Overlaps     []Overlap      `json:"overlaps,omitempty"` // only from v0.7.0 and earlier; later versions reject such files
	// ElectionTimeout is the node's --election-timeout.
	ElectionTimeout time.Duration `json:"electionTimeout,omitempty"`
	// ConfigFile is the node's --config, which may be relative to its working directory.
	ConfigFile printable.Raw `json:"configFile,omitempty"`
	// Pod is set if the node runs with --pod-uid.
	Pod *PodStatus `json:"pod,omitempty"`
	// ExpiringClients are the users whose last request had a certificate that expires soon or has expired: at most 100, the earliest first.
	ExpiringClients []ClientCertificate `json:"expiringClientCertificates,omitempty"`
	// CertificateProblems are reasons other than expiry for which clients or peers may reject the node's certificates.
	CertificateProblems []CertificateProblem `json:"certificateProblems,omitempty"`
	// BootstrapsAlone is set if the node has peers, but would form a second cluster if it started with an empty data directory.
	BootstrapsAlone bool `json:"bootstrapsAlone,omitempty"`
	// ReviewFailure is why the cluster of --authorization-kubeconfig last gave no answer, if that was within a minute.
	ReviewFailure string   `json:"reviewFailure,omitempty"`
	MoveAlarms    []string `json:"moveAlarms,omitempty"` // of the leader
	// SilentAPIServers has the leader's warning about each kube-apiserver that has stopped renewing its identity Lease.
	SilentAPIServers []string `json:"silentAPIServers,omitempty"`
	// ReplacedFiles were replaced on the host, while the node's container still sees the former ones.
	ReplacedFiles []string `json:"replacedFiles,omitempty"`
	// IssuerProblems are the JWT issuers whose keys are missing or could not be refreshed.
	IssuerProblems []IssuerProblem `json:"issuerProblems,omitempty"`
	// Reloaded is a time before which every change of a reloadable file is either in use or among Unusable.
	Reloaded time.Time `json:"reloaded,omitzero"`
	// PendingKeys are the keys of ConfigFile whose values differ from those that the node runs with.
	PendingKeys []string `json:"pendingKeys,omitempty"`
	// PendingAccess are those of PendingKeys whose running value may admit someone, or grant something, that the new one does not.
	// It depends on the files in use, so it covers a change of those only once Reloaded is later.
	// While there are PendingKeys, it is nil only if the node cannot tell.
	PendingAccess []string `json:"pendingAccess,omitzero"`
	// Differences are the shared settings in which the members differ, as far as they respond to this node.
	Differences []Difference `json:"differences,omitempty"`
	// Clocks maps a member to the least number of seconds by which its clock is ahead of this node's, negative if it is behind.
	// Members whose clock may agree are absent.
	Clocks map[string]float64 `json:"clocks,omitempty"`
	// ConnectionLimit is set if the node is at its connection limit, or a client has met that within 30 s.
	ConnectionLimit ConnectionLimit `json:"connectionLimit,omitzero"`
	// Rejections has at most MaxRejections entries, in the order of SortRejections.
	Rejections []Rejection `json:"rejections,omitempty"`
	// Disks are the file systems of the data directory and the backup directory, as far as the node can measure them.
	Disks []Disk `json:"disks,omitempty"`
	// Failures are the background tasks that are failing now. None of them affects Ready.
	Failures []Failure `json:"failures,omitempty"`
}

// Disk is the space on the file system of a directory, in bytes.
type Disk struct {
	Directory string `json:"directory"` // DataDirectory or BackupDirectory
	Path      string `json:"path"`
	Size      uint64 `json:"size"`
	Available uint64 `json:"available"` // without the blocks that are reserved for root
}

// Values of Disk.Directory, and of the label directory of the disks' metrics.
const (
	DataDirectory   = "data"
	BackupDirectory = "backup"
)

// Failure says why a background task of a node fails.
type Failure struct {
	Task   string `json:"task"`
	Reason string `json:"reason"`
}

// Values of Failure.Task. A later release may report others.
const (
	TaskSnapshot        = "snapshot"
	TaskBackup          = "backup"
	TaskAuditLog        = "audit-log"
	TaskBootstrapMarker = "bootstrap-marker"
)

// ConnectionLimit counts the authenticated connections of a node.
type ConnectionLimit struct {
	Open     int    `json:"open"`
	Max      int    `json:"max"`  // a node whose heap is full admits fewer
	User     string `json:"user"` // who has most
	UserOpen int    `json:"userOpen"`
}

// IssuerProblem is a failure to fetch the keys of a JWT issuer.
type IssuerProblem struct {
	URL           string `json:"url"`
	Reason        string `json:"reason"`
	NoKeys        bool   `json:"noKeys"`        // the node has no earlier keys, and rejects the issuer's tokens
	KeysElsewhere bool   `json:"keysElsewhere"` // with NoKeys: another member has keys, or may have
}

// Difference is a flag that should be the same on all members, and is not.
type Difference struct {
	Flag   string     `json:"flag"`
	Files  bool       `json:"files"`  // the contents of its files differ, not its value
	Access bool       `json:"access"` // it affects whom a node accepts
	Groups [][]string `json:"groups"` // of members that agree, the largest first
}

// PodStatus describes a node in a StatefulSet.
type PodStatus struct {
	Empty    bool `json:"empty"`              // its volume has neither data nor a restored state
	Settling bool `json:"settling,omitempty"` // the Pod is new or stopping, and so tells Kubernetes that it is not ready
}

// Usage is how much of its quota a node uses, in bytes.
type Usage struct {
	Bytes            int64  `json:"bytes"`
	Quota            int64  `json:"quota"`
	LargestNamespace string `json:"largestNamespace"` // "" stands for the objects without one
	LargestBytes     int64  `json:"largestBytes"`
}

// Certificate is a file of certificates that a node uses.
type Certificate struct {
	Name      string    `json:"name"` // server, peer, client-ca or peer-ca
	File      string    `json:"file"`
	Expires   time.Time `json:"expires"`
	NotBefore time.Time `json:"notBefore,omitzero"`
}

// ClientCertificate is the certificate that a user has used last.
type ClientCertificate struct {
	User     string    `json:"user"`
	Expires  time.Time `json:"expires"`
	LastUsed time.Time `json:"lastUsed"`
}

// CertificateProblem is a reason to reject one of a node's certificates.
type CertificateProblem struct {
	Name   string `json:"name"`   // server, peer or etcd
	Reason string `json:"reason"` // with the fix
	Likely bool   `json:"likely"` // false if a correct setup may look the same
}

// Overlap is two files of authorities that do not keep their roles apart.
type Overlap struct {
	Flags  [2]string `json:"flags"`
	Reason string    `json:"reason"` // with the remedy
}

// UnusableFile is a file, or several that one flag names, whose present content cannot be used: a restart would fail.
type UnusableFile struct {
	Flag   string `json:"flag"`
	Reason string `json:"reason"`
}
