package admin

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// CheckName returns an error if the ID or the address of a new member has a character that cannot be printed. Stored ones are not
// checked: earlier releases took any.
func CheckName(text string) error {
	if printable.Line(text) != text {
		return fmt.Errorf("%q contains a control or invisible character", text)
	}
	return nil
}

// CheckAddress is CheckName for host:port.
func CheckAddress(text string) error {
	if err := CheckName(text); err != nil {
		return err
	}
	_, port, err := net.SplitHostPort(text)
	if err != nil {
		return fmt.Errorf("%q is not host:port: %w", text, err)
	}
	if number, _ := net.LookupPort("tcp", port); number == 0 {
		return fmt.Errorf("%q is not host:port: invalid port", text)
	}
	return nil
}

// CheckMembers is CheckName for addresses by ID.
func CheckMembers(members map[string]string) (err error) {
	for _, id := range slices.Sorted(maps.Keys(members)) {
		err = errors.Join(err, CheckName(id), CheckName(members[id]))
	}
	return err
}
