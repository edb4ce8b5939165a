package serve

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/jwt"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// TestFilesInTheManualAreAccepted has a node's own code read each example of a file in docs/operations. Commands are run by TestFirstHour.
func TestFilesInTheManualAreAccepted(t *testing.T) {
	pages, err := filepath.Glob(filepath.Join("..", "..", "..", "..", "docs", "operations", "*.md"))
	require.NoError(t, err)
	for _, page := range []string{"configuration.md", "manual-setup.md"} {
		pages = append(pages, filepath.Join("..", "..", "..", "..", "docs", "reference", page))
	}
	seen := make(map[string]bool)
	for _, page := range pages {
		for _, example := range manual.Read(t, page).FindBlocks("yaml", "csv") {
			kind, err := acceptExample(t, example.Info, example.Text)
			assert.NoError(t, err, "%s: %s:\n%s", page, kind, example.Text)
			seen[kind] = true
		}
	}
	assert.Subset(t, seen, map[string]bool{"rights": true, "tokens": true, "issuers": true, "Prometheus": true, "volume": true})
}

// acceptExample returns what a file is for, and what is wrong with it. Warnings are wrong in an example too.
func acceptExample(t *testing.T, language, text string) (kind string, err error) {
	var warnings []string
	switch {
	case language == "csv":
		kind = "tokens"
		_, warnings, err = auth.ReadTokens([]byte(text))
	case strings.Contains(text, "kind: AuthenticationConfiguration"):
		kind = "issuers"
		_, err = jwt.Parse([]byte(text), nil)
	case strings.Contains(text, "rbac.authorization.k8s.io"):
		kind = "rights"
		manifests := &rbac.Manifests{}
		if err = manifests.Add("example", []byte(text)); err != nil {
			return kind, err
		}
		var policy *rbac.Policy
		if policy, err = rbac.New(manifests); err == nil {
			warnings = policy.Warnings()
		}
	case strings.Contains(text, "job_name:"), strings.Contains(text, "- alert:"):
		return "Prometheus", nil // another program's
	case strings.HasPrefix(text, "# values.yaml\n"):
		return "Helm", nil // make chart-test renders these
	case strings.HasPrefix(text, "projected:"):
		return "volume", yaml.UnmarshalStrict([]byte(text), &corev1.VolumeSource{})
	case strings.HasPrefix(text, "initContainers:"):
		return "pod", yaml.UnmarshalStrict([]byte(text), &corev1.PodSpec{})
	default:
		kind = "flags"
		var config Config
		if config, err = parse(t, nil, nil, text); err == nil && config.DataDir != "" { // otherwise only some lines of a file
			err = config.Validate()
		}
	}
	if err == nil && len(warnings) > 0 {
		err = errors.New(strings.Join(warnings, "; "))
	}
	return kind, err
}
