package auth

import (
	"encoding/csv"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestTokenFileOfKubernetes(t *testing.T) {
	tokens, _, err := ReadTokens([]byte(`first,alice,1,"system:masters,ops"
second,bob,2

third,carol,3,
fourth,"dave, the second",4,system:authenticated,ignored
`))
	require.NoError(t, err)
	assert.Len(t, tokens, 4)
	assert.Equal(t, &User{Name: "alice", UID: "1", Groups: []string{"system:masters", "ops", "system:authenticated"}}, tokens.user("first"))
	assert.Equal(t, &User{Name: "bob", UID: "2", Groups: []string{"system:authenticated"}}, tokens.user("second"))
	assert.Equal(t, &User{Name: "carol", UID: "3", Groups: []string{"system:authenticated"}}, tokens.user("third"))
	assert.Equal(t, &User{Name: "dave, the second", UID: "4", Groups: []string{"system:authenticated"}}, tokens.user("fourth"))
	assert.Nil(t, tokens.user("fifth"))
	assert.Nil(t, tokens.user(""))
}

// TestTokensAreTheSameHoweverTheFileWasSaved reads one token file in the forms in which editors, shells and spreadsheets save it.
func TestTokensAreTheSameHoweverTheFileWasSaved(t *testing.T) {
	const plain = "first,alice,1,\"system:masters,ops\"\nsecond,scheduler,2\nthird,\"carol, \"\"C\"\"\",3,dev\n"
	want, _, err := ReadTokens([]byte(plain))
	require.NoError(t, err)
	require.Len(t, want, 3)
	require.Equal(t, `carol, "C"`, want.user("third").Name)
	var utf16 strings.Builder
	for _, c := range []byte("\r\n" + strings.ReplaceAll(plain, "\n", "\r\n")) {
		utf16.Write([]byte{c, 0})
	}
	for name, text := range map[string]string{
		"Notepad":                "\uFEFF" + strings.ReplaceAll(plain, "\n", "\r\n"),
		"PowerShell":             "\xFF\xFE" + utf16.String(),
		"without a last newline": strings.TrimSpace(plain),
		"old line ends":          strings.ReplaceAll(plain, "\n", "\r"),
		"blanks":                 "\n  first , alice,\t1 , \"system:masters, ops\" \n\n \t\n second, scheduler, 2 \nthird , \"carol, \"\"C\"\" \", 3 , dev\t",
		"comments":               "# the team's\n# token,user,uid\n" + plain + "  #old,bob,2\n\u00A0#older,bob,2",
		"a spreadsheet's header": "Token,User Name,User_ID,Group(s)\n" + plain,
		"concatenated":           "\uFEFFtoken,user,uid\n" + strings.Replace(plain, "second", "\uFEFFtoken,user,uid\nsecond", 1),
		"a head and empty rows":  "token,user,uid,groups\n,,,\n" + plain + ",,,\n",
		"all in quotes":          `"first","alice","1","system:masters,ops"` + "\n" + `"second","scheduler","2",""` + "\n" + `"third","carol, ""C""","3","dev"`,
	} {
		tokens, warnings, err := ReadTokens([]byte(text))
		require.NoError(t, err, name)
		assert.Equal(t, want, tokens, name)
		assert.Empty(t, warnings, name)
	}
}

func TestATokenMayBeginWithAHash(t *testing.T) {
	tokens, _, err := ReadTokens([]byte("#secret,alice,1\n\"#other\",bob,2\n"))
	require.NoError(t, err)
	assert.Nil(t, tokens.user("#secret"))
	assert.Equal(t, "bob", tokens.user("#other").Name)

}

func TestANameMayContainAHashThatIsNoComment(t *testing.T) {
	tokens, _, err := ReadTokens([]byte("a,https://issuer#alice,1,C#\nb, \"build #2\",\n"))
	require.NoError(t, err)
	assert.Equal(t, &User{Name: "https://issuer#alice", UID: "1", Groups: []string{"C#", Authenticated}}, tokens.user("a"))
	assert.Equal(t, "build #2", tokens.user("b").Name)
}

func TestGroupsWithoutQuotesAreWarnedOf(t *testing.T) {
	tokens, warnings, err := ReadTokens([]byte("a,alice,1,\"ops,dev\",other data\nsecret,bob,2,ops,dev\n"))
	require.NoError(t, err)
	assert.Equal(t, []string{"ops", Authenticated}, tokens.user("secret").Groups, "as in kube-apiserver")
	assert.Equal(t, []string{"line 2: columns after the groups are ignored; put a list of groups in double quotes"}, warnings)
}

func TestTokenFileFaultsNameTheLineAndNotTheToken(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"too few columns":       {"good,a,1\nsecret,b\n", "line 2: expected token,user,uid"},
		"empty token":           {"good,a,1\n\n,b,2\n", "line 3: the token is empty"},
		"blank in token":        {"sec ret,b,2\n", "line 1: the token contains whitespace"},
		"empty user":            {"secret,,2\n", "line 1: the user name is empty"},
		"token twice":           {"secret,a,1\ngood,b,2\nsecret,c,3\n", "line 3: the same token as in line 1"},
		"bare quote":            {"good,a,1\nsecret\",b,2\n", `line 2: bare " in non-quoted-field`},
		"open quote":            {"good,a,1\nsecret,b,2,\"x\nsecret2,c,3,y\"", `line 2: extraneous or missing "`},
		"semicolons":            {"secret;b;2;\"ops,dev\"", "separated by commas"},
		"semicolons and groups": {"secret;b;2;ops,dev,test", "separated by commas"},
		"tabs":                  {"secret\tb\t2", "separated by commas"},
		"invisible":             {"secret,b\u200B,2", "line 1: column 2 contains an invisible character"},
		"typographic quotes":    {"“secret”,b,2", "line 1: column 1 begins with a typographic quote"},
		"typographic groups":    {"secret,b,2,“dev,ops”", "line 1: column 4 begins with a typographic quote"},
		"rounded token":         {"1.23E+15,b,2", "line 1: a spreadsheet has rounded the token"},
		"not UTF-8":             {"good,a,1\nsecret,Zo\xEB,2", "line 2: invalid UTF-8"},
		"reordered header":      {"user,token,uid\nalice,secret,1", "line 1: looks like a header row"},
		"translated header":     {"Token,Benutzer,Kennung", "line 1: looks like a header row"},
		"header without groups": {"token,user,uid,comment", "line 1: looks like a header row"},
		"unknown header":        {"secret,user,uid", "line 1: looks like a header row"},
		"placeholder as token":  {"${secret},bob,2", "line 1: the token is a placeholder"},
		"shell variable":        {"$BOOTSTRAP_TOKEN,bob,2", "line 1: the token is a placeholder"},
		"comment before groups": {"secret,bob,2 #,system:masters", "line 1: column 3 contains #"},
		"comment without blank": {"secret,bob,2#,system:masters", "line 1: column 3 contains #"},
		"comment after groups":  {"secret,bob,2,ops # until March", "line 1: column 4 contains #"},
		"comment among groups":  {`secret,bob,2,"ops,#dev,system:masters"`, "line 1: column 4 contains #"},
		"placeholder as user":   {"secret,${USER},2", "line 1: column 2 contains a placeholder"},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := ReadTokens([]byte(c.text))
			require.ErrorContains(t, err, c.want)
			assert.NotContains(t, err.Error(), "secret")
			assert.NotContains(t, err.Error(), "sec ret")
		})
	}
}

