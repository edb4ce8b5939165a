package report

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

func TestEachGuaranteeHasAText(t *testing.T) {
	for _, result := range check.Judge(&history.History{}, check.Options{}).Results {
		for _, guarantee := range result.Judges {
			if guarantee != "validity" { // it is about the run, not about the server
				assert.NotEmpty(t, promise(guarantee).Text, guarantee)
			}
		}
	}
}
