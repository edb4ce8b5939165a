package conformance

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// Environment variables that Require reads.
const (
	// onlyVariable holds a regular expression. Only cases with a matching ID run.
	onlyVariable = "LEASEHOLD_CONFORMANCE_ONLY"
	// answersVariable, if not empty, makes Require print the server's answers, in the format of exceptions.yaml.
	answersVariable = "LEASEHOLD_CONFORMANCE_ANSWERS"
)

// Require runs a check and fails the test if there is a difference. It prints the totals in any case.
func Require(t *testing.T, check Check) {
	t.Helper()
	check.Chosen = chosenBy(t, check.Chosen)
	report, err := check.Run(t.Context())
	require.NoError(t, err)
	if os.Getenv(answersVariable) != "" {
		text, err := yaml.Marshal(report.Answers)
		require.NoError(t, err)
		_, _ = t.Output().Write(text)
	}
	require.NoError(t, report.Write(t.Output()))
	if !report.OK() {
		t.Fail()
	}
}

// chosenBy adds the conditions of the environment to a selection.
func chosenBy(t *testing.T, before func(Case) bool) func(Case) bool {
	only, err := regexp.Compile(os.Getenv(onlyVariable))
	require.NoError(t, err, onlyVariable)
	return func(one Case) bool {
		if before != nil && !before(one) {
			return false
		}
		return only.MatchString(one.ID())
	}
}
