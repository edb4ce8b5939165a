package peerport

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestIntroductionsAreCompatibleWithEarlierVersions(t *testing.T) {
	for strict, earlier := range map[bool]string{false: "leasehold-directories/A/B", true: "leasehold-directories/-/B"} {
		sent := Introduction{Cluster: "C", Incarnation: "A", Process: "P", Expects: "B", Strict: strict}
		assert.Equal(t, sent, introductionIn(sent.marks()))
		assert.Contains(t, sent.marks(), earlier)
	}
	assert.Equal(t, Introduction{Expects: "B", Strict: true}, introductionIn([]string{protocolRaft, "leasehold-directories/-/B"}))
	assert.Equal(t, Introduction{Incarnation: "A", Expects: "B"}, introductionIn([]string{protocolRaft, "leasehold-directories/A/B"}))
	assert.Zero(t, introductionIn([]string{protocolRaft}))
}
