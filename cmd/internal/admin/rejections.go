package admin

import (
	"cmp"
	"slices"
	"time"
)

// MaxRejections is how many rejections a node reports.
const MaxRejections = 100

// Rejection is a known client whose requests a node has recently rejected. Verb and Code are those of the last request,
// except that a rejected update stays the Verb.
type Rejection struct {
	User     string    `json:"user"`
	Lease    string    `json:"lease,omitempty"` // NAMESPACE/NAME, with * for a part that is not known
	Verb     string    `json:"verb,omitempty"`
	EtcdPort bool      `json:"etcdPort,omitempty"` // in place of Lease and Verb
	Code     int       `json:"code"`               // 401, 403 or 429
	Count    int       `json:"count"`
	Last     time.Time `json:"last"`
}

// SortRejections sorts by user and Lease, but with every user's first entry before any user's second.
func SortRejections(all []Rejection) {
	slices.SortFunc(all, func(a, b Rejection) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Lease, b.Lease), cmp.Compare(a.Code, b.Code))
	})
	rank, seen := make(map[Rejection]int), make(map[string]int)
	for _, r := range all {
		rank[r] = seen[r.User]
		seen[r.User]++
	}
	slices.SortStableFunc(all, func(a, b Rejection) int { return cmp.Compare(rank[a], rank[b]) })
}
