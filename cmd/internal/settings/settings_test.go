package settings

import (
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// settings has one flag of each type.
type settings struct {
	Text, Other string
	Number      int64
	Wait        time.Duration
	On          bool
	List        []string
	Pairs       map[string]string
}

// fill reads a file and an environment over the defaults below.
func fill(t *testing.T, environment map[string]string, file string, args ...string) (settings, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "serve.yaml")
	require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
	var s settings
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.String("config", path, "")
	flags.StringVar(&s.Text, "text", "default", "")
	flags.StringVar(&s.Other, "other-text", "default", "")
	flags.Int64Var(&s.Number, "number", 7, "")
	flags.DurationVar(&s.Wait, "wait", time.Minute, "")
	flags.BoolVar(&s.On, "on", false, "")
	List(flags, &s.List, "list", "")
	Pairs(flags, &s.Pairs, "pairs", "")
	require.NoError(t, flags.Parse(args))
	err := Fill(flags, func(name string) (string, bool) { value, ok := environment[name]; return value, ok })
	return s, err
}

func TestEmptyValuesAreUnset(t *testing.T) {
	defaults := settings{Text: "default", Other: "default", Number: 7, Wait: time.Minute}
	for name, file := range map[string]string{
		"no value": "text:\nnumber:\nwait:\non:\nlist:\npairs:\n", "null": "text: null\nnumber: ~\nwait: Null\nlist: null\n", "empty text": "text: ''\nnumber: \"\"\nwait: ' '\non: ''\n",
		"empty list and map": "list: []\npairs: {}\n", "list of nothing": "list:\n-\n- ''\n", "nothing": "", "comments": "# text: a\n---\n# b\n---\n", "a null": "---\nnull\n",
	} {
		got, err := fill(t, nil, file)
		require.NoError(t, err, name)
		assert.Equal(t, defaults, got, name)
	}
	environment := map[string]string{"LEASEHOLD_TEXT": "", "LEASEHOLD_NUMBER": "", "LEASEHOLD_WAIT": "", "LEASEHOLD_ON": "", "LEASEHOLD_LIST": " ", "LEASEHOLD_PAIRS": "", "LEASEHOLD_CONFIG": ""}
	got, err := fill(t, environment, "text: of the file\n")
	require.NoError(t, err)
	assert.Equal(t, "of the file", got.Text, "an empty variable hides no key")
	got.Text = defaults.Text
	assert.Equal(t, defaults, got)
}

