package pkidir

import (
	"path/filepath"
	"slices"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// historyOf returns a certificate, and all others that a copy of its file may have: those from before and after its
// renewals and re-creations.
func historyOf(start ca.Record, records []ca.Record) []ca.Record {
	history := []ca.Record{start}
	pending := []ca.Record{start}
	if i := slices.IndexFunc(records, func(r ca.Record) bool { return r.Chain[0].Equal(start.Chain[0]) }); i >= 0 {
		pending = append(pending, records[i]) // it has the original path of a file that was renamed
	}
	for i := 0; i < len(pending); i++ {
		for _, r := range records {
			if isSameFile(pending[i], r) && !hasCertificate(history, r) {
				history = append(history, r)
				pending = append(pending, r)
			}
		}
	}
	return history
}

func isSameFile(a, b ca.Record) bool {
	succeeds := func(next, former ca.Record) bool {
		return next.File == former.File || next.File == substitute(former) || next.Replaces == former.Fingerprint()
	}
	return a.Name() == b.Name() && (succeeds(a, b) || succeeds(b, a))
}

func hasCertificate(records []ca.Record, r ca.Record) bool {
	return slices.ContainsFunc(records, func(other ca.Record) bool { return other.Chain[0].Equal(r.Chain[0]) })
}

// replacedIn returns the fingerprints of the records that have a successor: a later one of that name in the same file or
// its substitute, or a renewal under another path if the file itself is gone.
func replacedIn(records []ca.Record) map[string]bool {
	later := map[[2]string]bool{}
	renewed, replaced := map[string]bool{}, map[string]bool{}
	for _, record := range slices.Backward(records) {
		own := [2]string{record.Name(), record.File}
		renamed := renewed[record.Fingerprint()] && !fileset.Exists(record.File)
		replaced[record.Fingerprint()] = renamed || later[own] || later[[2]string{record.Name(), substitute(record)}]
		later[own] = true
		renewed[record.Replaces] = true
	}
	return replaced
}

// substitute returns the file for a re-created certificate whose own is taken, or is outside the working directory.
func substitute(record ca.Record) string {
	return record.Fingerprint()[:8] + "-" + filepath.Base(record.File)
}
