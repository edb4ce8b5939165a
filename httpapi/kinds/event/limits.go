package event

import "time"

const (
	// Lifetime is how long an Event is kept after its last change: the default of kube-apiserver's --event-ttl.
	Lifetime = time.Hour
	// Kept is the number of Events above which the leader removes the oldest.
	Kept = 4000
	// MaxCount is the number of Events at which a node refuses new ones, until the leader has removed some.
	MaxCount = 5000
	// MaxBytes limits the stored size of one Event. That of an election has about 800 bytes.
	MaxBytes = 8 << 10
)
