package report

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// at formats a time of the history, in nanoseconds since it began.
func at(t int64) string {
	if t == history.Never {
		return "never"
	}
	return strconv.FormatFloat(float64(t)/1e9, 'f', 3, 64) + " s"
}

// span formats a duration in nanoseconds for people.
func span(d int64) string {
	switch s := float64(d) / 1e9; {
	case d < 1_000_000:
		return strconv.FormatFloat(s*1e3, 'f', 2, 64) + " ms"
	case d < 10_000_000:
		return strconv.FormatFloat(s*1e3, 'f', 1, 64) + " ms"
	case d < 1_000_000_000:
		return strconv.FormatFloat(s*1e3, 'f', 0, 64) + " ms"
	case d < 100_000_000_000:
		return strconv.FormatFloat(s, 'f', 2, 64) + " s"
	default:
		return time.Duration(d).Round(time.Second).String()
	}
}

// phrase is a description that is built from optional parts.
type phrase []string

func (p *phrase) addIf(condition bool, part ...any) {
	if condition {
		*p = append(*p, fmt.Sprint(part...))
	}
}

func (p phrase) String() string { return strings.Join(p, ", ") }

// verb returns the page's word for a kind of operation.
func verb(f string) string { return strings.Replace(f, history.Get, "read", 1) }

// describeRequest describes a request.
func describeRequest(f string, r *history.Request) string {
	p := phrase{verb(f) + " " + cmp.Or(strings.TrimPrefix(r.Key, "/"), "all namespaces")}
	p.addIf(r.Generate, "with a generated name")
	p.addIf(f == history.Put, "without a resourceVersion")
	switch {
	case history.Writes(f):
		p.addIf(r.Revision != "", "if still at revision ", r.Revision)
	case r.Revision == "0":
		p = append(p, "at any revision")
	case f == history.Watch:
		p.addIf(r.Revision != "", "changes after revision ", r.Revision)
	default:
		p.addIf(r.Revision != "", cmp.Or(r.Match, "not older than revision"), " ", r.Revision)
	}
	p.addIf(r.Page > 0, "page ", r.Page+1)
	p.addIf(r.Group != "", "group ", r.Group)
	p.addIf(r.Append != "", "append ", r.Append)
	p.addIf(r.Holder != "", "holder ", r.Holder)
	return p.String()
}

// describeAnswer describes an answer.
func describeAnswer(outcome history.Type, a *history.Answer) string {
	if a == nil {
		return "no response, unknown outcome"
	}
	var p phrase
	p.addIf(outcome == history.Info, "unknown outcome")
	p.addIf(outcome == history.Fail, "rejected")
	p.addIf(a.Code != 0, a.Code)
	p.addIf(a.Reason != "", a.Reason)
	if a.Version != nil {
		p = append(p, describeVersion(a.Version))
	}
	p.addIf(a.Revision != 0, "the list at revision ", a.Revision, " with ", english.Count(len(a.Items), "object"))
	p.addIf(a.Error != "", a.Error)
	p.addIf(a.Malformed != "", "malformed: ", a.Malformed)
	return p.String()
}

// describeVersion describes a version of an object.
func describeVersion(v *history.Version) string {
	p := phrase{fmt.Sprint("revision ", v.Revision)}
	p.addIf(v.ID != "", "written by ", v.ID)
	return append(p, content(v)...).String()
}

// content describes the fields of a version that workloads write.
func content(v *history.Version) (p phrase) {
	p.addIf(v.Holder != "", "holder ", v.Holder, " (leaseTransitions ", v.Transitions, ")")
	p.addIf(v.Group != "", "group ", v.Group)
	p.addIf(len(v.Elements) > 0, "elements ", lastWords(v.Elements, 12))
	return p
}

// operationLabel describes an operation for the label of its bar in a picture.
func operationLabel(f string, outcome history.Type, a *history.Answer) string {
	verb := verb(f)
	switch {
	case a == nil, outcome == history.Info:
		return verb + " ?"
	case outcome == history.Fail && a.Code != 0:
		return fmt.Sprintf("%s rejected (%d)", verb, a.Code)
	case outcome == history.Fail:
		return verb + " failed"
	case a.Version != nil && history.Writes(f):
		return fmt.Sprintf("%s → %d", verb, a.Version.Revision)
	case a.Version != nil:
		return fmt.Sprintf("%s: %d", verb, a.Version.Revision)
	case a.Revision != 0:
		return fmt.Sprintf("%s: %d", verb, a.Revision)
	default:
		return verb
	}
}

// describeEvent describes an event of a watch.
func describeEvent(c *history.Change) string {
	switch {
	case c.Version != nil:
		return c.Type + " " + c.Version.Key + ", " + describeVersion(c.Version)
	case c.Code != 0:
		return fmt.Sprintf("%s %d %s", c.Type, c.Code, c.Reason)
	default:
		return fmt.Sprintf("%s at revision %d", c.Type, c.Revision)
	}
}

// lastWords joins words, and omits all but the last n.
func lastWords(words []string, n int) string {
	if len(words) <= n {
		return strings.Join(words, " ")
	}
	return "… " + strings.Join(words[len(words)-n:], " ")
}

// clip shortens a text to at most most bytes.
func clip(s string, most int) string {
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + fmt.Sprintf(" … (%s more bytes)", english.Number(len(s)-most))
}

func describeStream(s *history.Stream) string {
	if s.Outcome != history.OK {
		return "not opened: " + describeAnswer(s.Outcome, s.Answer)
	}
	text := "open, " + english.Count(len(s.Changes), "event")
	if s.Ended != history.Never {
		text += ", closed at " + at(s.Ended) + " (reason: " + s.Reason + ")"
	}
	return text
}

func describeSample(s *history.Sample) string {
	if s.Error != "" {
		return "no response: " + s.Error
	}
	text := fmt.Sprintf("%s in term %d, revision %d", cmp.Or(s.Role, "role unknown"), s.Term, s.Revision)
	if s.Hash != "" {
		text += fmt.Sprintf(", state hash %s at log index %d", clip(s.Hash, 16), s.HashIndex)
	}
	return text
}

// eventLabel describes an event of a watch for its label in a picture.
func eventLabel(c *history.Change) string {
	if c.Version != nil {
		return fmt.Sprint(c.Type, " ", c.Version.Revision)
	}
	return fmt.Sprint(c.Type, " ", cmp.Or(c.Revision, uint64(c.Code)))
}
