package chart

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestUsersAreWithdrawnOnlyIfTheyLoseAccess(t *testing.T) {
	text, err := os.ReadFile("testdata/users.json")
	require.NoError(t, err)
	had, err := usersIn(metav1.ObjectMeta{Annotations: map[string]string{usersAnnotation: string(text)}})
	require.NoError(t, err)

	assert.Empty(t, withdrawn(had, had))
	assert.Equal(t, []string{"app", "plain"}, withdrawn(had, groupsByUser{"admin": {"system:masters", "more"}, "app": {"a"}, "new": nil}))
}
