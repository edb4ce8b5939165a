package check

import (
	"bufio"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// alarms matches lines that the log of a node must not contain.
var alarms = regexp.MustCompile(`^panic: |\bpanic serving\b|request panicked|\[ERROR\].*\bpanic\w*: |WARNING: DATA RACE|^fatal error: |\bSIGSEGV\b|\[FATAL\]|"@level":"fatal"|all goroutines are asleep|concurrent map (?:writes|read)`)

// Logs judges the log of a node: it must not report a panic, a data race or a fatal error.
func Logs(node string, in io.Reader) ([]Finding, error) {
	var findings []Finding
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 64<<10), 16<<20)
	for number := 1; lines.Scan(); number++ {
		line := lines.Text()
		if !alarms.MatchString(line) {
			continue
		}
		if len(findings) < kept {
			findings = append(findings, Finding{Guarantee: "log", Verdict: Broken, Sentence: fmt.Sprintf("%s logged a panic, data race or fatal error on line %d of its log: %.300s", node, number, strings.TrimSpace(line))})
		}
	}
	if err := lines.Err(); err != nil {
		return findings, fmt.Errorf("failed to read the log of %s: %w", node, err)
	}
	return findings, nil
}
