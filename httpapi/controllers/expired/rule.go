package expired

import (
	"fmt"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// MinAge is the shortest age of a rule. It gives a holder that was away, and its clients, time to notice.
const MinAge = time.Minute

// Rule removes the Leases of a namespace that ran out longer than Age ago.
type Rule struct {
	Namespace string
	Age       time.Duration
	Label     string // only Leases with this label; "" for all
	Value     string // of the label
	Dry       bool   // Leases are only logged, not removed
}

// match returns a rule that applies to a Lease which ran out so long ago. It prefers a rule that removes Leases to a dry one.
func match(rules []Rule, lease *coordinationv1.Lease, ago time.Duration) (found Rule, ok bool) {
	for _, rule := range rules {
		if rule.Namespace != lease.Namespace || ago <= rule.Age {
			continue
		}
		if value, has := lease.Labels[rule.Label]; rule.Label != "" && (!has || value != rule.Value) {
			continue
		}
		if found, ok = rule, true; !rule.Dry {
			break
		}
	}
	return found, ok
}

// namespaces returns the namespaces of rules, in order, each once.
func namespaces(rules []Rule) []string {
	var all []string
	for _, rule := range rules {
		all = append(all, rule.Namespace)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// ParseRules reads NAMESPACE=AGE pairs, AGE as a Go duration. All rules get the given Dry. An error names the namespace.
func ParseRules(pairs map[string]string, dry bool) ([]Rule, error) {
	var rules []Rule
	for namespace, text := range pairs {
		if wrong := validation.IsDNS1123Label(namespace); len(wrong) > 0 {
			return nil, fmt.Errorf("%q is not a valid namespace name: %s", namespace, strings.Join(wrong, "; "))
		}
		age, err := time.ParseDuration(text)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: %w", namespace, err)
		case age < MinAge:
			return nil, fmt.Errorf("%s: the age %s is less than the minimum of %s", namespace, age, MinAge)
		}
		rules = append(rules, Rule{Namespace: namespace, Age: age, Dry: dry})
	}
	slices.SortFunc(rules, func(a, b Rule) int { return strings.Compare(a.Namespace, b.Namespace) })
	return rules, nil
}