func TestValuesMeanWhatTheyMeanAfterAFlag(t *testing.T) {
	for file, want := range map[string]settings{
		"text: 007\nother-text: 1.10\n":                    {Text: "007", Other: "1.10"},
		"text: yes\nother-text: 2026-01-02\n":              {Text: "yes", Other: "2026-01-02"},
		"text: |\n  a\nother-text: 12345678901234567890\n": {Text: "a", Other: "12345678901234567890"},
		"number: 9223372036854775807":                      {Number: math.MaxInt64},
		"number: 9007199254740993":                         {Number: 1<<53 + 1},
		"number: 1_000":                                    {Number: 1000},
		"number: '1000'":                                   {Number: 1000},
		"number: 1e9":                                      {Number: 1e9},
		"number: 0x10":                                     {Number: 16},
		"number: -3":                                       {Number: -3},
		"wait: 5m":                                         {Wait: 5 * time.Minute},
		"wait: \"90s\"":                                    {Wait: 90 * time.Second},
		"on: yes":                                          {On: true},
		"on: 'On'":                                         {On: true},
		"on: TRUE":                                         {On: true},
		"on: 1":                                            {On: true},
		"list: a:1":                                        {List: []string{"a:1"}},
		"list: a:1, b:2,":                                  {List: []string{"a:1", "b:2"}},
		"list:\n- a:1\n-\n- 'b,c'\n":                       {List: []string{"a:1", "b,c"}},
		"list: >-\n  a:1,\n  b:2\n":                        {List: []string{"a:1", "b:2"}},
		"pairs: {n1: h:1, n2: 5}":                          {Pairs: map[string]string{"n1": "h:1", "n2": "5"}},
		"pairs: [n1=h:1, ' n2 = h:2 ']":                    {Pairs: map[string]string{"n1": "h:1", "n2": "h:2"}},
		"pairs: >\n  n1=h:1,\n  n2=h:2\n":                  {Pairs: map[string]string{"n1": "h:1", "n2": "h:2"}},
		"pairs: |\n  n1=h:1\n  n2=h:2,\n":                  {Pairs: map[string]string{"n1": "h:1", "n2": "h:2"}},
		"pairs: {'https://i/?a': '/d/a,b'}":                {Pairs: map[string]string{"https://i/?a": "/d/a,b"}},
		"pairs: {a: 'b,c', d: e}":                          {Pairs: map[string]string{"a": "b,c", "d": "e"}},
		"{\"text\": \"a\", \"pairs\": {\"n1\": \"h:1\"}, \"number\": 5}":          {Text: "a", Pairs: map[string]string{"n1": "h:1"}, Number: 5},
		"\ufefftext: a\r\nnumber: 5\r\n":                                          {Text: "a", Number: 5},
		"\xff\xfet\x00e\x00x\x00t\x00:\x00 \x00a\x00":                             {Text: "a"},
		"# first\n---\ntext: a # here\n...\n---\n# a second document of comments": {Text: "a"},
	} {
		got, err := fill(t, nil, file)
		require.NoError(t, err, file)
		defaults := settings{Text: "default", Other: "default", Number: 7, Wait: time.Minute}
		if want.Text == "" {
			want.Text = defaults.Text
		}
		if want.Other == "" {
			want.Other = defaults.Other
		}
		if want.Number == 0 {
			want.Number = defaults.Number
		}
		if want.Wait == 0 {
			want.Wait = defaults.Wait
		}
		assert.Equal(t, want, got, file)
	}
}

func TestWhatCannotBeMeantIsRefusedWithItsLine(t *testing.T) {
	for file, says := range map[string]string{
		"text: a\n\nnumber: many\n":          `:3): "many" is not an integer`,
		"number: 1.5":                        `:1): "1.5" is not an integer`,
		"number: 030":                        `:1): "030" would be read as an octal number`,
		"number: 256Mi":                      `:1): "256Mi" is not an integer`,
		"number: 99999999999999999999":       `:1): 99999999999999999999 is out of range`,
		"number: 1e99999999999":              `:1): `,
		"wait: 300":                          `:1): "300" is not a duration such as 5m or 90s`,
		"on: maybe":                          `:1): "maybe" is not true or false`,
		"text: [a, b]":                       `:1): must be a single value`,
		"number: {a: 1}":                     `:1): must be a single value`,
		"list: {a: 1}":                       `:1): must be a list, not a map`,
		"list: [[a], b]":                     `:1): line 1: must be a single value`,
		"pairs: {n1: h:1, n2: }":             `:1): "n2" has no value`,
		"pairs: [n1=h:1, n2]":                `:1): "n2" is not NAME=VALUE`,
		"pairs: 'n1=h:1, =h:2'":              `:1): "=h:2" has no name`,
		"pairs: n1=h:1,n1=h:2":               `:1): "n1" is specified more than once`,
		"text: a\ntext: b\n":                 `:2): duplicate key, first set on line 1`,
		"txet: a\n":                          `:1: unknown key "txet"`,
		"otherText: a\n":                     `:1): unknown key "otherText": did you mean other-text?`,
		"LEASEHOLD_TEXT: a\n":                `:1): unknown key "LEASEHOLD_TEXT": did you mean text?`,
		"text: a\n---\ntext: b\n":            `:3: found a second YAML document`,
		"---\n# nothing\n---\n- text\n":      `:4: expected KEY: VALUE`,
		"text a\n":                           `:1: expected KEY: VALUE`,
		"text: a\n  number: 1\n":             `line 2`,
		"config: other.yaml\n":               `:1: unknown key "config"`,
		"pairs: &p {a: b}\nlist: [*p]\n":     `:2): line 1: must be a single value`,
		"pairs: {<<: {a: b}}\ntext: [*no]\n": "unknown anchor",
	} {
		_, err := fill(t, nil, file)
		require.ErrorContains(t, err, says, file)
		assert.ErrorContains(t, err, "serve.yaml", file)
	}
}

