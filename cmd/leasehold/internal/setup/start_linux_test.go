package setup

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// The runbook tests run these commands with real nodes.
func TestManualHasThePrintedCommandsThatStartAndStopANode(t *testing.T) {
	documented := manual.Read(t, "../../../../docs/reference/manual-setup.md").Section("Install without the package").Code("text", "")
	t.Chdir(t.TempDir())
	steps := run(t, "init --no-package 127.0.0.1")
	printed := regexp.MustCompile(`.* serve --config .*\n|pkill .*\n`).FindAllString(steps, -1)
	assert.Equal(t, strings.Fields(strings.Join(printed, "")), strings.Fields(documented))
}
