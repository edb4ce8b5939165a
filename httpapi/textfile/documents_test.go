package textfile

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
	"sigs.k8s.io/yaml"
)

// found returns the documents of a file, each as LINE JSON.
func found(t testing.TB, data string) string {
	t.Helper()
	documents, err := Documents([]byte(data))
	require.NoError(t, err, data)
	var all []string
	for _, document := range documents {
		var compact bytes.Buffer
		require.NoError(t, json.Compact(&compact, document.JSON))
		all = append(all, fmt.Sprint(document.Line, " ", compact.String()))
	}
	return strings.Join(all, ", ")
}

func TestEveryDocumentCounts(t *testing.T) {
	for data, want := range map[string]string{
		"":                                   ``,
		" \n\t\n# nothing\n---\n# more\n...": ``,
		"---":                                ``,
		"a: 1":                               `1 {"a":1}`,
		"a: 1\n---\nb: 2":                    `1 {"a":1}, 3 {"b":2}`,
		"--- # first\na: 1\n---  \t\n\nb: 2\n--- # last":        `2 {"a":1}, 5 {"b":2}`,
		"a: 1\n...\n# between\n---\nb: 2\n... # end\nc: 3":      `1 {"a":1}, 5 {"b":2}, 7 {"c":3}`,
		"%YAML 1.2\n---\na: 1\n...\n%YAML 1.1 # old\n---\nb: 2": `3 {"a":1}, 7 {"b":2}`,
		"# head\n%YAML 1.2\n# and\n---\na: 1":                   `5 {"a":1}`,
		"--- {a: 1}\n--- [b]\n--- c\n--- |\n d\n":               `1 {"a":1}, 2 ["b"], 3 "c", 4 "d\n"`,
		"null\n---\n~\n---\n":                                   `1 null, 3 null`,
		`{"a":1}{"b":2}` + "\n" + `{"c":3}`:                     `1 {"a":1}, 1 {"b":2}, 2 {"c":3}`,
		"# jq\n{\n\t\"a\": 1\n}\n# -c\n\n{\"b\":2}\n":           `2 {"a":1}, 7 {"b":2}`,
		`{"a":1}` + "\n---\n" + `{"b":2}` + "\n---\nc: 3":       `1 {"a":1}, 3 {"b":2}, 5 {"c":3}`,
		`{"a":1}` + "\nb:\n  c: 2\nd: 3":                        `1 {"a":1}, 2 {"b":{"c":2},"d":3}`,
		"{a: 1, b: [x, z,],}":                                   `1 {"a":1,"b":["x","z"]}`,
		`{"a": "\ud83d\udd11 \/ <"}`:                            `1 {"a":"\ud83d\udd11 \/ <"}`,
		"a: |\n  ---\n  b\n  ...\nc: '\n  --- x'":               `1 {"a":"---\nb\n...\n","c":" --- x"}`,
		"a: &x {b: 1}\nc: *x":                                   `1 {"a":{"b":1},"c":{"b":1}}`,
		"yes: on\n1: 0x10\n1.5: ~":                              `1 {"1":16,"1.5":null,"true":true}`,
	} {
		assert.Equal(t, want, found(t, data), "%q", data)
		assert.Equal(t, want, found(t, strings.ReplaceAll(data, "\n", "\r\n")), "%q", data)
		assert.Equal(t, want, found(t, string(inUTF16("\uFEFF"+data, binary.LittleEndian))), "%q", data)
	}
}

