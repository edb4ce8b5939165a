package auth

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// readRecord returns the fields of one line of a token file, and warnings. An empty line, a comment and the header of a table have
// no fields. Only the first record can be a header.
func readRecord(line string, first bool) (fields, warnings []string, err error) {
	record := strings.TrimSpace(line)
	fields, err = splitRecord(record)
	switch {
	case strings.HasPrefix(record, "#"):
		if err == nil && checkRecord(fields) == nil {
			warnings = []string{"treated as a comment because it starts with #; if the # is part of the token, put the token in quotes"}
		}
		return nil, warnings, nil
	case err != nil:
		return nil, nil, err
	case strings.Join(fields, "") == "":
		return nil, nil, nil
	}
	if first {
		if header, err := isHeader(fields); header || err != nil {
			return nil, nil, err
		}
	}
	if err := checkRecord(fields); err != nil {
		return nil, nil, err
	}
	return fields, doubts(fields), nil
}

// splitRecord returns the fields of a line, without the blanks around them. A field in quotes may hold commas, and "" for a quote.
// It must end on its line: encoding/csv would take the lines after an open quote for a part of it.
func splitRecord(record string) ([]string, error) {
	var fields []string
	for {
		record = strings.TrimSpace(record)
		if !strings.HasPrefix(record, `"`) {
			field, rest, more := strings.Cut(record, ",")
			if strings.Contains(field, `"`) {
				return nil, fmt.Errorf("column %d: quote inside an unquoted field%s", len(fields)+1, separatorHint(field))
			}
			fields = append(fields, strings.TrimSpace(field))
			if !more {
				return fields, nil
			}
			record = rest
			continue
		}
		var field strings.Builder
		for record = record[1:]; ; {
			part, rest, closed := strings.Cut(record, `"`)
			if !closed {
				return nil, fmt.Errorf("column %d: the quote is not closed; the file may be truncated", len(fields)+1)
			}
			field.WriteString(part)
			record = rest
			if !strings.HasPrefix(record, `"`) {
				break
			}
			field.WriteByte('"')
			record = record[1:]
		}
		fields = append(fields, strings.TrimSpace(field.String()))
		record = strings.TrimSpace(record)
		if record == "" {
			return fields, nil
		}
		if record[0] != ',' {
			return nil, fmt.Errorf("column %d: unexpected text after the closing quote%s", len(fields), separatorHint(record))
		}
		record = record[1:]
	}
}

// separatorHint returns advice if text has the separators that some spreadsheets write instead of commas.
func separatorHint(text string) string {
	if strings.ContainsAny(text, ";\t|") {
		return ": separate the fields with commas"
	}
	return ""
}

func checkRecord(fields []string) error {
	if len(fields) < 3 {
		return fmt.Errorf("expected token, user name and user uid, found %d columns%s", len(fields), separatorHint(strings.Join(fields, "")))
	}
	if err := checkMistakes(fields); err != nil {
		return err
	}
	switch token := fields[0]; {
	case token == "":
		return errors.New("the token is empty")
	case strings.ContainsFunc(token, unicode.IsSpace):
		return errors.New("the token contains whitespace, which clients cannot send")
	case fields[1] == "":
		return errors.New("the user name is empty")
	}
	for i, field := range fields[:min(len(fields), 4)] {
		for _, character := range field {
			if !unicode.IsPrint(character) {
				return fmt.Errorf("column %d: invisible character %U, probably from copy and paste; retype the field", i+1, character)
			}
		}
	}
	return nil
}
