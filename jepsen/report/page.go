package report

import (
	_ "embed" // for the page
	"errors"
	"html/template"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

//go:embed page.html
var pageText string

// page holds the data of index.html.
type page struct {
	Results
	Checks  []checkRow
	Wait    string // the longest gap of any kind of operation
	Steps   []step
	Around  bool // the steps only happened at about the time of the finding
	Swim    template.HTML
	InForce []history.Window
	Keys    []keyHistory
	Raw     []*quoted
	RawCut  int
	Others  []check.Finding
	More    int
	Files   []string
	Logs    []string
	Never   int64
}

type checkRow struct {
	Promise
	Status string
}

const mostOthers = 50

// writePage writes index.html.
func writePage(out io.Writer, dir string, h *history.History, results Results) error {
	p := page{Results: results, Never: history.Never}
	for _, c := range promises {
		p.Checks = append(p.Checks, checkRow{c, results.status(c.Code)})
	}
	longest := int64(noticed)
	for _, g := range results.Gaps {
		if g.Node == "" && g.Long > longest {
			longest, p.Wait = g.Long, describeGap(g, h.Windows, len(results.Run.Nodes))
		}
	}
	if results.First != nil {
		if err := p.explain(dir, h, results.First); err != nil {
			return err
		}
		rest := results.Findings()[1:]
		p.Others = rest[:min(len(rest), mostOthers)]
		p.More = len(rest) - len(p.Others)
		for _, r := range results.Results {
			p.More += r.More
		}
	}
	p.Files, p.Logs = artefacts(dir, "*"), artefacts(dir, "nodes/*/*")
	return template.Must(template.New("page").Funcs(templateFuncs).Parse(pageText)).Execute(out, &p)
}

// explain collects everything that helps to understand a finding.
func (p *page) explain(dir string, h *history.History, f *check.Finding) (err error) {
	if p.Steps = steps(h, f); len(p.Steps) == 0 {
		p.Steps, p.Around = numbered(nearby(h, f, f.Time-int64(time.Second), f.Time+int64(time.Second), nil, mostAround)), true
	}
	concerned, nodes := make(map[int64]bool), slices.Clone(p.Run.Nodes)
	for _, s := range p.Steps {
		concerned[s.Line] = true
		if s.Node != "" && !slices.Contains(nodes, s.Node) {
			nodes = append(nodes, s.Node)
		}
	}
	var context []step
	if len(p.Steps) > 0 && len(f.Keys) > 0 {
		from, to := timeRange(p.Steps, h.End)
		context = nearby(h, f, from, to, concerned, mostContext)
	}
	p.Swim = template.HTML(swimlanes(h, p.Steps, context, f.Faults, nodes)) // put escapes what it draws
	p.InForce = slices.DeleteFunc(slices.Clone(h.Windows), func(w history.Window) bool { return !slices.Contains(f.Faults, w.Name) })
	for _, key := range f.Keys[:min(len(f.Keys), mostKeys)] {
		p.Keys = append(p.Keys, historyOf(h, key, concerned))
	}
	for _, line := range f.Lines[:min(len(f.Lines), mostRaw)] {
		concerned[line] = true
	}
	p.RawCut = max(len(f.Lines)-mostRaw, 0)
	if p.Raw, err = quote(os.DirFS(dir), "history.jsonl", concerned); errors.Is(err, fs.ErrNotExist) {
		return nil // the page works without quotes
	}
	return err
}

// artefacts returns the files of a run's folder that match a pattern, except the page and its pictures.
func artefacts(dir, pattern string) []string {
	names, _ := fs.Glob(os.DirFS(dir), pattern) // only a bad pattern is an error
	return slices.DeleteFunc(names, func(name string) bool {
		info, err := os.Lstat(filepath.Join(dir, name))
		return err != nil || !info.Mode().IsRegular() || private(info.Name()) || name == "index.html" || filepath.Ext(name) == ".svg"
	})
}

var templateFuncs = template.FuncMap{
	"at": at, "span": span, "grouped": english.Number, "plural": english.Count, "join": strings.Join, "promise": promise, "clip": clip,
	"upper":       strings.ToUpper,
	"family":      familyOf,
	"details":     func(w history.Window) string { return strings.TrimSpace(strings.TrimPrefix(describeFault(&w), w.Name)) },
	"duration":    func(seconds float64) string { return span(int64(seconds * 1e9)) },
	"verdictWord": func(v check.Verdict) string { return strings.ToUpper(string(v)) },
}
