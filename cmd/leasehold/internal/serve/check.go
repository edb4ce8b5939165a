package serve

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/nodemetrics"
)

// ErrWouldFail ends a check that found a fault. The report has already described the fault.
var ErrWouldFail = errors.New("the node would fail to start")

// checkStart reads everything that a start reads, by the same code, and reports all faults at once. It changes nothing, keeps no
// port and sends nothing over the network. The error is ErrWouldFail if a start would fail.
func checkStart(flags *pflag.FlagSet, config *Config, out io.Writer) error {
	r := &report{out: out, told: make(map[string]bool)}
	unread := make(map[string]bool) // flags whose values could not be read
	filled := settings.Fill(flags, os.LookupEnv)
	for _, fault := range faultsOf(filled) {
		unread[flagOf(fault)] = true
	}
	r.fault(filled)
	if unread["config"] {
		r.note("the remaining checks were skipped because the --config file could not be read")
		return r.verdict()
	}
	for _, fault := range faultsOf(withSettingSources(flags, config.Validate())) {
		if !unread[flagOf(fault)] {
			r.fault(fault)
		}
	}
	config.Complete()
	logger := r.logger()
	warnUnknownVariables(flags, logger)
	config.offline = true
	keeper, _, err := loadReloadableFiles(*config, logger)
	r.fault(err)
	if keeper != nil {
		keeper.TellExpiry()
		for _, p := range keeper.Problems() {
			r.warn("%s", p.Reason)
		}
		r.hostNames(config, keeper)
	}
	inUse := r.dataDirectory(config)
	r.readers(config)
	r.ports(config, inUse)
	r.fault(r.logFiles(config))
	_, err = process.MaxConnections(1)
	r.fault(err)
	return r.verdict()
}

// CheckFile validates a configuration file and the files that it names, on any machine. It ignores the environment, missing files, and
// everything else that only the node's own host can tell.
func CheckFile(path string, warnings io.Writer) error {
	return CheckFileWithEnvironment(path, noVariables, warnings)
}

// CheckFileWithEnvironment is CheckFile for a node that also has the variables that lookup finds.
func CheckFileWithEnvironment(path string, lookup func(string) (string, bool), warnings io.Writer) error {
	config, err := readConfig(path, lookup)
	if err != nil {
		return err
	}
	config.BootstrapMarker, config.Identity = "", cmp.Or(config.Identity, "host")
	if err := config.Validate(); err != nil {
		return err
	}
	config.Complete()
	config.Authorization.Kubeconfig = ""
	_, _, err = loadReloadableFiles(*config, (&report{out: warnings, told: map[string]bool{}}).logger())
	return errors.Join(slices.DeleteFunc(faultsOf(err), func(err error) bool { return errors.Is(err, os.ErrNotExist) })...)
}

// CheckFileOnHost is CheckFile on the node's own host, as its user: every file must be readable, and every output writable. The node may
// be running, so it leaves the ports and the data alone. The error joins all faults.
func CheckFileOnHost(path string, warnings io.Writer) error {
	config, err := readConfig(path, noVariables)
	if err != nil {
		return err
	}
	if err := config.Validate(); err != nil {
		return err
	}
	config.Complete()
	r := &report{out: warnings, told: map[string]bool{}}
	keeper, _, err := loadReloadableFiles(*config, r.logger())
	if keeper != nil {
		r.hostNames(config, keeper)
	}
	all := append(faultsOf(err), r.logFiles(config))
	if _, err := checkDirectory(config.DataDir); err != nil {
		all = append(all, &settings.Fault{Flag: "data-dir", Err: err})
	}
	return errors.Join(all...)
}

// readConfig returns the configuration of a file and of variables, for a check without the network.
func readConfig(path string, lookup func(string) (string, bool)) (*Config, error) {
	config, flags := new(Config), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	config.register(flags)
	flags.String("config", path, "")
	config.offline = true
	return config, settings.Fill(flags, lookup)
}

func noVariables(string) (string, bool) { return "", false }

