// Command skipcheck runs go test, and fails if a test skips that is not listed with a reason. .ci/run puts it in the place of go test.
//
//	skipcheck LIST [ARGUMENTS OF GO TEST]
//
// Each line of LIST has a package below the repository's root, a test, and the reason. A * in the test stands for any text without a slash.
// The skips of package skip need no line.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

const module = "github.com/leasehold/leasehold/"

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: skipcheck LIST [ARGUMENTS OF GO TEST]")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "skipcheck:", err)
		os.Exit(1)
	}
}

func run(list string, arguments []string, out io.Writer) error {
	allowed, err := readList(list)
	if err != nil {
		return err
	}
	command := exec.Command("go", append([]string{"test", "-json"}, arguments...)...)
	command.Stderr = os.Stderr
	events, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	skipped := printResults(events, out, slices.Contains(arguments, "-v"))
	problems := []error{command.Wait()}
	for _, s := range skipped {
		if !strings.Contains(s.output, skip.Reason) && !slices.ContainsFunc(allowed, s.matches) {
			problems = append(problems, fmt.Errorf("%s %s skipped, and %s does not list it:\n%s", s.pkg, s.name, list, s.output))
		}
	}
	return errors.Join(problems...)
}

// test names a test, or with an empty name a package.
type test struct{ pkg, name string }

func (t test) matches(pattern test) bool {
	matched, _ := path.Match(pattern.name, t.name)
	return matched && t.pkg == pattern.pkg
}

func readList(file string) ([]test, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var patterns []test
	for i, line := range strings.Split(string(text), "\n") {
		switch words := strings.Fields(line); {
		case len(words) == 0 || strings.HasPrefix(words[0], "#"):
		case len(words) < 3:
			return nil, fmt.Errorf("%s, line %d: a package, a test and a reason are needed", file, i+1)
		default:
			patterns = append(patterns, test{words[0], words[1]})
		}
	}
	return patterns, nil
}

type skippedTest struct {
	test
	output string
}

// printResults reads the events of go test -json to their end, and returns the tests that skipped. Like go test, it prints the output of
// tests that pass only if verbose is set.
func printResults(events io.Reader, out io.Writer, verbose bool) (skipped []skippedTest) {
	type running struct {
		test
		output strings.Builder
	}
	var open []*running // in the order of their first events
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		var event struct{ Action, Package, Test, Output string }
		if json.Unmarshal(line, &event) != nil {
			event.Output = string(line)
		}
		if event.Package == "" { // from the compiler or the go command
			fmt.Fprint(out, event.Output)
			if err != nil {
				return skipped
			}
			continue
		}
		t := test{strings.TrimPrefix(event.Package, module), event.Test}
		i := slices.IndexFunc(open, func(r *running) bool { return r.test == t })
		if i < 0 {
			i, open = len(open), append(open, &running{test: t})
		}
		current := open[i]
		if !strings.HasPrefix(event.Output, "=== ") {
			current.output.WriteString(event.Output)
		}
		if event.Action != "pass" && event.Action != "fail" && event.Action != "skip" {
			continue
		}
		open = slices.Delete(open, i, i+1)
		output := current.output.String()
		switch {
		case t.name != "" && event.Action == "skip":
			skipped = append(skipped, skippedTest{t, output})
		case t.name == "" && event.Action == "fail":
			for _, r := range open { // a panic or a timeout leaves tests without a result
				if r.pkg == t.pkg {
					fmt.Fprint(out, r.output.String())
				}
			}
		}
		switch {
		case verbose || event.Action == "fail":
			fmt.Fprint(out, output)
		case t.name == "":
			fmt.Fprint(out, output[strings.LastIndex(strings.TrimSuffix(output, "\n"), "\n")+1:])
		}
	}
}
