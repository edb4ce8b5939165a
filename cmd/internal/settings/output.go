package settings

import (
	"fmt"
	"regexp"
)

var notAPath = regexp.MustCompile(`(?i)://|^(true|false|yes|no|on|off|none)$`)

// CheckOutputPath rejects a URL or a word such as off in a setting that names an output. A node would create a local file or directory of that name.
func CheckOutputPath(value string) error {
	if notAPath.MatchString(value) {
		return fmt.Errorf("%q must be a local path; to turn the setting off, leave its value empty", value)
	}
	return nil
}
