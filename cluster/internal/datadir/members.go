package datadir

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/leasehold/leasehold/cluster/durable"
)

// MembersFile is the file in a data directory that lists the members of its cluster and their incarnations. If the log cannot be read,
// only this file tells which cluster the directory belongs to.
const MembersFile = "members"

// Members is the incarnations of some members, by ID.
type Members map[string]string

// ReadMembers returns the list of members in a directory, nil if there is none or it is damaged.
func ReadMembers(dir string) (known Members) {
	data, err := os.ReadFile(filepath.Join(dir, MembersFile))
	if err != nil || json.Unmarshal(data, &known) != nil {
		return nil
	}
	return known
}

// Write writes the list durably to a directory.
func (m Members) Write(dir string) error {
	return durable.WriteShared(filepath.Join(dir, MembersFile), encode(m))
}