func TestWhatWouldBeLeftOverIsRefused(t *testing.T) {
	for data, want := range map[string]string{
		"  a: 1\nb: 2":                       "line 2: ",
		"{a: 1}\n{b: 2}":                     "line 2: ",
		"{a: 1}\nb: 2":                       "line 2: ",
		"'a'\n'b'":                           "line 2: ",
		`{"a":1},` + "\n" + `{"b":2}`:        "line 1: ",
		`{"a":1}` + "\n}":                    "line 2: ",
		"a: 1\n---\n{\"b\":2}\n{\"c\":":      "line 4: ",
		"a: 1\n---x\nb: 2":                   "line ",
		"a: 1\nb: 2\na: 3":                   `line 3: key "a" already set in map`,
		"---\na: 1\n---\nb:\n  c: 1\n  c: 2": `line 6: key "c" already set in map`,
		"\n" + `{"a":{"b":1,"b":2}}`:         `line 2: duplicate field "a.b"`,
		"apiVersion: v1\nkind: A\napiVersion: v1\nkind: B": "line 3: key \"apiVersion\" already set in map: put a line --- between two objects; line 4: ",
		"true: 1\n\"true\": 2":                             `duplicate key "true"`,
		"a: 1\n\tb: 2":                                     "line 2: found a tab character",
		"a:\n\t- b":                                        "line 2: the line begins with a tab",
		"a: 1\n%YAML 1.2\n---\nb: 2":                       "line ",
		"%YAML 2.0\n---\na: 1":                             "line 1: unsupported directive",
		"%TAG ! !x\n---\na: 1":                             "line 1: unsupported directive",
		"a: 1\u2028---\u2028b: 2":                          "line ",
		"```yaml\na: 1\n```":                               "line 1: unexpected Markdown code fence",
		"a: 1\nb: @c":                                      "line 2: found character that cannot start any token: put the value in quotes",
		"a: b: c":                                          "line 1: mapping values are not allowed",
		"a:\n- b\nc":                                       "line 3: could not find expected ':'",
		"a:\n  - b\n  c: 1":                                "line 3: did not find expected '-' indicator",
		"x: 1\n\n\nkind: {{ .Values.kind }}":               "line ",
		"a: *b":                                            "line 1: unknown anchor",
		"\n<!DOCTYPE html>\n<html>":                        "line 2: the file contains HTML",
	} {
		_, err := Documents([]byte(data))
		if assert.ErrorContains(t, err, want, "%q", data) {
			t.Logf("%q: %s", data, err)
		}
	}
}

func TestDocumentsForOthersMayRepeatKeys(t *testing.T) {
	isMine := func(text []byte) bool { return bytes.Contains(text, []byte(`"mine"`)) }
	const others = "kind: x\nspec:\n  a: 1\n  a: 2\n---\n" + `{"kind": "x", "spec": {"a": 1, "a": 2}}` + "\n---\nbase: &base {a: 1}\nspec: {<<: *base, a: 2}\n---\n"
	documents, err := DocumentsOf([]byte(others+"kind: mine"), isMine)
	require.NoError(t, err)
	assert.Len(t, documents, 4)
	for text, want := range map[string]string{
		"kind: mine\nspec:\n  a: 1\n  a: 2":             `key "a" already set in map`,
		`{"kind": "mine", "spec": {"a": 1, "a": 2}}`:    `duplicate field "spec.a"`,
		"kind: x\nspec: 1\nkind: mine\nspec: 2":         `key "kind" already set in map`,
		`{"kind": "x", "a": 1, "kind": "mine", "a": 2}`: `duplicate field "kind"`,
		"kind: x\nspec:\n  a: 1\n  a: 2\n b: 1":         "line ",
	} {
		_, err := DocumentsOf([]byte(others+text), isMine)
		assert.ErrorContains(t, err, want, text)
		_, err = Documents([]byte(text))
		assert.ErrorContains(t, err, want, text)
	}
	_, err = Documents([]byte(others))
	assert.ErrorContains(t, err, "line 4: ")
}

