package bound

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"
	"pgregory.net/rapid"
)

// trees draws JSON values of at most this depth.
func trees(depth int) *rapid.Generator[any] {
	text := rapid.StringMatching(`[a-z "\\,:\[\]{}*#é-]{0,8}`)
	return rapid.Custom(func(t *rapid.T) any {
		switch kind := rapid.IntRange(0, 6).Draw(t, "kind"); {
		case kind == 0 && depth > 0:
			return rapid.SliceOfN(trees(depth-1), 0, 30).Draw(t, "list")
		case kind == 1 && depth > 0:
			return rapid.MapOfN(text, trees(depth-1), 0, 3).Draw(t, "map")
		case kind == 2:
			return rapid.Int64().Draw(t, "number")
		case kind == 3:
			return rapid.Float64Range(-1e9, 1e9).Draw(t, "float")
		case kind == 4:
			return rapid.Bool().Draw(t, "bool")
		case kind == 5:
			return nil
		}
		return strings.Repeat(text.Draw(t, "text"), rapid.IntRange(0, 30).Draw(t, "times"))
	})
}

func valuesOf(value any) int {
	count := 1
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			count += valuesOf(element)
		}
	case map[string]any:
		for _, member := range value {
			count += valuesOf(member)
		}
	}
	return count
}

func TestEveryEncodingCountsTheSameValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		value := trees(3).Draw(t, "value")
		var ofJSON, ofCBOR, ofYAML tally
		body, err := json.MarshalIndent(value, "", " ")
		require.NoError(t, err)
		ofJSON.json(body)
		body, err = direct.Marshal(value)
		require.NoError(t, err)
		assert.Empty(t, ofCBOR.cbor(body))
		body, err = yaml.Marshal(value)
		require.NoError(t, err)
		var document yaml.Node
		require.NoError(t, yaml.Unmarshal(body, &document))
		ofYAML.yaml(document.Content[0])

		want := valuesOf(value)
		assert.Equal(t, []int{want, want, want}, []int{ofJSON.values, ofCBOR.values, ofYAML.values})
		count, _ := indicators(body)
		assert.LessOrEqual(t, want, 1+count)
	})
}

func TestIndefiniteTaggedAndBrokenCBORIsCountedToo(t *testing.T) {
	var counted tally
	assert.Empty(t, counted.cbor([]byte("\xd9\xd9\xf7\x9f\x7f\x61a\x61b\xff\xbf\x61k\x01\xff\xff"))) // [_ (_ "a", "b"), {_ "k": 1}]
	assert.Equal(t, 4, counted.values)
	for _, broken := range []string{"", "\x58", "\x59\x01", "\x5b\xff\xff\xff\xff\xff\xff\xff\xff", "\x9b\x00", "\x1c", "\x7f", "\xa1", "\xc0"} {
		assert.NoError(t, CBOR([]byte(broken)), "%x", broken)
	}
}

func TestLimitsAreExact(t *testing.T) {
	list := func(element string, n int) string { return "[" + strings.Repeat(element+",", n-1) + element + "]" }
	for want, body := range map[string]func(over int) string{
		"100 levels":     func(over int) string { return strings.Repeat("[", MaxDepth+over) + strings.Repeat("]", MaxDepth+over) },
		"12000 elements": func(over int) string { return list("1", MaxElements+over) },
		"6000 keys":      func(over int) string { return "{" + strings.Repeat(`"a":1,`, MaxKeys+over-1) + `"a":1}` },
		"100000 values":  func(over int) string { return "[" + list(list("1", 9999), 9) + "," + list("1", 9997+over) + "]" },
	} {
		for _, err := range []error{JSON([]byte(body(0))), YAML([]byte("---\n" + body(0)))} {
			assert.NoError(t, err, want)
		}
		for _, err := range []error{JSON([]byte(body(1))), YAML([]byte("---\n" + body(1)))} {
			assert.ErrorContains(t, err, want)
		}
	}
}
