package conformance

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
)

var (
	digits    = regexp.MustCompile(`\d+`)
	anyMoment = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z| [+-]\d{4} \w+)`)
	// Only a number that the message calls a resourceVersion is one: a revision can equal any constant, such as the 3339 of RFC3339.
	quotedVersion = regexp.MustCompile(`(resourceVersion\W+|ResourceVersion in [a-z ]+\()(\d+)`)
)

// sentence records the hash of a message for people, and the text itself beside it.
func (n *neutraliser) sentence(place, text string) {
	text = anyMoment.ReplaceAllString(n.text(text), "<time>")
	if n.anyNumbers {
		text = digits.ReplaceAllString(text, "N")
	}
	text = quotedVersion.ReplaceAllStringFunc(text, func(found string) string {
		parts := quotedVersion.FindStringSubmatch(found)
		return parts[1] + cmp.Or(n.versions[parts[2]], parts[2])
	})
	n.soft["message "+place] = hash(text)
	n.sentences["message "+place] = text
}

// hash returns the form of a message in recordings.
func hash(sentence string) string {
	sum := sha256.Sum256([]byte(sentence))
	return hex.EncodeToString(sum[:6])
}
