package serve

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/filekind"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/httpapi/audit"
)

// AuditConfig says where the audit log goes, in kube-apiserver's flags.
type AuditConfig struct {
	// Path is the file, or - for standard output. Empty: no audit log.
	Path string
	// MaxSize is the size in MiB at which the file is rotated.
	MaxSize int
	// MaxBackup is how many rotated files are kept, and MaxAge for how many days. 0 means no bound.
	MaxBackup, MaxAge int
	// OmitRenewals is httpapi.Config.AuditOmitsRenewals.
	OmitRenewals bool
}

func (c *AuditConfig) register(flags *pflag.FlagSet) {
	flags.StringVar(&c.Path, "audit-log-path", "", "audit log file, or - for standard output (default no audit log)")
	flags.IntVar(&c.MaxSize, "audit-log-maxsize", 100, "size in MiB at which the audit log is rotated")
	flags.IntVar(&c.MaxBackup, "audit-log-maxbackup", 10, "number of rotated audit log files to keep, or 0 to keep all")
	flags.IntVar(&c.MaxAge, "audit-log-maxage", 0, "number of days to keep rotated audit log files (default no limit)")
	flags.BoolVar(&c.OmitRenewals, "audit-log-omit-renewals", false, "leave successful renewals of Leases out of the audit log")
}

func (c *AuditConfig) validate(fault func(flag, format string, args ...any)) {
	if c.MaxSize < 1 {
		fault("audit-log-maxsize", "must be at least 1, got %d", c.MaxSize)
	}
	if c.MaxBackup < 0 {
		fault("audit-log-maxbackup", "must not be negative, got %d", c.MaxBackup)
	}
	if c.MaxAge < 0 {
		fault("audit-log-maxage", "must not be negative, got %d", c.MaxAge)
	}
}

// startAudit writes the audit log until stop is called. stop writes the pending events, for at most grace. Without a path, log is nil.
func startAudit(ctx context.Context, config AuditConfig, grace time.Duration, logger hclog.Logger) (log *audit.Log, stop func(), err error) {
	if config.Path == "" {
		return nil, func() {}, nil
	}
	var out io.WriteCloser = unclosed{os.Stdout}
	if config.Path != "-" {
		err := prepareAudit(config.Path)
		if diskFull(err) {
			logger.Error("the disk of the audit log is full; audit events are dropped until you free space", "path", config.Path, "error", err)
		} else if err != nil {
			return nil, nil, fmt.Errorf("--audit-log-path: %w", err)
		}
		out = newAuditFile(config)
	}
	log = audit.NewLog(out, logger.Named("audit"))
	return log, process.StopWithin(process.Background(ctx, log.Run), grace, "audit log writer", logger), nil
}

// prepareAudit makes the directory of path if it is missing, as kube-apiserver does, and returns an error unless path is a
// regular file that can be written and holds nothing else. It ends an incomplete last line, as a killed process or a full disk may have
// left it.
func prepareAudit(path string) (err error) {
	if err := checkAuditContent(path); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", path)
	}
	last := []byte{'\n'}
	if info.Size() > 0 {
		if _, err := file.ReadAt(last, info.Size()-1); err != nil {
			return err
		}
	}
	if last[0] != '\n' {
		_, err = file.Write([]byte{'\n'})
	}
	return err
}

// diskFull reports whether an error means that the disk or a quota is full.
func diskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// unclosed is a file that stays open because other code writes to it too.
type unclosed struct{ io.Writer }

// Close does nothing.
func (unclosed) Close() error { return nil }

// auditJoins returns cluster.Config's AuditJoin, nil without an audit log. An event has the same path as the member's removal.
func auditJoins(events *audit.Log) func(cluster.JoinAttempt) {
	if events == nil {
		return nil
	}
	return func(join cluster.JoinAttempt) {
		now := time.Now()
		request := &http.Request{URL: &url.URL{Path: admin.MembersPath + "/" + join.ID}, RemoteAddr: join.From.String()}
		event := audit.New(request, audit.ResponseComplete, now, now)
		event.AuditID, event.Verb = uuid.NewUUID(), "join"
		event.User = authenticationv1.UserInfo{Username: join.ID, Extra: map[string]authenticationv1.ExtraValue{
			"authentication.kubernetes.io/credential-id": {"X509SHA256=" + revocation.Fingerprint(join.Certificate)},
		}}
		event.ResponseStatus = &metav1.Status{Code: http.StatusOK}
		if join.Rejected != nil {
			event.ResponseStatus = audit.Told(&metav1.Status{
				Code: http.StatusUnauthorized, Status: metav1.StatusFailure, Reason: metav1.StatusReasonUnauthorized, Message: join.Rejected.Error(),
			})
		}
		events.Record(event)
	}
}

// eventStart begins every line of an audit log, here and in kube-apiserver.
const eventStart = `{"kind":"Event","apiVersion":"audit.k8s.io/`

// checkAuditContent returns an error if a regular file holds something else than an audit log. Events would damage it, and rotation
// would remove it in the end.
func checkAuditContent(path string) error {
	kind, head := filekind.Head(path)
	switch kind {
	case filekind.None, filekind.Directory, filekind.Special, filekind.Unreadable:
		return nil // opening the file tells what is wrong
	case filekind.Text, filekind.Zeros, filekind.Data: // logrotate's copytruncate leaves zeros before the events
		tail := tailOf(path)
		if hasEvent(head) || hasEvent(tail) || onlyStumps(head) && onlyStumps(tail) || isOwnOutput(path) {
			return nil
		}
	}
	return fmt.Errorf("%s is %s, not an audit log: specify another path, or move the file", path, kind)
}

func hasEvent(part []byte) bool {
	return bytes.Contains(part, []byte(eventStart)) || bytes.Contains(part, []byte(`"auditID":"`))
}

// onlyStumps reports whether a file has nothing but what a full disk or a power loss left of the start of events.
func onlyStumps(content []byte) bool {
	for line := range bytes.Lines(content) {
		if !bytes.HasPrefix([]byte(eventStart), bytes.Trim(line, "\x00\n")) {
			return false
		}
	}
	return true
}

// tailOf returns the last bytes of a file, nil if they cannot be read.
func tailOf(path string) []byte {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	_, _ = file.Seek(-filekind.HeadBytes, io.SeekEnd) // fails for a shorter file, which is read from its start
	tail, _ := io.ReadAll(io.LimitReader(file, filekind.HeadBytes))
	return tail
}

// isOwnOutput reports whether standard output or error goes to the file, so that it may begin with this process's log.
func isOwnOutput(path string) bool {
	there, err := os.Stat(path)
	is := func(stream *os.File) bool {
		own, err := stream.Stat()
		return err == nil && os.SameFile(there, own)
	}
	return err == nil && (is(os.Stdout) || is(os.Stderr))
}
