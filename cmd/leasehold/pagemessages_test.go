package main

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// foreignMessages are the quotations that do not come from this version's source.
var foreignMessages = []string{
	// The kernel, Kubernetes and Go's standard library.
	"Out of memory: Killed process", "OOMKilled", "bind: address already in use", "permission denied", "read-only file system",
	"no space left on device", "input/output error", "connection refused", "connection reset by peer", "i/o timeout", "TLS handshake timeout",
	"tls: bad certificate", "tls: no application protocol", "tls: protocol version not supported",
	"x509: certificate signed by unknown authority", "x509: certificate is valid for", "x509: cannot validate certificate for",
	"x509: certificate has expired or is not yet valid",
	// kubectl, client-go, controller-runtime, etcd's client and Raft.
	"did you specify the right host or port?", "the server doesn't have a resource type", "You must be logged in to the server (Unauthorized)",
	"the server has asked for the client to provide credentials", "the server rejected our request for an unknown reason",
	"leader election lost", "mvcc: database space exceeded", "Election timeout reached, restarting election",
}

func TestPagesOnTroubleshootingQuoteMessagesThatExist(t *testing.T) {
	skip.UnderRace(t)
	quoted := quotedMessages(manual.Read(t, repository, "docs/operations/troubleshooting.md"))
	texts := productStrings(t)
	require.NotEmpty(t, quoted)
	// A message is assembled from several strings: around a variable part, a wrapped error, and the state of a backend.
	joints := regexp.MustCompile(`\.\.\.|: |^backend is `)
	for _, message := range quoted {
		if slices.Contains(foreignMessages, message) {
			continue
		}
		for _, part := range joints.Split(message, -1) {
			assert.True(t, strings.Contains(texts, strings.TrimSpace(part)), "no string in the source has %q, of the message %q", part, message)
		}
	}
	for _, message := range foreignMessages {
		assert.True(t, slices.Contains(quoted, message), "the page does not quote %q", message)
	}
}

// quotedMessages returns the lines of each text block that directly follows a heading, and each code span of several words that is not
// a command line.
func quotedMessages(page manual.Section) (messages []string) {
	for _, block := range page.Blocks("text") {
		if regexp.MustCompile(`\n#+ .*\n\n$`).MatchString(block.Before) {
			messages = append(messages, strings.Split(strings.TrimSuffix(block.Text, "\n"), "\n")...)
		}
	}
	command := regexp.MustCompile(`^(leasehold|kubectl|sudo|crictl|df|findmnt|iostat|kill|nc|tail|-u|--log-level) `)
	for _, span := range regexp.MustCompile("`([^`\n]+)`").FindAllStringSubmatch(page.Text, -1) {
		if strings.Contains(span[1], " ") && !command.MatchString(span[1]) {
			messages = append(messages, span[1])
		}
	}
	return messages
}

// productStrings returns the string literals of the product's packages, one on each line. Literals that are added share a line.
func productStrings(t *testing.T) string {
	t.Helper()
	var texts strings.Builder
	collect := func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == "test" || entry.Name() == "testdata"):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := os.ReadFile(path)
		var tokens scanner.Scanner
		tokens.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
		for previous := token.ILLEGAL; previous != token.EOF; {
			_, kind, literal := tokens.Scan()
			if kind == token.STRING {
				text, err := strconv.Unquote(literal)
				require.NoError(t, err, path)
				if previous != token.ADD {
					texts.WriteByte('\n')
				}
				texts.WriteString(text)
			}
			previous = kind
		}
		return err
	}
	for _, dir := range []string{"cluster", "cmd/internal", "cmd/leasehold", "fsm", "httpapi"} {
		require.NoError(t, filepath.WalkDir(filepath.Join(repository, dir), collect))
	}
	return texts.String()
}
