package guard

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// onlyHelpers reports whether each descendant is detached, or serves a detached one through a pair of pipes, or descends from such a
// coprocess. ssh's ControlPersist leaves the process of a ProxyJump or ProxyCommand behind in that way.
func onlyHelpers() (only, coprocesses bool) {
	serving := map[int]bool{}
	for s := range descendants {
		if detached(s.pid) {
			continue
		}
		own := pipesOf(s.pid)
		// Background work that has started a helper of its own is still work.
		serves := func(helper status) bool {
			return helper.parent == os.Getpid() && detached(helper.pid) && own.pairedWith(pipesOf(helper.pid))
		}
		if !serving[s.parent] && !anyDescendant(serves) {
			return false, false
		}
		serving[s.pid] = true
	}
	return true, len(serving) > 0
}

// pipes maps a process's pipes to the ends that it has open.
type pipes map[string]os.FileMode

// The permissions of a link in /proc/PID/fd are the descriptor's access mode.
const readEnd, writeEnd = 0o400, 0o200

// pipesOf returns none for a process that this one may not inspect.
func pipesOf(pid int) pipes {
	found := pipes{}
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, link := range links {
		target, _ := os.Readlink(link)
		if info, err := os.Lstat(link); err == nil && strings.HasPrefix(target, "pipe:") {
			found[target] |= info.Mode() & (readEnd | writeEnd)
		}
	}
	return found
}

// pairedWith reports whether two processes write to each other. Ends that both have merely inherited do not count.
func (p pipes) pairedWith(other pipes) bool {
	var reads, writes bool
	for pipe, end := range p {
		reads = reads || end == readEnd && other[pipe] == writeEnd
		writes = writes || end == writeEnd && other[pipe] == readEnd
	}
	return reads && writes
}
