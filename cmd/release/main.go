// Command release fills dist/ with archives, packages, bills of materials, their sums, and the context of the container image.
// `make release` runs it in this directory. The same commit, tags and version of Go give the same bytes.
//
// It is a module of its own, so that nfpm is no dependency of the server.
package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

const repository = "../.."

var allPlatforms = []platform{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}}

// host is the platform of this machine. Its binary prints the version, the help and the completions for all others.
var host = platform{runtime.GOOS, runtime.GOARCH}

type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

// release is what all platforms have in common.
type release struct {
	version string    // as the binary prints it: v0.2.0 or v0.2.0-dev
	date    time.Time // of every file in archives and packages
	out     string    // absolute path of the directory for the results
	manuals files     // man pages and completions
}

func main() {
	flag.Usage = func() { fmt.Fprintf(os.Stderr, "usage: release [OS/ARCH...]\nThe default is %v.\n", allPlatforms) }
	flag.Parse()
	if err := makeRelease(flag.Args(), filepath.Join(repository, "dist")); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// makeRelease replaces out, once all binaries are built. SHA256SUMS is written last.
func makeRelease(names []string, out string) error {
	platforms, err := parsePlatforms(names)
	if err != nil {
		return err
	}
	date, err := sourceDate()
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "leasehold-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	binaries, err := buildAll(append([]platform{host}, platforms...), work)
	if err != nil {
		return err
	}
	r, err := newRelease(binaries[host], date, out)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(r.out); err != nil {
		return err
	}
	for _, p := range platforms {
		if err := r.pack(p, binaries[p]); err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}
	return r.writeSums()
}

func parsePlatforms(names []string) (platforms []platform, err error) {
	if len(names) == 0 {
		return allPlatforms, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(allPlatforms, func(p platform) bool { return p.String() == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown platform %q; must be one of %v", name, allPlatforms)
		}
		platforms = append(platforms, allPlatforms[i])
	}
	return platforms, nil
}

// sourceDate returns SOURCE_DATE_EPOCH, or else the time of the last commit.
func sourceDate() (time.Time, error) {
	text := os.Getenv("SOURCE_DATE_EPOCH")
	if text == "" {
		var err error
		if text, err = output(repository, nil, "git", "log", "-1", "--no-show-signature", "--format=%ct"); err != nil {
			return time.Time{}, fmt.Errorf("failed to read the time of the last commit; set SOURCE_DATE_EPOCH: %w", err)
		}
	}
	seconds, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH: %q is not a number of seconds since 1970", text)
	}
	return time.Unix(int64(seconds), 0).UTC(), nil
}

// newRelease takes the version and the manuals from a binary that runs on this machine.
func newRelease(binary string, date time.Time, out string) (r release, err error) {
	r = release{date: date, manuals: files{}}
	if r.out, err = filepath.Abs(out); err != nil {
		return r, err
	}
	text, err := output("", nil, binary, "version")
	if err != nil {
		return r, err
	}
	if _, err := fmt.Sscanf(text, "leasehold %s", &r.version); err != nil {
		return r, fmt.Errorf("failed to parse the version in %q: %w", text, err)
	}
	if err := r.addCompletions(binary); err != nil {
		return r, err
	}
	return r, r.addManPages(binary, nil, "a replicated server of Kubernetes Leases")
}

// writeSums writes SHA256SUMS in the format of sha256sum.
func (r release) writeSums() error {
	entries, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var sums []byte
	for _, entry := range entries {
		if entry.IsDir() {
			continue
		}
		data, err := os.ReadFile(filepath.Join(r.out, entry.Name()))
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(data), entry.Name())
	}
	return files{"SHA256SUMS": sums}.write(r.out, r.date)
}
