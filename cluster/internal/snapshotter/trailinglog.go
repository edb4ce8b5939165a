package snapshotter

import "github.com/leasehold/leasehold/cluster/internal/vary"

// Bounds on the entries that stay after a snapshot, for followers that lag. One that lacks an earlier entry gets the snapshot.
const (
	minTrailing = 64 // whatever their size
	maxTrailing = 100_000
)

// trailing returns how many entries to keep after a snapshot so that they hold about limit bytes. It goes by the
// average size of the entries since the last snapshot. A longer average would keep gigabytes when objects have become
// larger.
func (s *Snapshotter) trailing(limit int64) uint64 {
	bytes, entries := s.bytes.Load(), s.entries.Load()
	least := vary.Constant[int64](s.Vary, "minTrailing", minTrailing, 1)
	most := vary.Constant[int64](s.Vary, "maxTrailing", maxTrailing, 1)
	if bytes <= 0 || entries <= 0 {
		return uint64(least)
	}
	return uint64(min(max(limit/max(bytes/entries, 1), least), most))
}
