// Package reload keeps a running process up to date with files that change.
//
// A change is used once two polls in a row have read the same content: an editor may still be writing. If the content cannot be used, the
// previous one stays in use, and the log says so every minute. Each poll resolves the paths anew, so a replaced symbolic link counts as a
// change, as in a mounted Secret. The package starts no goroutine.
package reload

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/tick"
)

// PollEvery is the time between two polls.
const PollEvery = time.Second

// These count polls. Each is a multiple of the one before.
const (
	retryEvery    = 5  // content that cannot be used is tried again, since the cause may be another file or the clock
	rereadEvery   = 30 // large files are read although their stamp is the same
	complainEvery = 60
)

// Each poll reads the files of a part, unless they exceed largeBytes in total. Opening a file costs as much as reading bytesPerFile.
const (
	largeBytes   = 1 << 20
	bytesPerFile = 16 << 10
)

// While its files are in use, a part skips one poll in a row for every filesPerSkip files, but at most maxSkips.
const (
	filesPerSkip = 200
	maxSkips     = 5
)

// Part is a set of files that are reloaded together or not at all.
type Part struct {
	Name      string
	LogFields []any // keys and values that name the part in the log

	Paths func() ([]string, error)
	// Read returns the files in the order of paths. If it is nil, the files may have 64 MiB in all.
	Read func(paths []string) ([]File, error)
	// Use puts the files in use, or returns an error and changes nothing.
	Use func([]File) error
}

// Status describes a Part.
type Status struct {
	Name     string
	Fault    error     // why the present files cannot be used; nil if they are in use
	Failures int       // changes that could not be used
	Loaded   time.Time // when the files in use were loaded
	Digest   string    // of the files in use, in hex; their names and order do not count
}

// Reloader polls the files of its parts. Any goroutine may call Ask, Settled and Statuses. Only one at a time may call the other methods.
type Reloader struct {
	logger hclog.Logger
	asked  chan struct{} // makes Run call ReadNow

	mu      sync.Mutex // guards the status of each part, and settled
	parts   []*part
	settled time.Time
}

type part struct {
	Part
	status Status

	seen   digest // of the last read
	used   digest // of the files in use
	failed digest // of the last content that counted as a failure
	stamp  stamp  // taken before the last read
	age    int    // polls since seen has changed, without the skipped ones

	polled  time.Time // start of the last poll that was not skipped
	skipped int       // polls since then
}

// New returns a Reloader without parts.
func New(logger hclog.Logger) *Reloader {
	return &Reloader{logger: logger, asked: make(chan struct{}, 1), settled: time.Now()}
}

// Add uses the files of a part for the first time, or returns why it cannot. All parts must be added before Run and Statuses.
func (r *Reloader) Add(config Part) error {
	p := &part{Part: config, status: Status{Name: config.Name}, age: 1}
	files, found, err := p.read()
	if err != nil {
		return err
	}
	if err := p.Use(files); err != nil {
		return err
	}
	p.seen = found
	r.succeed(p, files)
	r.parts = append(r.parts, p)
	return nil
}

// Run polls until ctx ends. It calls checked at the start and after each look at the files.
func (r *Reloader) Run(ctx context.Context, checked func()) {
	for {
		checked()
		select {
		case <-tick.Next(PollEvery):
			r.Poll()
		case <-r.asked:
			r.ReadNow()
		case <-ctx.Done():
			return
		}
	}
}

// Ask makes Run call ReadNow. It does not wait for that.
func (r *Reloader) Ask() {
	select {
	case r.asked <- struct{}{}:
	default: // a request is pending already
	}
}

// Poll uses the files that have changed and are the same as at the last poll.
func (r *Reloader) Poll() {
	start := time.Now()
	settled := start
	for _, p := range r.parts {
		if p.upToDate() && p.skipped < min(len(p.stamp)/filesPerSkip, maxSkips) {
			p.skipped++
			if p.polled.Before(settled) {
				settled = p.polled
			}
			continue
		}
		p.polled, p.skipped = start, 0
		r.poll(p)
	}
	if !slices.ContainsFunc(r.parts, func(p *part) bool { return !p.upToDate() && p.seen != p.failed }) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.settled = settled
	}
}

func (r *Reloader) poll(p *part) {
	p.age++
	stamp := p.stat()
	if stamp.large() && slices.Equal(stamp, p.stamp) && p.age%rereadEvery != 1 {
		return
	}
	p.stamp = stamp
	files, found, err := p.read()
	switch {
	case found != p.seen:
		p.seen, p.age = found, 0
	case !p.upToDate() && p.age%retryEvery == 1:
		r.try(p, files, err)
	}
}

// Settled returns a time before which every change of the files is either in use or reported as a Fault.
func (r *Reloader) Settled() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.settled
}

// ReadNow uses changed files without waiting for a second poll, and logs the result for each part.
func (r *Reloader) ReadNow() {
	var refused []func()
	for _, p := range r.parts {
		files, found, err := p.read()
		p.seen, p.age, p.stamp = found, 1, nil // the stamp belongs to an earlier read
		if p.upToDate() {
			r.logger.Info("files are unchanged", p.LogFields...)
		} else if r.use(p, files, err) != nil {
			refused = append(refused, func() { r.try(p, files, err) })
		}
	}
	for _, tryAgain := range refused { // the cause may have been the former content of a later part
		tryAgain()
	}
}

// Statuses returns the Status of each part, in the order in which they were added.
func (r *Reloader) Statuses() []Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]Status, len(r.parts))
	for i, p := range r.parts {
		all[i] = p.status
	}
	return all
}

func (p *part) upToDate() bool { return p.seen == p.used && p.status.Fault == nil }

// use puts the result of the last read in use, or returns why it cannot.
func (r *Reloader) use(p *part, files []File, err error) error {
	if err == nil && p.seen != p.used {
		err = p.Use(files)
	}
	if err == nil {
		r.succeed(p, files)
		r.logger.Info("reloaded changed files", p.LogFields...)
	}
	return err
}

// try is use, and notes a failure.
func (r *Reloader) try(p *part, files []File, err error) {
	if err = r.use(p, files, err); err == nil {
		return
	}
	r.fail(p, err)
	if p.age%complainEvery == 1 {
		r.logger.With(p.LogFields...).Error(
			"failed to reload changed files; still using their previous contents. Fix the files before restarting", "error", err)
	}
}

func (r *Reloader) succeed(p *part, files []File) {
	p.used, p.failed = p.seen, digest{}
	content := contentDigest(files)
	r.mu.Lock()
	defer r.mu.Unlock()
	p.status.Fault, p.status.Loaded, p.status.Digest = nil, time.Now(), content
}

func (r *Reloader) fail(p *part, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p.status.Fault = err
	if p.failed != p.seen {
		p.failed = p.seen
		p.status.Failures++
	}
}
