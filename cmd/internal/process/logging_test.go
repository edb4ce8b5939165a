package process

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// If its standard error is not read, a leader must still take writes: Raft logs on the goroutine that takes them.
func TestNobodyWaitsForWhoReadsTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, out := io.Pipe()
		logger := NewLogger(out, "info", "json")
		start := time.Now()
		for i := range maxLogWaiting + 10 {
			logger.Info("line", "number", i)
		}
		assert.Equal(t, logPatience, time.Since(start), "the first one waits, and no other")

		lines := bufio.NewScanner(reader)
		for range maxLogWaiting + 1 { // one was on its way
			require.True(t, lines.Scan())
			require.Contains(t, lines.Text(), `"@message":"line"`)
		}
		require.True(t, lines.Scan())
		assert.Contains(t, lines.Text(), `"lines":9`)

		go logger.Info("as before")
		require.True(t, lines.Scan())
		assert.Contains(t, lines.Text(), "as before")
	})
}

const hostile = "ü\x1b[2J\r\x00\x7f\u009b\u202e\U000e0001\nforged"

func TestLogEscapesControlCharactersInEveryPartOfAnEntry(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		for _, text := range []string{hostile, "\x9b\xff", "\u009b"} {
			synctest.Test(t, func(t *testing.T) {
				var out strings.Builder
				logger := NewLogger(&out, "info", format).Named(text)
				logger.Info(text, text, text, "error", errors.New(text), "errors", []error{errors.New(text)}, "quoted", hclog.Quote(text))
				logger.StandardLogger(&hclog.StandardLoggerOptions{}).Print(text)

				assert.True(t, utf8.ValidString(out.String()), "%q", &out)
				assert.False(t, strings.ContainsAny(out.String(), "\x1b\r\x00\x7f\u009b\u202e\U000e0001"), "%q", &out)
				assert.Equal(t, 2, strings.Count(out.String(), "\n")-strings.Count(out.String(), "\n  "), "two entries: %q", &out)
			})
		}
	}
}

func TestEscapingKeepsJSONValuesAndTheLayoutOfText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		NewLogger(&out, "info", "json").Info(hostile, "user", hostile)
		var entry map[string]string
		require.NoError(t, json.Unmarshal([]byte(out.String()), &entry))
		assert.Equal(t, []string{hostile, hostile}, []string{entry["@message"], entry["user"]})

		out.Reset()
		NewLogger(&out, "info", "text").Info("ü\u009b\nstack", "error", "a\nb")
		assert.Contains(t, out.String(), " ü\\u009b\n  | stack:\n  error=\n  | a\n  | b\n")
	})
}
