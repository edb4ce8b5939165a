package backups

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// scheduled is a parsed name of a scheduled backup: leasehold-NODE-TIME-REVISION-CLUSTER.backup. Several nodes, and several
// clusters, may share a directory.
type scheduled struct {
	file     string
	saved    time.Time // by the node's clock at that time
	revision uint64
	cluster  string // "" in names that earlier versions gave
}

const (
	timeLayout = "20060102T150405Z"
	suffix     = ".backup"
)

// Prefix returns how the names of a node's backups begin.
func Prefix(node string) string { return "leasehold-" + url.PathEscape(node) + "-" }

func fileName(node string, saved time.Time, revision uint64, id cluster.ClusterID) string {
	return fmt.Sprintf("%s%s-%d-%s%s", Prefix(node), saved.UTC().Format(timeLayout), revision, id.Name, suffix)
}

// parseName reads the name of one of a node's backups. It reports false for any other file.
func parseName(node, file string) (scheduled, bool) {
	rest, ours := strings.CutPrefix(file, Prefix(node))
	rest, whole := strings.CutSuffix(rest, suffix)
	parts := strings.Split(rest, "-")
	if !ours || !whole || len(parts) < 2 || len(parts) > 3 {
		return scheduled{}, false
	}
	saved, err := time.Parse(timeLayout, parts[0])
	if err != nil {
		return scheduled{}, false
	}
	revision, err := strconv.ParseUint(parts[1], 10, 64)
	if err != nil {
		return scheduled{}, false
	}
	found := scheduled{file: file, saved: saved, revision: revision}
	if len(parts) == 3 {
		found.cluster = parts[2]
	}
	return found, true
}

// kept returns this node's backups of this cluster, oldest first. They are in order of their revisions, since a
// clock may have been wrong. Of two with the same revision, one with a time in the future counts as the older.
func (b *Schedule) kept(now time.Time) ([]scheduled, error) {
	entries, err := os.ReadDir(b.config.Dir)
	if err != nil {
		return nil, err
	}
	var all []scheduled
	for _, entry := range entries {
		found, ok := parseName(b.config.Node, entry.Name())
		if ok && (found.cluster == b.cluster.Name || found.cluster == "" && b.madeHere(found)) {
			all = append(all, found)
		}
	}
	ahead := func(s scheduled) int {
		if s.saved.After(now) {
			return 0
		}
		return 1
	}
	slices.SortFunc(all, func(x, y scheduled) int {
		return cmp.Or(cmp.Compare(x.revision, y.revision), cmp.Compare(ahead(x), ahead(y)), x.saved.Compare(y.saved))
	})
	return all, nil
}

// madeHere reports whether a backup without a cluster in its name is surely of this cluster: it holds an object that still exists, and no
// restore lies between.
func (b *Schedule) madeHere(found scheduled) bool {
	if made, known := b.judged[found.file]; known {
		return made
	}
	_, theirs, err := backup.Read(filepath.Join(b.config.Dir, found.file))
	if err != nil && !errors.Is(err, backup.ErrDamaged) {
		return false // it may be readable next time
	}
	ours, made := b.store.State(), false
	// Clusters that an earlier version restored have no Since, but their revisions are ahead by admin.RevisionBump.
	if err == nil && found.revision >= b.cluster.Since && found.revision <= ours.Revision() && ours.Revision()-found.revision < admin.RevisionBump {
		for object := range theirs.All() {
			if current := ours.Get(object.Key); current != nil && current.UID == object.UID && current.Created == object.Created {
				made = true
				break
			}
		}
	}
	b.judged[found.file] = made
	return made
}
