package locks

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
)

// file returns a lock's file from lines that are separated by commas.
func file(lines string) *fstest.MapFile {
	return &fstest.MapFile{Data: []byte(strings.ReplaceAll(lines, ", ", "\n") + "\n")}
}

// enough returns files with one hand-over after each kind of fault, and one clean one.
func enough() fstest.MapFS {
	files := fstest.MapFS{"clean.txt": file("a work 9, a seen 1, a work 9, a done, b work 10, a exit 2 7")}
	for _, f := range faults {
		files[f.name+".txt"] = file("a work 1, a fault 1 " + f.name + ", a work 1, a exit 2 124, b work 2")
	}
	return files
}

func judged(t *testing.T, files fstest.MapFS, least int) Judgement {
	j, err := Judge(files, least)
	require.NoError(t, err)
	return j
}

func TestBadFilesAreRejected(t *testing.T) {
	for _, c := range []struct{ lines, guarantee, sentence string }{
		{"a work 1, a fault 5 stop-both, b work 2, a work 1, a work 1", "K1", "the command of client a (stop-both) was still running after the command of client b had started (line 3)"},
		{"a work 1, b work 2, a done", "K1", "a was still running after the command of client b had started (line 2); see lock-1.txt line 3"},
		{"a work 1, a done, a exit 1 7, b work 2, c work 3, a work 1", "K1", "after the command of client c"},
		{"a work 5, b work 5", "K2", "b got token 5, but the previous holder a had 5"},
		{"a work 10, b work 9", "K2", "b got token 9"},
		{"a work", "K2", `got "", which is not a number`},
		{"a work 1, a done, a exit 1 0", "K3", "exited with 0"},
		{"a work 1, a exit 1 7", "K3", "exited with 7"},
		{"a exit 1 125", "K3", "exited with 125"},
		{"a work 1, a fault 1 silent, a exit 2 143", "K3", "a (silent) exited with 143"},
		{"a work 1, a hung 1, a exit 2 137", "D5", "did not exit"},
		{"a work 1, - stuck 1", "D5", "no command acquired the lock"},
	} {
		files := enough()
		files["lock-1.txt"] = file(c.lines)
		r := judged(t, files, 0).Result
		assert.Equal(t, check.Broken, r.Verdict, c.lines)
		if assert.Len(t, r.Findings, 1, c.lines) {
			assert.Equal(t, c.guarantee, r.Findings[0].Guarantee, c.lines)
			assert.Contains(t, r.Findings[0].Sentence, c.sentence)
		}
	}
}

func TestHandOversAreCountedByCause(t *testing.T) {
	for lines, want := range map[string]map[string]int{
		"a work 1, a done, a exit 1 7, b work 2, b exit 2 124, c work 3":                             {clean: 1, lost: 1},
		"a work 1, a done, a exit 1 124, b work 2":                                                   {lost: 1},
		"a work 1, a fault 1 silent, a healed 2, a done, a exit 3 7, b work 2":                       {clean: 1},
		"a work 1, a fault 1 orphan, a work 1, a exit 2 7, b work 2":                                 {orphan: 1},
		"a work 1, a done, b fault 1 kill-both-early, a exit 1 7, b exit 1 137, c work 3":            {"kill-both-early": 1},
		"a work 1, a done, a exit 1 7, b work 2, b fault 1 kill-guard-early, b exit 2 124, c work 3": {clean: 1, "kill-guard-early": 1},
		"a work 1, a fault 1 finish, b fault 1 finish, a done, a exit 2 143, b work 2, b exit 3 143": {},
	} {
		files := enough()
		before := judged(t, files, 0).HandOvers
		for cause, n := range want {
			before[cause] += n
		}
		files["lock-1.txt"] = file(lines)
		j := judged(t, files, 0)
		assert.Equal(t, check.Pass, j.Result.Verdict, lines)
		assert.Equal(t, before, j.HandOvers, lines)
	}
}

func TestARunInWhichTooLittleHappenedIsNoPass(t *testing.T) {
	assert.Equal(t, check.Pass, judged(t, enough(), len(faults)+1).Result.Verdict)
	assert.Equal(t, check.Invalid, judged(t, enough(), len(faults)+2).Result.Verdict)
	assert.Equal(t, check.Invalid, judged(t, fstest.MapFS{}, 0).Result.Verdict)
	for name := range enough() {
		files := enough()
		delete(files, name)
		assert.Equal(t, check.Invalid, judged(t, files, 0).Result.Verdict, "without %s", name)
	}
}

func TestAnOverlapIsListedAmongManyOtherFindings(t *testing.T) {
	var lines string
	for i := range 2 * mostFindings {
		lines += fmt.Sprintf("c%d exit 1 125, ", i)
	}
	r := judged(t, fstest.MapFS{"lock-1.txt": file(lines + "a work 1, b work 2, a work 1")}, 0).Result
	assert.Equal(t, "K1", r.Findings[mostFindings].Guarantee)
	assert.Equal(t, mostFindings, r.More)
}

func TestADamagedFileIsRefusedWithItsLine(t *testing.T) {
	for _, line := range []string{"", "a", "a sleeps 1", "a exit"} {
		_, err := Judge(fstest.MapFS{"lock-1.txt": file("a work 1, " + line)}, 0)
		assert.ErrorContains(t, err, "lock-1.txt line 2")
	}
}
