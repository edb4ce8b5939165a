package auth

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/httpapi/textfile"
)

// kube-apiserver accepts these mistakes in token files. They are errors here, since they lock a user out or make a token easy to guess.

// columnNames are the names of the first three columns in spreadsheets and examples.
var columnNames = map[string]int{
	"token": 0, "bearer token": 0,
	"user": 1, "username": 1, "user name": 1, "user_name": 1, "name": 1,
	"uid": 2, "userid": 2, "user id": 2, "user_id": 2, "user uid": 2, "user_uid": 2, "id": 2,
}

// isHeader reports whether a record is the header of a table, with the names of the columns. It returns an error if they are in
// another order.
func isHeader(fields []string) (bool, error) {
	if len(fields) < 3 {
		return false, nil
	}
	ordered, seen := true, [3]bool{}
	for i, field := range fields[:3] {
		column, known := columnNames[strings.ToLower(field)]
		if !known {
			return false, nil
		}
		ordered = ordered && column == i
		seen[column] = true
	}
	if seen == [3]bool{true, true, true} && !ordered {
		return false, errors.New("the columns must be in the order token, user name, user uid, groups")
	}
	return ordered, nil
}

// rounded matches a token that a spreadsheet took for a number and rounded, such as 1.23E+15.
var rounded = regexp.MustCompile(`^\d([.,]\d+)?E\+\d+$`)

func checkMistakes(fields []string) error {
	if token := fields[0]; token != "" && textfile.Placeholder(token) == token {
		return errors.New("the token is a placeholder that was not filled in")
	} else if rounded.MatchString(token) {
		return errors.New("a spreadsheet rounded the token: format the column as text, and retype the token")
	}
	for i, field := range fields[:min(len(fields), 4)] {
		if found := textfile.Placeholder(field); i > 0 && found != "" {
			return fmt.Errorf("column %d: %s is a placeholder that was not filled in", i+1, found)
		}
		if strings.HasPrefix(field, "“") || strings.HasPrefix(field, "„") || strings.HasPrefix(field, "”") {
			return fmt.Errorf(`column %d: typographic quote: use a plain double quote (")`, i+1)
		}
	}
	return nil
}

// doubts returns warnings about a record that may be correct as it is. They do not contain the token.
func doubts(fields []string) []string {
	var found []string
	for i, field := range fields[:min(len(fields), 4)] {
		if len(field) > 1 && strings.HasPrefix(field, "'") && strings.HasSuffix(field, "'") {
			found = append(found, fmt.Sprintf("column %d: single quotes are treated as part of the field: use double quotes", i+1))
		}
	}
	if len(fields) > 3 && (strings.ContainsAny(fields[3], ";|") || strings.HasPrefix(fields[3], "[")) {
		found = append(found, fmt.Sprintf("%q is treated as one group: separate groups with commas, and put the list in double quotes", fields[3]))
	}
	if len(fields) > 4 && strings.Join(fields[4:], "") != "" && !strings.Contains(fields[3], ",") {
		found = append(found, "columns after the groups are ignored; put a list of groups in double quotes")
	}
	return found
}
