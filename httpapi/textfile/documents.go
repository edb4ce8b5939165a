package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	kjson "sigs.k8s.io/json"
)

// Document is one document of a file.
type Document struct {
	Line int    // where its content begins, counted from 1
	JSON []byte // its content; "null" only if the file has that
}

// Documents returns every document of a YAML or JSON file, in order. They may be separated as YAML separates them, or be objects
// of JSON one after the other. Documents of blanks and comments alone are left out, so that an empty file has none. A key that is
// given twice is an error; each error begins with its line. YAML means what it means to sigs.k8s.io/yaml.
func Documents(data []byte) ([]Document, error) { return DocumentsOf(data, nil) }

// DocumentsOf is Documents for files that also hold documents which the caller does not use: isMine tells which it uses. The others may
// repeat a key, as kubectl allows, but not apiVersion, kind or metadata. Where one of these is repeated, the line --- between two
// documents is missing.
func DocumentsOf(data []byte, isMine func(json []byte) bool) ([]Document, error) {
	text, err := Text(data)
	if err != nil {
		return nil, err
	}
	r := newDocuments(text, isMine)
	start, startLine := 0, 1 // of the part between two markers
	begun := false           // the part has content or a marker, and no directive can follow
	for at, line := 0, 1; at < len(text); line++ {
		end := len(text)
		if newline := bytes.IndexByte(text[at:], '\n'); newline >= 0 {
			end = at + newline + 1
		}
		this := text[at:end]
		switch {
		case isMarker(this, "---"), isMarker(this, "..."):
			if err := r.add(startLine, text[start:at]); err != nil {
				return nil, err
			}
			start, startLine, begun = at, line, this[0] == '-'
			if !begun {
				start += len("...")
			}
		case !begun && this[0] == '%':
			if !versionDirective.Match(this) {
				return nil, fmt.Errorf("line %d: unsupported directive %q: only %%YAML 1.1 and 1.2 are supported", line, bytes.TrimSpace(this))
			}
			start, startLine = end, line+1
		case contentOf(this) < len(this):
			begun = true
		}
		at = end
	}
	if err := r.add(startLine, text[start:]); err != nil {
		return nil, err
	}
	return r.found, nil
}

var versionDirective = regexp.MustCompile(`^%YAML[ \t]+1\.\d+[ \t]*(#.*)?\n?$`)

// isMarker tells whether a line is, or begins with, a marker of YAML: in the first column, and before a blank or nothing. No
// string of YAML or JSON can hold such a line.
func isMarker(line []byte, marker string) bool {
	rest, found := bytes.CutPrefix(line, []byte(marker))
	return found && (len(rest) == 0 || rest[0] == ' ' || rest[0] == '\t' || rest[0] == '\n')
}

// contentOf returns the index of the first byte that is neither blank nor in a comment, or the length of the text.
func contentOf(text []byte) int {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case ' ', '\t', '\n':
		case '#':
			newline := bytes.IndexByte(text[i:], '\n')
			if newline < 0 {
				return len(text)
			}
			i += newline
		default:
			return i
		}
	}
	return len(text)
}

type documents struct {
	found  []Document
	budget int // bytes that YAML may still expand to
	isMine func(json []byte) bool
}

// identifying matches the errors of both libraries about a repeated apiVersion, kind or metadata.
var identifying = regexp.MustCompile(`(key|duplicate field) "(apiVersion|kind|metadata)"`)

// mayRepeat reports whether all faults are duplicate keys that are allowed in a document which the caller does not use.
func (r *documents) mayRepeat(faults []string) bool {
	return r.isMine != nil && !slices.ContainsFunc(faults, func(fault string) bool {
		return identifying.MatchString(fault) || !strings.HasSuffix(fault, "already set in map") && !strings.HasPrefix(fault, "duplicate field")
	})
}

// add reads the text from one marker to the next: objects of JSON, one document of YAML, or objects followed by a document.
func (r *documents) add(line int, text []byte) error {
	marker := 0
	if isMarker(text, "---") {
		marker = len("---")
	}
	for rest := text[marker:]; ; {
		at := contentOf(rest)
		if at == len(rest) {
			return nil
		}
		begin := line + bytes.Count(rest[:at], []byte("\n"))
		size := 0
		if rest[at] == '{' || rest[at] == '[' {
			size = lengthOfJSON(rest[at:])
		}
		if isMarkup(rest[at:]) {
			return fmt.Errorf("line %d: the file contains HTML or XML: download the raw file, not the web page that shows it", begin)
		}
		if size == 0 {
			return r.addYAML(line, begin, text)
		}
		value := rest[at : at+size]
		if err := r.checkKeys(value); err != nil {
			return fmt.Errorf("line %d: %w", begin, err)
		}
		r.found = append(r.found, Document{begin, value})
		line = begin + bytes.Count(value, []byte("\n"))
		rest = rest[at+size:]
		text = rest
	}
}

func isMarkup(text []byte) bool {
	begin := strings.ToLower(string(text[:min(len(text), 9)]))
	return begin == "<!doctype" || strings.HasPrefix(begin, "<html") || strings.HasPrefix(begin, "<?xml")
}

// lengthOfJSON returns how long the first value of a text is, 0 if it is no JSON. It may be YAML then.
func lengthOfJSON(text []byte) int {
	decoder := json.NewDecoder(bytes.NewReader(text))
	var value json.RawMessage
	if decoder.Decode(&value) != nil {
		return 0
	}
	return int(decoder.InputOffset())
}

func (r *documents) checkKeys(value []byte) error {
	var ignored any
	strict, err := kjson.UnmarshalStrict(value, &ignored, kjson.DisallowDuplicateFields)
	if err != nil {
		return err
	}
	faults := make([]string, len(strict))
	for i, fault := range strict {
		faults[i] = fault.Error()
	}
	if len(faults) == 0 || r.mayRepeat(faults) && !r.isMine(value) {
		return nil
	}
	return errors.New(strings.Join(faults[:min(len(faults), maxFaults)], "; "))
}

func (r *documents) addYAML(line, begin int, text []byte) error {
	value, err := r.fromYAML(text)
	if err != nil {
		return atLine(line, text, err)
	}
	if value != nil {
		r.found = append(r.found, Document{begin, value})
	}
	return nil
}

func newDocuments(text []byte, isMine func(json []byte) bool) *documents {
	return &documents{budget: 10*len(text) + 1<<20, isMine: isMine}
}
