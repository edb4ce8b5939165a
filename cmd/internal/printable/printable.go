// Package printable escapes text from a server or a file before it is printed, so that it cannot move a terminal's cursor, change its
// colours or pose as another line of a table.
package printable

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
)

// Line replaces control characters and invisible ones, such as those that reverse the direction of text, by Go's escapes.
func Line(text string) string { return escape(text, "") }

// Lines is Line, but leaves line ends and tabs.
func Lines(text string) string { return escape(text, "\n\t") }

func escape(text, except string) string {
	var safe strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) || strings.ContainsRune(except, r) {
			safe.WriteRune(r)
		} else {
			safe.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return safe.String()
}

// Fields returns a copy of value with Line applied to every string in it, through exported fields, slices and maps.
func Fields[T any](value T) T {
	escapeValue(reflect.ValueOf(&value).Elem())
	return value
}

func escapeValue(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.Type() != reflect.TypeFor[Raw]() {
			v.SetString(Line(v.String()))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				escapeValue(v.Field(i))
			}
		}
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.Zero(v.Type()), v))
		for i := range v.Len() {
			escapeValue(v.Index(i))
		}
	case reflect.Map:
		next := reflect.MakeMap(v.Type())
		for key, element := range v.Seq2() {
			next.SetMapIndex(escapedCopy(key), escapedCopy(element))
		}
		v.Set(next)
	}
}

func escapedCopy(v reflect.Value) reflect.Value {
	next := reflect.New(v.Type()).Elem()
	next.Set(v)
	escapeValue(next)
	return next
}

// WriteJSON writes value as indented JSON; see JSON.
func WriteJSON(out io.Writer, value any) error {
	data, err := json.MarshalIndent(value, "", "  ")
	if err == nil {
		_, err = io.WriteString(out, JSON(data)+"\n")
	}
	return err
}

// JSON escapes the control characters that JSON allows in strings, such as U+009B, which terminals obey. The value stays the same.
func JSON(data []byte) string {
	var safe strings.Builder
	safe.Grow(len(data))
	for _, r := range string(data) {
		if r == '\n' || unicode.IsPrint(r) {
			safe.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&safe, `\u%04x`, unit)
		}
	}
	return safe.String()
}
