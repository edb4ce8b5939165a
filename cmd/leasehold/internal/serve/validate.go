package serve

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/httpapi/controllers/expired"
	"github.com/leasehold/leasehold/httpapi/controllers/identity"
)

// faults collects what is wrong with a configuration, each with its flag.
type faults []error

func (f *faults) add(flag, format string, args ...any) {
	*f = append(*f, &settings.Fault{Flag: flag, Err: fmt.Errorf(format, args...)})
}

func (f *faults) required(flag, value string) {
	if value == "" {
		f.add(flag, "is required")
	}
}

func (f *faults) outputPath(flag, value string) {
	if err := settings.CheckOutputPath(value); err != nil {
		f.add(flag, "%w", err)
	}
}

func (f *faults) address(flag, value string) {
	if err := checkAddress(value); err != nil {
		f.add(flag, "%w", err)
	}
}

// Validate returns all faults of the configuration, each with its flag. It changes nothing.
func (c *Config) Validate() error {
	var found faults
	found.required("id", c.ID)
	found.required("data-dir", c.DataDir)
	c.validateAPI(&found)
	c.validateUsers(&found)
	c.validatePeers(&found)
	c.validateBootstrapMarker(&found)
	c.validatePod(&found)
	c.validateNewNames(&found)
	c.validateStorage(&found)
	c.validateLimits(&found)
	c.validateControllers(&found)
	c.RequestHeader.validate(&found)
	c.Authorization.validate(&found)
	c.Etcd.validate(&found)
	c.Move.validate(&c.Etcd, &found)
	found.outputPath("backup-dir", c.BackupDir)
	found.outputPath("audit-log-path", c.Audit.Path)
	c.Audit.validate(found.add)
	c.validateLog(&found)
	c.Tracing.validate(&found)
	slices.SortFunc(found, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errors.Join(found...)
}

// Complete fills in the fields that derive from others. Validate has to be called before: a field that cannot be derived stays empty.
func (c *Config) Complete() {
	c.AdvertiseURL = c.advertisedURL()
	c.PeerAdvertise, _ = c.peerAdvertised()
	c.Identity, _ = c.identityName()
}

func (c *Config) advertisedURL() string { return cmp.Or(c.AdvertiseURL, "https://"+c.Listen) }

// peerAdvertised returns where the other nodes reach this one. A node that does not join may be without.
func (c *Config) peerAdvertised() (string, error) {
	if given := cmp.Or(c.PeerAdvertise, c.InitialCluster[c.ID]); given != "" || len(c.Join) == 0 {
		return given, nil
	}
	return peerAddress(c.PeerListen)
}

// identityName returns what the name of this process's identity Lease is made from.
func (c *Config) identityName() (string, error) {
	if !c.PublishIdentity || c.Identity != "" {
		return c.Identity, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("is required because the host name is unknown: %w", err)
	}
	return host, nil
}

func (c *Config) validateAPI(found *faults) {
	found.address("listen", c.Listen)
	if u, err := url.Parse(c.advertisedURL()); err != nil || u.Scheme != "https" || u.Host == "" {
		found.add("advertise-url", "%q is not an https URL", c.advertisedURL())
	}
	if c.TLSCertFile == "" {
		found.add("tls-cert-file", `is required; "leasehold init" creates the certificates and a configuration file, and "leasehold dev" needs neither`)
	}
	found.required("tls-private-key-file", c.TLSKeyFile)
	if _, err := certfile.MinVersion(c.TLSMinVersion); err != nil {
		found.add("tls-min-version", "%w", err)
	}
}

func (c *Config) validateUsers(found *faults) {
	if len(c.JWKSFiles) > 0 && c.AuthenticationConfig == "" {
		found.add("jwks-file", "requires --authentication-config")
	}
	if c.SharedCA && c.ClientCAFile != c.PeerCAFile {
		found.add("shared-ca", "requires the same path in --client-ca-file and --peer-ca-file")
	}
	if c.ClientCAFile == "" && c.TokenAuthFile == "" && c.AuthenticationConfig == "" && c.RequestHeader.ClientCAFile == "" {
		found.add("token-auth-file", "no authentication is configured: set this flag, --client-ca-file or --authentication-config")
	}
}

// validateNewNames checks IDs and addresses unless a node has used the data directory: it must go on with those that it has stored.
func (c *Config) validateNewNames(found *faults) {
	entries, _ := os.ReadDir(c.DataDir) // the start reports a directory that cannot be read
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" && e.Name()[0] != '.' }) {
		return
	}
	for flag, err := range map[string]error{
		"id": admin.CheckName(c.ID), "peer-advertise": admin.CheckName(c.PeerAdvertise), "join": admin.CheckName(strings.Join(c.Join, ",")),
		"initial-cluster": admin.CheckMembers(c.InitialCluster),
	} {
		if err != nil {
			found.add(flag, "%w", err)
		}
	}
}

