package leaselock

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/util/validation"
)

const (
	defaultDuration = 25 * time.Second
	// shortestDuration leaves 2 s between the end of the work and the expiry. client-go compares whole seconds, which takes one of them.
	shortestDuration = 10 * time.Second
	longestDuration  = 24 * time.Hour
	longestPrefix    = 256 // bytes
)

// Election configures the leader election that [Lead] takes part in.
type Election struct {
	// Namespace and Name identify the Lease, and are required. Lead creates the Lease if necessary.
	Namespace, Name string

	// Duration is how long other candidates wait after the leader's last renewal before they take over. It must be a whole number of
	// seconds from 10 s to 24 h, and defaults to 25 s. A leader that cannot renew the Lease for three fifths of Duration cancels its work.
	//
	// Candidates that use client-go 0.26 use their own duration instead of the leader's, so upgrade them before raising Duration.
	Duration time.Duration

	// Wait limits how long Lead waits for a live holder; it does not limit the work. Zero means no limit, and time.Nanosecond means try only once.
	// After Wait, Lead returns [ErrBusy] as soon as it has seen the holder renew or release the Lease. If the holder does neither, Lead keeps waiting
	// and takes over when the Lease expires. If Wait has elapsed and requests have been failing for 5 s, Lead returns the last request's error.
	Wait time.Duration

	// IdentityPrefix replaces the host name in the holder identity, for example with this replica's address. Lead appends an underscore and
	// a random suffix, so replicas may use the same prefix. It must be valid UTF-8 of at most 256 bytes.
	IdentityPrefix string

	// OnNewLeader, if not nil, is called when Lead observes a new holder, including this replica. Leader.Identity is empty when the Lease
	// has no holder, and when this replica stops leading. The reported holder may have crashed, so do not rely on it for mutual exclusion.
	//
	// Calls are made in order from one goroutine. A slow callback does not delay the election, but may miss intermediate holders.
	// Lead waits up to 1 s for pending calls before it returns (unless it returns [ErrStillRunning]), and starts no calls afterwards.
	OnNewLeader func(Leader)

	_ [0]func() // prevents comparison and unkeyed literals, so that fields can be added
}

// Leader describes the holder of a Lease.
type Leader struct {
	// Identity is the Lease's holderIdentity, or "" if it has none.
	Identity string
	// IdentityPrefix is the holder's Election.IdentityPrefix or host name: the part of Identity before the last underscore, or "" if there is none.
	IdentityPrefix string
	// Self is true if this call of Lead holds the Lease.
	Self bool

	_ [0]func() // prevents comparison and unkeyed literals, so that fields can be added
}

func (e Election) validate() error {
	if causes := validation.IsDNS1123Label(e.Namespace); len(causes) > 0 {
		return fmt.Errorf("invalid namespace %q: %s", e.Namespace, causes[0])
	}
	if causes := validation.IsDNS1123Subdomain(e.Name); len(causes) > 0 {
		return fmt.Errorf("invalid name %q: %s", e.Name, causes[0])
	}
	switch {
	case e.Duration != 0 && (e.Duration < shortestDuration || e.Duration > longestDuration || e.Duration%time.Second != 0):
		return fmt.Errorf("invalid Duration %v: must be whole seconds from 10s to 24h", e.Duration)
	case e.Wait < 0:
		return fmt.Errorf("invalid Wait %v: must not be negative", e.Wait)
	case len(e.IdentityPrefix) > longestPrefix || !utf8.ValidString(e.IdentityPrefix):
		return fmt.Errorf("invalid IdentityPrefix: must be UTF-8 and at most %d bytes long", longestPrefix)
	}
	return nil
}

// timings are those of docs/develop/timings.md.
type timings struct {
	duration, renewPeriod time.Duration
	// cancelAfter counts from the sending of the last acknowledged write. After it and stopTimeout, a fifth of the duration is left for
	// the process to exit.
	cancelAfter, stopTimeout time.Duration
}

func timingsFor(duration time.Duration) timings {
	if duration == 0 {
		duration = defaultDuration
	}
	return timings{
		duration:    duration,
		renewPeriod: shorter(duration/10, 2*time.Second),
		cancelAfter: duration * 3 / 5,
		stopTimeout: duration / 5,
	}
}

// notifier calls Election.OnNewLeader. Only the goroutine of Lead calls its methods.
type notifier struct {
	last    *string
	pending chan string
	done    chan struct{}
}

func newNotifier(self string, callback func(Leader)) *notifier {
	n := &notifier{pending: make(chan string, 1), done: make(chan struct{})}
	go func() {
		defer close(n.done)
		for identity := range n.pending {
			leader := Leader{Identity: identity, Self: identity == self}
			if i := strings.LastIndexByte(identity, '_'); i >= 0 {
				leader.IdentityPrefix = identity[:i]
			}
			if callback != nil {
				callback(leader)
			}
		}
	}()
	return n
}

func (n *notifier) notify(identity string) {
	if n.last == nil || *n.last != identity {
		n.last = &identity
		replace(n.pending, identity)
	}
}

// close waits for the last call, but only for a while: it may be waiting for work that has returned.
func (n *notifier) close(limit time.Duration) {
	close(n.pending)
	select {
	case <-n.done:
	case <-time.After(limit):
		<-n.pending // or it could come after those of a later call of Lead
	}
}

// replace makes value the only one in a channel that has the capacity 1 and one sender.
func replace[T any](channel chan T, value T) {
	select {
	case <-channel:
	default:
	}
	channel <- value
}
