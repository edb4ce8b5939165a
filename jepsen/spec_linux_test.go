package jepsen

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLocksRunBesideRecordedClientsOnAClusterOfTheHarness(t *testing.T) {
	s := fine()
	s.Workloads = []string{"lock", "watch"}
	assert.Equal(t, []string{"watch"}, s.recorded())
	s.Workloads = []string{"lock"}
	assert.Equal(t, []string{"register"}, s.recorded())
	s.Binary, s.Nemesis, s.Remote = "", nil, &Remote{URLs: []string{"https://127.0.0.1:1"}}
	assert.ErrorContains(t, s.Validate(), "--workload lock cannot be used with --url")
}
