package lock

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/leasehold/leasehold/cmd/internal/expiry"
	"github.com/leasehold/leasehold/cmd/internal/ignored"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
)

const (
	// reloadPeriod leaves a holder whose credentials were revoked time to find the new ones before its first deadline.
	reloadPeriod = 2 * time.Second
	// readPatience is how long a credential plugin may take, and the pause before files that failed to load are read again unchanged.
	readPatience = 30 * time.Second
	// warnEvery is the time between two warnings about the same problem.
	warnEvery = day
	day       = 24 * time.Hour
	// maxCauses limits the warnings about consecutive failed reloads within warnEvery.
	maxCauses = 10

	// podCA is the file from which client-go reads a pod's CA. It reloads the token by itself.
	podCA = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
)

// selection is the contexts that a kubeconfig or a service account provides.
type selection struct {
	contexts []kubeconfig.Context
	files    []string // nil if one of them is a pipe, which can be read only once
	ignored  string   // a warning about other contexts, or ""
}

// credentials are the contexts in use, and the way to read them again.
type credentials struct {
	selection
	read   func() (selection, error)
	digest string   // of files, taken before they were read
	next   *reading // of changed files; may be nil
}

// reading is a call of credentials.read. It has a goroutine of its own, because a credential plugin may hang.
type reading struct {
	digest string
	began  time.Time
	done   chan struct{} // closed after the fields below are set

	selection
	err error
}

func loadCredentials(flags *kubeflags.Flags) (*credentials, error) {
	c := &credentials{}
	config, err := flags.Load()
	switch unnamed := os.Getenv("KUBECONFIG") == ""; {
	case flags.InPod(err):
		c.files, c.read = []string{podCA}, readServiceAccount
	case err != nil:
		return nil, err
	default:
		path := flags.Path
		if path == "" && unnamed && config.Source() != kubeconfig.DevFile { // a development cluster that starts later must not take its place
			path = config.Source()
		}
		c.files, c.read = config.Files(flags.Context), kubeconfigReader(path, flags.Context)
	}
	if c.digest, err = digestOf(c.files); errors.Is(err, errPipe) && config != nil {
		c.selection, err = selectContexts(config, flags.Context)
		c.files = nil
		return c, err
	}
	c.selection, err = c.read()
	return c, err
}

func readServiceAccount() (selection, error) {
	contexts, err := kubeflags.ServiceAccount()
	return selection{contexts: contexts, files: []string{podCA}}, err
}

// kubeconfigReader keeps to the context that it read first, also after kubectl config use-context.
func kubeconfigReader(path, name string) func() (selection, error) {
	return func() (selection, error) {
		config, err := kubeconfig.Load(path)
		if err != nil {
			return selection{}, err
		}
		s, err := selectContexts(config, name)
		if err == nil && name == "" { // only in the first call
			name = s.contexts[0].Name
		}
		return s, err
	}
}

func selectContexts(config *kubeconfig.Config, name string) (selection, error) {
	files := config.Files(name)
	contexts, err := config.SameCluster(name)
	if err != nil {
		return selection{}, err
	}
	var used []string
	for _, c := range contexts {
		used = append(used, c.Name)
	}
	return selection{contexts, files, ignored.Warning(config, used)}, nil
}

var errPipe = errors.New("not a regular file")

// digestOf identifies the contents of files. A file that is missing or unreadable counts as empty.
func digestOf(files []string) (string, error) {
	hash := sha256.New()
	for _, file := range files {
		descriptor := file == "/dev/stdin" || strings.HasPrefix(file, "/dev/fd/") // on macOS, all opens of one share its offset
		if info, err := os.Stat(file); descriptor || err == nil && !info.Mode().IsRegular() && file != os.DevNull {
			return "", fmt.Errorf("%s: %w", file, errPipe)
		}
		data, _ := smallfile.ReadUpTo(file, smallfile.BundleLimit) // the error recurs when the file is loaded
		fmt.Fprintf(hash, "%q %x\n", file, sha256.Sum256(data))
	}
	return string(hash.Sum(nil)), nil
}

