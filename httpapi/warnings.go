package httpapi

import (
	"strings"
	"unicode/utf8"

	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// Limits on the text in a response's Warning headers. A request body can cause any number of warnings of any length.
const (
	maxTotalWarningRunes = 4096 // above this total, each warning is truncated, and those that still do not fit are dropped
	maxWarningRunes      = 256  // the length of a truncated warning
)

// warningCode is the HTTP warn-code "Miscellaneous Persistent Warning", which Kubernetes uses for all warnings.
const warningCode = 299

// warningHeaders returns the values of the Warning headers. As in kube-apiserver, duplicates and texts that are invalid in a header are
// dropped, and texts are truncated only if their total length is too large.
func warningHeaders(warnings []string) []string {
	recorder := warningRecorder{seen: make(map[string]bool)}
	for _, warning := range warnings {
		for _, line := range warningLines(warning) {
			recorder.add(line)
		}
	}
	return recorder.headers
}

// warningLines splits a multi-line warning from the YAML decoder into one warning per line. It returns any other warning whole.
func warningLines(warning string) []string {
	for _, prefix := range []string{"yaml: unmarshal errors:\n", "error converting YAML to JSON: yaml: unmarshal errors:\n"} {
		if rest, ok := strings.CutPrefix(warning, prefix); ok {
			lines := strings.Split(rest, "\n")
			for i, line := range lines {
				lines[i] = strings.TrimSpace(line)
			}
			return lines
		}
	}
	return []string{warning}
}

// warningRecorder accumulates Warning header values within the limits above.
type warningRecorder struct {
	headers    []string
	texts      []string // the original texts, kept so that headers can be rebuilt when truncation starts
	seen       map[string]bool
	runes      int  // total length of the texts in headers
	truncating bool // maxTotalWarningRunes was exceeded, so all texts are truncated
}

func (r *warningRecorder) add(text string) {
	if text == "" || r.seen[text] || r.truncating && r.runes >= maxTotalWarningRunes {
		return
	}
	r.seen[text] = true
	r.texts = append(r.texts, text)
	if !r.truncating && r.runes+utf8.RuneCountInString(text) > maxTotalWarningRunes {
		r.truncating, r.runes, r.headers = true, 0, nil
		for _, earlier := range r.texts {
			r.write(earlier)
		}
		return
	}
	r.write(text)
}

func (r *warningRecorder) write(text string) {
	if r.truncating {
		text = firstRunes(text, maxWarningRunes)
	}
	header, err := utilnet.NewWarningHeader(warningCode, "-", text)
	if err != nil {
		return // drop a text that has control characters or is not UTF-8
	}
	r.headers = append(r.headers, header)
	r.runes += utf8.RuneCountInString(text)
}

func firstRunes(text string, count int) string {
	for at := range text {
		if count == 0 {
			return text[:at]
		}
		count--
	}
	return text
}