func (c *Config) validatePeers(found *faults) {
	found.address("peer-listen", c.PeerListen)
	found.required("peer-cert-file", c.PeerCertFile)
	found.required("peer-key-file", c.PeerKeyFile)
	found.required("peer-ca-file", c.PeerCAFile)
	for _, at := range c.Join {
		found.address("join", at)
	}
	if c.JoinAsNonvoter && len(c.Join) == 0 {
		found.add("join-as-nonvoter", "requires --join")
	}
	if c.PromoteAt < 0 {
		found.add("promote-at", "must not be negative, got %d", c.PromoteAt)
	}
	if len(c.Join) > 0 {
		// --initial-cluster is optional and only provides addresses
	} else if len(c.InitialCluster) == 0 {
		found.add("initial-cluster", "is required unless --join is set")
	} else if _, ok := c.InitialCluster[c.ID]; !ok && c.ID != "" {
		found.add("initial-cluster", "must include this node, %s (--id)", c.ID)
	}
	for id, at := range c.InitialCluster {
		if id == "" {
			found.add("initial-cluster", "a member has an empty ID")
		}
		found.address("initial-cluster", at)
	}
	switch c.PeerAdvertise {
	case "":
		if _, err := c.peerAdvertised(); err != nil {
			found.add("peer-advertise", "%w", err)
		}
	case noAddress:
		if len(c.Join) > 0 {
			found.add("peer-advertise", "must be host:port with --join, not none")
		}
	default:
		found.address("peer-advertise", c.PeerAdvertise)
	}
}

func (c *Config) validateStorage(found *faults) {
	if c.QuotaBytes < 0 {
		found.add("quota-bytes", "must not be negative, got %d", c.QuotaBytes)
	}
	if c.HistoryAge < 75*time.Second {
		found.add("history-age", "must be at least 75s, got %s: a client may need that long to resume a watch", c.HistoryAge)
	}
	if c.HistoryBytes < 1<<20 {
		found.add("history-bytes", "must be at least 1048576 (1 MiB), got %d", c.HistoryBytes)
	}
	if c.SnapshotBytes < 64<<10 {
		found.add("snapshot-bytes", "must be at least 65536 (64 KiB), got %d", c.SnapshotBytes)
	}
	if c.TrailingBytes < 1 {
		found.add("trailing-bytes", "must be at least 1, got %d", c.TrailingBytes)
	}
	if c.BackupInterval < time.Second {
		found.add("backup-interval", "must be at least 1s, got %s", c.BackupInterval)
	}
	if c.BackupRetain < 1 {
		found.add("backup-retain", "must be at least 1, got %d", c.BackupRetain)
	}
}

func (c *Config) validateLimits(found *faults) {
	if c.ElectionTimeout < minElectionTimeout {
		found.add("election-timeout", "must be at least %s, got %s: a slow disk or a busy CPU would cause leader elections",
			minElectionTimeout, c.ElectionTimeout)
	}
	if c.MaxInFlight < 1 {
		found.add("max-in-flight", "must be at least 1, got %d", c.MaxInFlight)
	}
	if c.MaxWatches < 0 {
		found.add("max-watches", "must not be negative, got %d", c.MaxWatches)
	}
	if c.ShutdownDelay < 0 {
		found.add("shutdown-delay", "must not be negative, got %s", c.ShutdownDelay)
	}
	if c.ShutdownGrace < 0 {
		found.add("shutdown-grace", "must not be negative, got %s", c.ShutdownGrace)
	}
}

func (c *Config) validateControllers(found *faults) {
	if _, err := expired.ParseRules(c.CollectExpired, c.CollectExpiredDryRun); err != nil {
		found.add("collect-expired", "%w", err)
	}
	if c.CollectExpiredDryRun && len(c.CollectExpired) == 0 {
		found.add("collect-expired-dry-run", "requires --collect-expired")
	}
	if !c.PublishIdentity {
		return
	}
	name, err := c.identityName()
	if err == nil {
		err = identity.Check(name)
	}
	if err != nil {
		found.add("identity", "%w", err)
	}
}

func (c *Config) validateLog(found *faults) {
	if hclog.LevelFromString(c.LogLevel) == hclog.NoLevel {
		found.add("log-level", "must be trace, debug, info, warn or error, got %q", c.LogLevel)
	}
	if c.LogFormat != "text" && c.LogFormat != "json" {
		found.add("log-format", "must be text or json, got %q", c.LogFormat)
	}
	if c.DebugListen != "" && !isLoopback(c.DebugListen) {
		found.add("debug-listen", "%q is not a loopback address: profiles are served without authentication", c.DebugListen)
	}
}

func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