// reload passes the contexts to use if the files have changed. After an error the former ones stay in use, and the next call tries again.
func (c *credentials) reload(use func([]kubeconfig.Context) error) (changed bool, err error) {
	digest, err := digestOf(c.files)
	if err != nil || c.files == nil || digest == c.digest {
		return false, err
	}
	next, err := c.awaitReading(digest)
	if next == nil {
		return false, err
	}
	contexts := next.contexts
	// A lock that is taken in two clusters is no lock.
	if !slices.ContainsFunc(contexts, func(next kubeconfig.Context) bool {
		return slices.ContainsFunc(c.contexts, func(current kubeconfig.Context) bool { return current.URL == next.URL })
	}) {
		return false, errors.New("the new kubeconfig lists none of the previous servers, so it may be for another cluster; restart `leasehold lock` to use the new kubeconfig")
	}
	if err := use(contexts); err != nil {
		return false, err
	}
	c.selection, c.digest, c.next = next.selection, digest, nil
	return true, nil
}

// awaitReading reads the files once for each digest. It returns nil if that has failed or is still under way.
func (c *credentials) awaitReading(digest string) (*reading, error) {
	r := c.next
	if r == nil || r.digest != digest {
		r = &reading{digest: digest, began: time.Now(), done: make(chan struct{})}
		c.next = r
		go func() {
			defer close(r.done)
			r.selection, r.err = c.read()
		}()
	}
	select {
	case <-r.done:
	case <-time.After(reloadPeriod / 2):
		if time.Since(r.began) < readPatience {
			return nil, nil
		}
		return nil, fmt.Errorf("the credential plugin did not finish within %v", readPatience)
	}
	if time.Since(r.began) >= readPatience { // a file that it newly names may have changed too
		c.next = nil
	}
	if r.err != nil {
		return nil, r.err
	}
	return r, nil
}

// expiry returns a warning if the client certificate expires soon, or "". An expired one is named by the request that fails.
func (c *credentials) expiry(now time.Time) string {
	cert := c.contexts[0].Certificate()
	if cert == nil || !expiry.Soon(cert, now) {
		return ""
	}
	return fmt.Sprintf("warning: the client certificate of user %q expires in %s, at %s; renew it (see `leasehold kubeconfig --help`)",
		cert.Subject.CommonName, duration.HumanDuration(cert.NotAfter.Sub(now)), cert.NotAfter.UTC().Format(time.RFC3339))
}

// reloadFailures are the failed reloads since the last success, or since warnEvery last passed.
type reloadFailures struct {
	count    int
	last     string
	reported []string
}

// shouldWarn records the result of a reload. The first failure may have found a file half written, so the second is reported. Another cause
// is reported once it occurs twice in a row, because some messages differ every time, such as those with a source port.
func (f *reloadFailures) shouldWarn(err error) bool {
	if err == nil || f.count == int(warnEvery/reloadPeriod) {
		*f = reloadFailures{}
	}
	if err == nil {
		return false
	}
	repeated := err.Error() == f.last
	f.count, f.last = f.count+1, err.Error()
	if f.count == 2 || repeated && len(f.reported) < maxCauses && !slices.Contains(f.reported, f.last) {
		f.reported = append(f.reported, f.last)
		return true
	}
	return false
}

// watchCredentials reloads the credentials and repeats the warning about their expiry until ctx ends. It may block on a file or
// standard error, so nothing waits for it.
func (w *wrapper) watchCredentials(ctx context.Context, c *credentials) {
	ticker := time.NewTicker(reloadPeriod)
	defer ticker.Stop()
	var failures reloadFailures
	for checked := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		changed, err := c.reload(func(contexts []kubeconfig.Context) error { return w.server.Replace(ctx, contexts) })
		if failures.shouldWarn(err) && ctx.Err() == nil {
			w.warn("warning: failed to reload the kubeconfig; still using the previous one: %v", err)
		}
		if changed {
			w.tell("reloaded the kubeconfig")
			w.warnOfIgnored(c)
		}
		if changed || time.Since(checked) >= warnEvery {
			checked = time.Now()
			w.warnOfExpiry(c)
		}
	}
}

func (w *wrapper) warnOfIgnored(c *credentials) {
	if c.ignored != "" {
		w.warn("warning: %s", c.ignored)
	}
}

func (w *wrapper) warnOfExpiry(c *credentials) {
	if warning := c.expiry(time.Now()); warning != "" {
		w.warn("%s", warning)
	}
}
