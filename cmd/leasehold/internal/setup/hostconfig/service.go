package hostconfig

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/cluster/durable"
)

// service is a node or a proxy, as far as it limits what its process may do.
type service struct {
	unit       string
	user       string            // "" if it is the user of this process
	properties map[string]string // of the unit, with its drop-ins; nil without systemd
}

func (p place) service(ctx context.Context, unit, user string) service {
	s := service{unit: unit}
	if !p.home.Packaged() || p.root != "" || os.Geteuid() != 0 {
		return s
	}
	s.user, s.properties = user, map[string]string{}
	out, _ := exec.CommandContext(ctx, "systemctl", "show", unit+".service", // without systemd there is no sandbox
		"--property=User,DynamicUser,Group,SupplementaryGroups,AmbientCapabilities,ProtectHome,PrivateTmp,MainPID").Output()
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		s.properties[key] = value
	}
	if s.properties["User"] != "" && s.properties["DynamicUser"] != "yes" {
		s.user = s.properties["User"]
	}
	return s
}

// run calls f with the file permissions of the service.
func (s service) run(f func() error) error {
	if s.user == "" {
		return f()
	}
	return asUser(s.user, strings.Fields(s.properties["Group"]+" "+s.properties["SupplementaryGroups"]), f)
}

func (s service) access(path string, mode uint32) error {
	return s.run(func() error { return unix.Access(path, mode) })
}

// arguments returns the command line of the running service, or "".
func (s service) arguments() string {
	data, _ := os.ReadFile("/proc/" + cmp.Or(s.properties["MainPID"], "0") + "/cmdline") // there is no process 0
	return strings.ReplaceAll(string(data), "\x00", " ")
}

var (
	inHome = regexp.MustCompile(`^/(home|root|run/user)(/|$)`)
	inTmp  = regexp.MustCompile(`^/(tmp|var/tmp)(/|$)`)
	// volatile matches the directories that a reboot, or with PrivateTmp each stop of the service, empties.
	volatile = regexp.MustCompile(`^/(tmp|var/tmp|run|var/run|var/lock|dev/shm)(/|$)`)
)

// leadsInto reports whether a path matches, as it is or with its links resolved. Its end need not exist.
func leadsInto(dirs *regexp.Regexp, path string) bool {
	target, _ := filepath.EvalSymlinks(existing(path)) // "" matches nothing
	return dirs.MatchString(path) || dirs.MatchString(target)
}

// existing returns the longest start of a path that exists.
func existing(path string) string {
	for !durable.Exists(path) && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}
	return path
}

// hides reports whether the unit's sandbox keeps the service from using a path.
func (s service) hides(path string) bool {
	return s.properties["ProtectHome"] == "yes" && leadsInto(inHome, path) || s.properties["PrivateTmp"] == "yes" && leadsInto(inTmp, path)
}

func (s service) errHidden(flag, path string) error {
	return s.fault(flag, fmt.Errorf("the service cannot see %s, because of ProtectHome or PrivateTmp; use another directory", path))
}

func (s service) canRead(flag, path string) error {
	if s.hides(path) {
		return s.errHidden(flag, path)
	}
	if err := s.access(path, unix.R_OK); err != nil {
		return s.fault(flag, fmt.Errorf("the service cannot read %s: %w", path, err))
	}
	return nil
}

// canCreate returns an error if the installation could not create a directory, or the service could not reach it.
func (s service) canCreate(flag, dir string) error {
	above := existing(dir)
	for _, err := range []error{unix.Access(above+"/.", unix.W_OK), s.access(above, unix.X_OK)} {
		if err != nil {
			return s.fault(flag, fmt.Errorf("cannot create %s for the service: %s: %w", dir, above, err))
		}
	}
	return nil
}

// fault names the setting of an error, which may be nil.
func (s service) fault(flag string, err error) error {
	switch {
	case err == nil:
		return nil
	case s.unit != "leasehold":
		return fmt.Errorf("--%s of %s: %w", flag, s.unit, err)
	}
	return fmt.Errorf("--%s: %w", flag, err)
}
