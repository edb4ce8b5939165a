package leasename

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestNamespaceComesFromTheArgumentOrTheFlag(t *testing.T) {
	for _, c := range []struct{ arg, flag, namespace, name string }{
		{"job", "", "", "job"},
		{"job.daily", "prod", "prod", "job.daily"},
		{"prod/job", "", "prod", "job"},
		{"prod/job", "prod", "prod", "job"},
	} {
		namespace, name, err := Parse(c.arg, c.flag)
		assert.NoError(t, err, c)
		assert.Equal(t, []string{c.namespace, c.name}, []string{namespace, name})
	}
}

func TestInvalidNameIsExplainedInWords(t *testing.T) {
	for _, c := range []struct{ arg, flag, ending string }{
		{"Nightly_Backup", "", `invalid Lease name "Nightly_Backup": must contain only lowercase letters, digits, '-' and '.', ` +
			`with a letter or digit at each end; try "nightly-backup"`},
		{"_Backup.sh ", "", `try "backup.sh"`},
		{"a..b", "", `around each '.'; try "a-b"`},
		{"a\x1b\u009bb", "", `try "a-b"`},
		{"___", "", "at each end"},
		{strings.Repeat("a", 254), "", "at most 253 characters"},
		{"My.Team/job", "", `at each end; try "my-team"`},
		{"job", "Prod", `try "prod"`},
		{"job", strings.Repeat("a", 64), "at most 63 characters"},
		{"", "", "must not be empty"},
		{"/job", "", "must be NAME or NAMESPACE/NAME"},
		{"prod/", "", "must be NAME or NAMESPACE/NAME"},
		{"a/b/c", "", "must be NAME or NAMESPACE/NAME"},
		{"prod/job", "test", `does not match --namespace "test": specify only one of them`},
	} {
		_, _, err := Parse(c.arg, c.flag)
		if assert.Error(t, err, c) {
			assert.True(t, strings.HasSuffix(err.Error(), c.ending), err)
			assert.Regexp(t, `^[ -~]+$`, err.Error())
		}
	}
}
