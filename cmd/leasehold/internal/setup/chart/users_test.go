package chart

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestUsersAreRevokedOnceWhenTheyLoseAccess(t *testing.T) {
	text, err := os.ReadFile("testdata/users.json")
	require.NoError(t, err)
	var record userRecord
	require.NoError(t, json.Unmarshal(text, &record))

	current := map[string][]string{"admin": {"system:masters", "more"}, "app": {"a"}, "new": nil}
	leftOver := []string{"gone", "plain", "unrecorded"}
	next, withdrawn := record.update(current, leftOver)
	assert.Equal(t, []string{"app", "plain", "unrecorded"}, withdrawn)

	next, withdrawn = next.update(current, leftOver)
	assert.Empty(t, withdrawn)

	delete(current, "new")
	_, withdrawn = next.update(current, nil)
	assert.Equal(t, []string{"new"}, withdrawn, "a user without groups")
}
