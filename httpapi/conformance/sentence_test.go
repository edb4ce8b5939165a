package conformance

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
)

// comparedMessage returns the form in which a message is compared in a case that has seen an object at the given revision.
func comparedMessage(revision int, message string) string {
	n := newNeutraliser(Case{}, "run-id")
	n.version(strconv.Itoa(revision))
	return n.answer(Step{}, &response{body: map[string]any{"kind": "Status", "message": message}}).sentences["message message"]
}

// Cases run concurrently, so an object can have any revision.
func TestAConstantInAMessageIsKeptWhenARevisionEqualsIt(t *testing.T) {
	for revision, message := range map[int]string{
		3339: "It is represented in RFC3339 form and is in UTC.",
		1123: "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters",
		253:  "must be no more than 253 characters",
		410:  "If the specified resourceVersion is no longer valid, the server will respond with a 410 ResourceExpired error",
		111:  `no kind "Lease" is registered for version "coordination.k8s.io/v9" in scheme "pkg/runtime/scheme.go:111"`,
	} {
		assert.Equal(t, message, comparedMessage(revision, message))
	}
}

func TestAMessageThatQuotesARevisionIsTheSameAtAnyRevision(t *testing.T) {
	for _, around := range [][2]string{
		{`Invalid value: "{\"metadata\":{\"resourceVersion\":\"`, `\"}}"`},
		{"the ResourceVersion in the precondition (", ") does not match"},
		{"does not match the ResourceVersion in record (", ")."},
	} {
		for _, revision := range []int{7, 3339} {
			assert.Equal(t, around[0]+"<version 1>"+around[1], comparedMessage(revision, around[0]+strconv.Itoa(revision)+around[1]))
		}
		other := around[0] + "3340" + around[1]
		assert.Equal(t, other, comparedMessage(3339, other), "a revision that no object had is a difference")
	}
}
