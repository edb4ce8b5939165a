package leases

import (
	"fmt"
	"time"
	"unicode"

	"golang.org/x/text/width"
)

// columns returns the width of escaped text on a terminal.
func columns(text string) (n int) {
	for _, r := range text {
		switch kind := width.LookupRune(r).Kind(); {
		case r > unicode.MaxASCII && unicode.In(r, unicode.Mn, unicode.Me):
		case kind == width.EastAsianWide || kind == width.EastAsianFullwidth:
			n += 2
		default:
			n++
		}
	}
	return n
}

// shorten cuts text to n columns, at least one. It keeps the end, in which the names of pods differ.
func shorten(text string, n int) string {
	if columns(text) <= n {
		return text
	}
	runes := []rune(text)
	tail := "…" + string(runes[len(runes)-min(6, max(0, n)/3):])
	room, head := n-columns(tail), 0
	for ; room >= columns(string(runes[head])); head++ {
		room -= columns(string(runes[head]))
	}
	return string(runes[:head]) + tail
}

// span writes a duration with one unit.
func span(d time.Duration) string {
	switch d = max(0, d).Round(time.Second); {
	case d < 100*time.Second:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < 100*time.Minute:
		return fmt.Sprintf("%dm", d.Round(time.Minute)/time.Minute)
	case d < 2*day:
		return fmt.Sprintf("%dh", d.Round(time.Hour)/time.Hour)
	}
	return fmt.Sprintf("%dd", d.Round(day)/day)
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