// TestWhatACSVWriterWritesIsRead draws fields with commas, quotes and letters beyond ASCII.
func TestWhatACSVWriterWritesIsRead(t *testing.T) {
	name := rapid.StringMatching(`[a-zé:;'",-][a-zé:;'", -]{0,6}[a-zé:;'",-]`)
	rapid.Check(t, func(t *rapid.T) {
		var file strings.Builder
		writer := csv.NewWriter(&file)
		writer.UseCRLF = rapid.Bool().Draw(t, "windows")
		want := map[string]*User{}
		for i := range rapid.IntRange(1, 4).Draw(t, "lines") {
			token, user, group := fmt.Sprintf("%d%s", i, rapid.StringMatching(`["',#a-z]{0,4};?`).Draw(t, "token")), name.Draw(t, "user"), rapid.StringMatching(`[a-z"]{1,4}`).Draw(t, "group")
			require.NoError(t, writer.Write([]string{token, user, "", group + ", x"}))
			want[token] = &User{Name: user, Groups: []string{group, "x", Authenticated}}
		}
		writer.Flush()
		tokens, _, err := ReadTokens([]byte(file.String()))
		require.NoError(t, err, file.String())
		for token, user := range want {
			require.Equal(t, user, tokens.user(token), file.String())
		}
	})
}