// flagOf returns the flag that an error is about, "" if it is about none.
func flagOf(err error) string {
	if fault := new(settings.Fault); errors.As(err, &fault) {
		return fault.Flag
	}
	return ""
}

// report is what a check prints: a line for each finding, once.
type report struct {
	out              io.Writer
	told             map[string]bool
	faults, warnings int
}

// fault reports an error that would keep a node from starting, and joined errors one by one.
func (r *report) fault(err error) {
	for _, one := range faultsOf(err) {
		r.faults += r.tell("error", one.Error())
	}
}

func (r *report) warn(format string, args ...any) {
	r.warnings += r.tell("warning", fmt.Sprintf(format, args...))
}

func (r *report) note(format string, args ...any) { r.tell("note", fmt.Sprintf(format, args...)) }

func (r *report) tell(kind, text string) (count int) {
	if r.told[text] {
		return 0
	}
	r.told[text] = true
	fmt.Fprintf(r.out, "%s: %s\n", kind, strings.ReplaceAll(printable.Lines(text), "\n", "\n  "))
	return 1
}

func (r *report) verdict() error {
	if r.faults > 0 {
		fmt.Fprintf(r.out, "errors: %d, warnings: %d; %v\n", r.faults, r.warnings, ErrWouldFail)
		return ErrWouldFail
	}
	fmt.Fprintf(r.out, "the configuration is valid; warnings: %d\n", r.warnings)
	return nil
}

// logger returns a logger whose warnings and errors become warnings of the report.
func (r *report) logger() hclog.Logger {
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard})
	logger.RegisterSink((*warningSink)(r))
	return logger
}

type warningSink report

// Accept implements hclog.SinkAdapter.
func (s *warningSink) Accept(_ string, level hclog.Level, message string, args ...any) {
	if level < hclog.Warn {
		return
	}
	for i, pair := range slices.Collect(slices.Chunk(args, 2)) {
		if i == 0 {
			message += ":"
		}
		message += fmt.Sprintf(" %v=%v", pair[0], pair[len(pair)-1])
	}
	(*report)(s).warn("%s", message)
}

// hostNames warns if the API's certificate does not name the host of --advertise-url: clients would reject it.
func (r *report) hostNames(config *Config, keeper *certfile.Keeper) {
	u, err := url.Parse(config.AdvertiseURL)
	if err != nil || u.Hostname() == "" || isWildcard(u.Hostname()) || keeper.Names(u.Hostname()) {
		return
	}
	r.warn("--tls-cert-file: %s is not valid for %s, the host in --advertise-url, so clients will reject it", config.TLSCertFile, u.Hostname())
}

// dataDirectory checks the data directory. It returns true if a node uses it, or if this user cannot find out.
func (r *report) dataDirectory(config *Config) (inUse bool) {
	dir := config.DataDir
	if dir == "" || config.ID == "" {
		return false
	}
	missing, err := checkDirectory(dir)
	switch {
	case err != nil:
		r.fault(&settings.Fault{Flag: "data-dir", Err: err})
		return true
	case missing:
		r.note("--data-dir: %s will be created", dir)
		return false
	}
	if nodemetrics.IsFull(dir) {
		r.warn("--data-dir: the disk that contains %s is full: the node would wait for free space", dir)
	}
	if inUse, err = cluster.Inspect(dir, config.ID); err != nil {
		r.fault(&settings.Fault{Flag: "data-dir", Err: err})
	} else if inUse {
		r.note("--data-dir: %s is in use by a running node, so its Raft log was not checked", dir)
	}
	return inUse
}

// logFiles checks the audit log's file and the backups' directory. The latter is only worth a warning: the node starts without
// it and retries later.
func (r *report) logFiles(config *Config) (fault error) {
	if path := config.Audit.Path; path != "" && path != "-" {
		if err := cmp.Or(checkLogFile(path), checkAuditContent(path)); err != nil {
			fault = &settings.Fault{Flag: "audit-log-path", Err: err}
		}
	}
	if config.BackupDir != "" {
		if _, err := checkDirectory(config.BackupDir); err != nil {
			r.warn("--backup-dir: %v", err)
		}
	}
	return fault
}
