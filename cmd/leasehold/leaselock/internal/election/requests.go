// Code generated from cmd/leasehold/internal/lock/election. DO NOT EDIT.

package election

import "time"

// Deadlines count from the sending of a write, so no rule of this file affects safety.

const (
	// longestRequest is above the 34 s after which kube-apiserver gives up a write.
	longestRequest = 35 * time.Second
	// shortestRead leaves time to connect to another node.
	shortestRead = 1500 * time.Millisecond
	// longestRetryAfter limits what a server can ask for.
	longestRetryAfter = time.Minute
)

// RequestTimeout returns the timeout of a request. It leaves a holder time for another attempt before its deadline. For the shortest
// duration, it is still above the 2.5 s after which Leasehold responds with 504.
func RequestTimeout(duration time.Duration) time.Duration {
	return shorter(duration*3/10, longestRequest)
}

// ReadTimeout returns the timeout of the read that follows a holder's failed write. left is the time until its deadline, of which the
// next write or another read needs half.
func ReadTimeout(duration, left time.Duration) time.Duration {
	return shorter(RequestTimeout(duration), longer(left/2, shortestRead))
}

// RetryPause returns the pause after a failed request: usual, or what the server has asked for in Retry-After. left is the time until the
// caller's deadline, before which it tries again whatever the server has asked for.
func RetryPause(usual, asked, left time.Duration) time.Duration {
	return longer(usual, shorter(shorter(asked, longestRetryAfter), left/2))
}