func TestALeadingZeroThatChangesNothingIsAccepted(t *testing.T) {
	got, err := fill(t, nil, "number: 05")
	require.NoError(t, err)
	assert.EqualValues(t, 5, got.Number)
}

func TestAllFaultsAreToldAtOnce(t *testing.T) {
	_, err := fill(t, map[string]string{"LEASEHOLD_NUMBER": "x", "LEASEHOLD_ON": "perhaps"}, "wait: soon\ntxet: a\n")
	for _, says := range []string{`--number (LEASEHOLD_NUMBER): "x" is not an integer`, `--on (LEASEHOLD_ON): "perhaps"`, `:1): "soon"`, `:2: unknown key "txet"`} {
		assert.ErrorContains(t, err, says)
	}
}

func TestBlanksInListsAndPairsAreNoPartOfThem(t *testing.T) {
	want := settings{Text: "n1", Other: "default", Number: 7, Wait: time.Minute, List: []string{"a:1", "b:2"}, Pairs: map[string]string{"n0": "a:1", "n1": "b:2"}}
	got, err := fill(t, nil, "", "--text", "n1", "--list", "a:1 , b:2", "--pairs", "n0 = a:1, n1=b:2 ,")
	require.NoError(t, err)
	assert.Equal(t, want, got)
	got, err = fill(t, nil, "", "--text", "n1", "--list", "a:1", "--list", "b:2,", "--pairs", "n0=a:1,", "--pairs", " n1=b:2\n")
	require.NoError(t, err)
	assert.Equal(t, want, got)
	got, err = fill(t, map[string]string{"LEASEHOLD_TEXT": "n1\n", "LEASEHOLD_LIST": "a:1\nb:2\n", "LEASEHOLD_PAIRS": "n0=a:1,\n n1=b:2"}, "")
	require.NoError(t, err)
	assert.Equal(t, want, got)
}

func TestAFlagThatRefusesAValueKeepsTheOneBefore(t *testing.T) {
	value := map[string]string{"a": "1"}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	Pairs(flags, &value, "pairs", "")
	require.ErrorContains(t, flags.Set("pairs", "b=2,a=3"), `"a" is specified more than once`)
	assert.Equal(t, map[string]string{"a": "1"}, value)
	require.NoError(t, flags.Set("pairs", "b=2"))
	assert.Equal(t, "a=1,b=2", flags.Lookup("pairs").Value.String())
}

func TestPlaceholdersThatWereNotFilledInAreRefused(t *testing.T) {
	for _, value := range []string{"${DATA_DIR}", "/var/$(POD_NAME)", "{{ .Values.dir }}", "<no value>", "<nil>", "~/data", "~"} {
		_, err := fill(t, nil, "", "--text", value)
		assert.ErrorContains(t, err, "--text: ", value)
		_, err = fill(t, map[string]string{"LEASEHOLD_PAIRS": "n1=" + value}, "")
		assert.Equal(t, value[0] != '~', err != nil, value)
	}
	_, err := fill(t, nil, "\ntext: '{{ id }}'\n")
	assert.ErrorContains(t, err, ":2): ")
	for _, value := range []string{"/srv/$data", "/srv/a~b", "cost$", "{a}"} {
		_, err := fill(t, nil, "", "--text", value)
		assert.NoError(t, err, value)
	}
}

func TestQuotesAroundAVariableAreNoPartOfIt(t *testing.T) {
	got, err := fill(t, map[string]string{"LEASEHOLD_TEXT": `"/data"`, "LEASEHOLD_OTHER_TEXT": `'a"b'`, "LEASEHOLD_WAIT": `"5m"`, "LEASEHOLD_NUMBER": `""`, "LEASEHOLD_PAIRS": `"n1=h:1,n2=h:2"`}, "")
	require.NoError(t, err)
	assert.Equal(t, settings{Text: "/data", Other: `a"b`, Number: 7, Wait: 5 * time.Minute, Pairs: map[string]string{"n1": "h:1", "n2": "h:2"}}, got)
}
