package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSizesAddUpByNamespaceAndSurviveASnapshot(t *testing.T) {
	state, want := &State{revision: FirstRevision}, map[string]int64{}
	for i := range 900 {
		o := &Object{Key: Key{[]string{"events", "leases"}[i%2], []string{"a", "a-b", "b"}[i%3], fmt.Sprint(i)}, Data: make([]byte, 10*(i%3%2))}
		state = state.With(o)
		want[o.Key.Namespace] += o.Size()
	}
	var dump bytes.Buffer
	require.NoError(t, Dump(&dump, state, FirstRevision, 1, 1))
	restored, err := Load(&dump)
	require.NoError(t, err)
	for _, s := range []*State{state, restored} {
		assert.Equal(t, want["a"]+want["a-b"]+want["b"], s.Bytes())
		namespace, size := s.LargestNamespace()
		assert.Equal(t, "a-b", namespace)
		assert.Equal(t, want["a-b"], size)
		for _, namespace := range []string{"a", "a-b", "b", "absent"} {
			assert.Equal(t, want[namespace], s.BytesIn("events", namespace)+s.BytesIn("leases", namespace), namespace)
		}
		assert.Equal(t, s.Bytes(), s.BytesIn("events", "")+s.BytesIn("leases", ""))
	}
	assert.Zero(t, new(State).Bytes())
	assert.Zero(t, new(State).BytesIn("leases", "a"))
}

func TestATakenMarkIsForgotten(t *testing.T) {
	m := opened(t)
	m.Apply(entry(2, 1, MarkCommand()))
	assert.NotNil(t, m.TakeMark())
	assert.Nil(t, m.Mark())
}
