// Package leasename reads the name of a Lease from the command line. Its errors explain the rules in words, and suggest a valid name.
package leasename

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// Parse reads NAME or NAMESPACE/NAME. namespaceFlag is the value of --namespace, or "". The namespace is "" if neither gives one.
func Parse(arg, namespaceFlag string) (namespace, name string, err error) {
	if err := CheckNamespace(namespaceFlag); err != nil {
		return "", "", err
	}
	namespace, name, qualified := strings.Cut(arg, "/")
	switch {
	case arg == "":
		return "", "", errors.New("the Lease name must not be empty")
	case !qualified:
		namespace, name = namespaceFlag, arg
	case namespace == "" || name == "" || strings.Contains(name, "/"):
		return "", "", fmt.Errorf("invalid Lease name %q: must be NAME or NAMESPACE/NAME", arg)
	}
	if err := CheckNamespace(namespace); err != nil {
		return "", "", err
	}
	if err := nameRule.check(name); err != nil {
		return "", "", err
	}
	if namespaceFlag != "" && namespace != namespaceFlag {
		return "", "", fmt.Errorf("the namespace in %q does not match --namespace %q: specify only one of them", arg, namespaceFlag)
	}
	return namespace, name, nil
}

// CheckNamespace returns an error for an invalid namespace. It accepts "", which selects the default.
func CheckNamespace(namespace string) error {
	if namespace == "" {
		return nil
	}
	return namespaceRule.check(namespace)
}

type rule struct {
	what, characters string
	maxLength        int
	problems         func(string) []string
}

var (
	nameRule      = rule{"Lease name", "lowercase letters, digits, '-' and '.'", validation.DNS1123SubdomainMaxLength, validation.IsDNS1123Subdomain}
	namespaceRule = rule{"namespace", "lowercase letters, digits and '-'", validation.DNS1123LabelMaxLength, validation.IsDNS1123Label}

	separators = regexp.MustCompile(`[^a-z0-9]+`)
)

func (r rule) check(text string) error {
	if len(r.problems(text)) == 0 {
		return nil
	}
	if len(text) > r.maxLength {
		return fmt.Errorf("invalid %s %q: must be at most %d characters", r.what, text, r.maxLength)
	}
	err := fmt.Errorf("invalid %s %q: must contain only %s, with a letter or digit at each end", r.what, text, r.characters)
	if strings.Contains(text, ".") && len(r.problems("a.b")) == 0 {
		err = fmt.Errorf("%w and around each '.'", err)
	}
	if suggestion := r.suggest(text); suggestion != "" {
		err = fmt.Errorf("%w; try %q", err, suggestion)
	}
	return err
}

// suggest returns a valid name that resembles text, or "".
func (r rule) suggest(text string) string {
	suggestion := separators.ReplaceAllStringFunc(strings.ToLower(text), func(separator string) string {
		if len(r.problems("a"+separator+"b")) == 0 {
			return separator
		}
		return "-"
	})
	if suggestion = strings.Trim(suggestion, "-."); len(r.problems(suggestion)) > 0 {
		return ""
	}
	return suggestion
}
