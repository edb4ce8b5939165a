package process

import (
	"fmt"
	"io/fs"
	"os/user"
	"strconv"
	"syscall"
)

// OwnerName returns the name of the user that a file belongs to.
func OwnerName(info fs.FileInfo) string {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return UserName(int(stat.Uid))
	}
	return "an unknown user"
}

// UserName returns the name of a user, or the number of one without a name.
func UserName(uid int) string {
	if found, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return found.Username
	}
	return fmt.Sprintf("user %d", uid)
}