// TestDocumentsAreTheSameHoweverTheyAreWritten writes the same values in many ways.
func TestDocumentsAreTheSameHoweverTheyAreWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(value(3), 1, 4).Draw(t, "values")
		var file strings.Builder
		var want []string
		for i, value := range values {
			asJSON, err := json.Marshal(map[string]any{"value": value})
			require.NoError(t, err)
			want = append(want, string(asJSON))
			between := rapid.SampledFrom([]string{"\n---\n", "\n--- # x\n", "\n...\n", "\n---\n# x\n--- \t\n", "\n...\n%YAML 1.2\n---\n", ""}).Draw(t, "between")
			if i > 0 && between != "" {
				file.WriteString(between)
			}
			switch form := rapid.SampledFrom([]string{"yaml", "json", "indented"}).Draw(t, "form"); {
			case form == "indented":
				var indented bytes.Buffer
				require.NoError(t, json.Indent(&indented, asJSON, "", "\t"))
				asJSON = indented.Bytes()
			case form == "yaml" && (i == 0 || between != ""):
				asJSON, err = yaml.JSONToYAML(asJSON)
				require.NoError(t, err)
			}
			if between == "" && i > 0 && !strings.HasSuffix(file.String(), "}") {
				file.WriteString("\n---\n") // YAML does not end where JSON begins
			}
			file.Write(asJSON)
		}
		text := file.String()
		if rapid.Bool().Draw(t, "windows") {
			text = "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n")
		}
		documents, err := Documents([]byte(text))
		require.NoError(t, err, text)
		require.Len(t, documents, len(want), text)
		for i, document := range documents {
			require.JSONEq(t, want[i], string(document.JSON), text)
		}
	})
}

// value draws values that both JSON and YAML can express.
func value(depth int) *rapid.Generator[any] {
	text := rapid.OneOf(rapid.StringMatching(`[a-z:#{}"' -]{0,8}`), rapid.SampledFrom([]string{"---", "\n---\n", "yes", "1", "~", "Zoë 🔑", "a\tb", "#", "..."}))
	scalar := rapid.OneOf(text.AsAny(), rapid.IntRange(-1e9, 1e9).AsAny(), rapid.Bool().AsAny(), rapid.Just(any(nil)))
	if depth == 0 {
		return scalar
	}
	return rapid.OneOf(scalar, rapid.SliceOfN(value(depth-1), 0, 3).AsAny(), rapid.MapOfN(text, value(depth-1), 0, 3).AsAny())
}

func TestAliasesExpandWithinBounds(t *testing.T) {
	long := "a: &a " + strings.Repeat("x", 1<<20) + "\nb:\n" + strings.Repeat("- *a\n", 900)
	_, err := Documents([]byte(long))
	assert.ErrorContains(t, err, "too large after expanding")
	laughs := "a: &a [x, x, x, x, x, x, x, x, x]\n"
	for c := 'b'; c < 'm'; c++ {
		laughs += fmt.Sprintf("%c: &%c [%s]\n", c, c, strings.Repeat(fmt.Sprintf("*%c, ", c-1), 9))
	}
	_, err = Documents([]byte(laughs))
	assert.ErrorContains(t, err, "excessive aliasing")
}

func TestSizeAndNestingAreBounded(t *testing.T) {
	_, err := new(documents).fromYAML(make([]byte, maxYAML+1))
	assert.ErrorContains(t, err, "YAML document is larger than 16 MiB")
	for _, deep := range []string{"[", `{"a":`, "- ", "{a: "} {
		_, err := Documents([]byte(strings.Repeat(deep, 100000)))
		assert.Error(t, err, deep)
	}
}

// FuzzDocuments compares with sigs.k8s.io/yaml: both must give the same value for a single document.
func FuzzDocuments(f *testing.F) {
	for _, seed := range []string{"a: 1\n---\nb: 2", `{"a":1}{"b":2}`, "%YAML 1.2\n--- # x\n- a\n...\n", "a: &x [1.5, .nan]\n<<: {b: *x}", "\uFEFFa: 1\r\n", "a: |\n  b\n c", "? a\n: !!binary eA=="} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		documents, err := Documents(data)
		if err != nil {
			require.Regexp(t, `^line \d+: `, err.Error())
			return
		}
		for _, document := range documents {
			require.True(t, json.Valid(document.JSON))
			require.Positive(t, document.Line)
		}
		if len(documents) != 1 || bytes.Contains(data, []byte("%")) {
			return
		}
		text, err := Text(data)
		require.NoError(t, err)
		theirs, err := yaml.YAMLToJSONStrict(text)
		if err != nil || string(theirs) == "null" {
			return // JSON that YAML 1.1 does not accept, or comments before it
		}
		require.JSONEq(t, string(theirs), string(documents[0].JSON))
	})
}
