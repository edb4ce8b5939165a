package auth

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMistakesInTokenFilesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"user,token,uid\nalice,secret,1":      "line 1: the columns must be in the order token, user name, user uid, groups",
		"a,alice,1\n${ADMIN_TOKEN},bob,2":     "line 2: the token is a placeholder that was not filled in",
		"{{ .Values.token }},bob,2":           "line 1: the token is a placeholder that was not filled in",
		"secret,${USER},2":                    "line 1: column 2: ${USER} is a placeholder that was not filled in",
		"secret,bob,2,\"ops,{{ .group }}\"":   "line 1: column 4: {{ .group }} is a placeholder that was not filled in",
		"1.23457E+11,carl,3":                  "line 1: a spreadsheet rounded the token: format the column as text, and retype the token",
		"\u201Csecret\u201D,alice,1":          `line 1: column 1: typographic quote: use a plain double quote (")`,
		"secret,alice,1,\u201Cops,dev\u201D":  `line 1: column 4: typographic quote: use a plain double quote (")`,
		"Token,User ID,User Name\nsecret,1,a": "line 1: the columns must be in the order token, user name, user uid, groups",
	} {
		_, _, err := ReadTokens([]byte(text))
		assert.EqualError(t, err, want, text)
	}
	tokens, warnings, err := ReadTokens([]byte("Token,Name,ID,Group(s)\na{{b$(c,alice,1,Domain Admins\n12E+x,O'Neill,2\n"))
	require.NoError(t, err)
	assert.Empty(t, warnings)
	assert.Len(t, tokens, 2)
	assert.NotNil(t, tokens.user("a{{b$(c"), "a token may hold any characters")
}

func TestDoubtsAboutTokenFilesAreWarnedOf(t *testing.T) {
	_, warnings, err := ReadTokens([]byte("'secret',alice,1\nother,bob,2,ops;dev\n"))
	require.NoError(t, err)
	assert.Equal(t, []string{
		"line 1: column 1: single quotes are treated as part of the field: use double quotes",
		`line 2: "ops;dev" is treated as one group: separate groups with commas, and put the list in double quotes`,
	}, warnings)
}
