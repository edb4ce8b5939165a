package bundle

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestProxyArgumentsAreThoseThatSystemdPasses(t *testing.T) {
	for env, want := range map[string][]string{
		``:                            nil,
		`PROXY_FLAGS=-a  b `:          {"-a", "b"},
		"  PROXY_FLAGS = \"-a\"\r\n":  {"-a"},
		`PROXY_FLAGS="-a" # why`:      {"-a#", "why"},
		`PROXY_FLAGS=-a # why`:        {"-a", "#", "why"},
		`PROXY_FLAGS="-a " '-b'`:      {"-a", "-b"},
		`PROXY_FLAGS=-a "b c"d`:       {"-a", "b cd"},
		`PROXY_FLAGS="-a 'b c' \"\""`: {"-a", "b c", ""},
		`PROXY_FLAGS="a\ b $HOME"`:    {"a b", "$HOME"},
		"PROXY_FLAGS=-a \\\n -b":      {"-a", "-b"},
		"PROXY_FLAGS=\"-a\n-b\\\nc\"": {"-a", "-bc"},
		"PROXY_FLAGS=\"-a\nB=c":       {"-a", "B=c"},

		"PROXY_FLAGS=-a\nPROXY_FLAGS=-b":                   {"-b"},
		"PROXY_FLAGS=-a\n#PROXY_FLAGS=-b\n;PROXY_FLAGS=-c": {"-a"},
		"PROXY_FLAGS=-a\nB='\nPROXY_FLAGS=-b\n'":           {"-a"},
		"export PROXY_FLAGS=-a":                            nil,
		"# comment \\\nPROXY_FLAGS=-a":                     nil,
	} {
		assert.Equal(t, want, ProxyArguments([]byte(env)), env)
		if want != nil {
			assert.Equal(t, append(want, "-z"), ProxyArguments(EditProxyFlags([]byte(env), func(flags string) string { return flags + " -z" })), env)
		}
	}
}

func TestOnlyAFileWithStrayLinesAndWithoutProxyFlagsMissesThem(t *testing.T) {
	for _, env := range []string{"export PROXY_FLAGS=-a", "PROXY_FLAG=-a", "proxy_flags=-a", "A=b\n--log-level debug\n", " --log-level=debug", "PROXY_FLAGS -a\r\n"} {
		assert.True(t, MissesProxyFlags([]byte(env)), env)
	}
	for _, env := range []string{"", "\r\n \n", "\ufeff # flags\n;PROXY_FLAGS=-a", "GOMAXPROCS=1\nNO_PROXY=flag\n", "\ufeffPROXY_FLAGS=-a", "PROXY_FLAGS=\nstray"} {
		assert.False(t, MissesProxyFlags([]byte(env)), env)
	}
}
