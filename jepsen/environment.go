package jepsen

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/leasehold/leasehold/jepsen/report"
)

// environment describes the software and the machine of a run.
func environment(binary, version string) report.Environment {
	e := report.Environment{CPUs: runtime.NumCPU(), Go: runtime.Version(), Binary: binary, Machine: machine(), Kernel: kernel()}
	if version != "" {
		e.Versions = map[string]string{"server": version}
	}
	e.Commit, e.Dirty = commit(version)
	return e
}

// commit returns the commit in the server's version output, or else that of the harness.
func commit(version string) (hash string, dirty bool) {
	if hash, dirty = serverCommit(version); hash != "" {
		return hash, dirty
	}
	if hash, dirty = harnessCommit(); hash != "" {
		return hash, dirty
	}
	return checkout()
}

// serverCommit returns the commit in a server's version output, or "".
func serverCommit(version string) (hash string, dirty bool) {
	for line := range strings.Lines(version) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "commit "); ok {
			return strings.CutSuffix(rest, " with local changes")
		}
	}
	return "", false
}

// harnessCommit returns the commit in this program's build information, or "".
func harnessCommit() (hash string, dirty bool) {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			switch setting.Key {
			case "vcs.revision":
				hash = setting.Value
			case "vcs.modified":
				dirty = setting.Value == "true"
			}
		}
	}
	return hash, dirty
}

// checkout returns the commit of the tree in the current directory, for binaries without a commit in their build information. If git
// fails, the tree counts as changed.
func checkout() (hash string, dirty bool) {
	out, err := exec.Command("git", "rev-parse", "HEAD").Output()
	if err != nil {
		return "", true
	}
	// The ledger's files do not count, because each run changes them.
	changes, err := exec.Command("git", "status", "--porcelain", "--untracked-files=no", "--",
		":/", ":/!jepsen/ledger.jsonl", ":/!jepsen/LEDGER.md").Output()
	return strings.TrimSpace(string(out)), err != nil || len(changes) > 0
}

// machine describes processors and memory, and never includes a name.
func machine() string {
	memory := ""
	if data, err := os.ReadFile("/proc/meminfo"); err == nil {
		var kib int64
		if _, err := fmt.Sscanf(string(data), "MemTotal: %d kB", &kib); err == nil {
			memory = fmt.Sprintf(", %d GiB", (kib+(1<<19))>>20)
		}
	}
	return fmt.Sprintf("%d cores%s, %s/%s", runtime.NumCPU(), memory, runtime.GOOS, runtime.GOARCH)
}

// kernel returns the kernel's release, or "" if it is unknown.
func kernel() string {
	data, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}
