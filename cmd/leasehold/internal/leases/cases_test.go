package leases

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/leasecases"
)

func TestLeasesAgreesWithTheMetricsAndTheWebUI(t *testing.T) {
	for _, c := range leasecases.All(t) {
		t.Run(c.Name, func(t *testing.T) {
			b := &board{filter: filter{name: "x"}}
			for i, version := range c.Versions {
				data, err := json.Marshal(version.Lease)
				require.NoError(t, err)
				var o object
				require.NoError(t, json.Unmarshal(data, &o))
				next := update{kind: written, at: version.At, leases: []*lease{o.lease()}}
				if i == 0 {
					next.kind = listed
				}
				b.updated = version.At // as after a probe
				b.apply(next)
			}
			b.asOf = c.Now
			r := b.rows()[0]
			word, _, _ := strings.Cut(verdict(b, b.rows()), ":")
			assert.Equal(t, c.State, r.state)
			assert.Equal(t, c.Result, r.result())
			assert.Equal(t, c.Leases, []string{word, r.renewal(c.Now)})
		})
	}
}
