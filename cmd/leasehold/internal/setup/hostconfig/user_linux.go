package hostconfig

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"
)

// asUser calls f while the whole process has the IDs of a user, and further groups. The process must run as root, which stays its saved ID.
func asUser(name string, groupNames []string, f func() error) (err error) {
	found, err := user.Lookup(name)
	if errors.As(err, new(user.UnknownUserError)) && name == "nobody" {
		found, err = &user.User{Uid: "65534", Gid: "65534"}, nil
	}
	if err != nil {
		return fmt.Errorf("%w; install the leasehold package first", err)
	}
	ids, _ := found.GroupIds() // without them, the check is only stricter
	for _, name := range groupNames {
		if group, err := user.LookupGroup(name); err == nil {
			name = group.Gid
		}
		ids = append(ids, name)
	}
	var groups []int
	for _, id := range ids {
		if number, err := strconv.Atoi(id); err == nil {
			groups = append(groups, number)
		}
	}
	uid, _ := strconv.Atoi(found.Uid) // they are decimal on Unix
	gid, _ := strconv.Atoi(found.Gid)
	ownGroups, err := os.Getgroups()
	if err != nil {
		return err
	}
	ownGid := os.Getegid()
	defer func() {
		if err := errors.Join(syscall.Setresuid(0, 0, 0), syscall.Setresgid(ownGid, ownGid, ownGid), syscall.Setgroups(ownGroups)); err != nil {
			panic(err) // the installation would create files with the wrong owner
		}
	}()
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setresgid(gid, gid, ownGid), syscall.Setresuid(uid, uid, 0)); err != nil {
		return fmt.Errorf("failed to act as the user %s: %w", name, err)
	}
	return f()
}
