package jwt

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apiserver/pkg/apis/apiserver"
	"k8s.io/apiserver/pkg/authentication/user"

	"github.com/leasehold/leasehold/httpapi/auth"
)

// reservedPrefix begins the users and groups that have built-in permissions, such as system:masters. kube-apiserver lets a claim
// produce them, unless the configuration has a validation rule against it.
const reservedPrefix = "system:"

// userOf returns the user that an issuer's mappings have produced, without the reserved groups that they do not allow. A reserved
// user name that they do not allow is an error.
func userOf(mappings apiserver.ClaimMappings, mapped user.Info) (*auth.User, error) {
	if !allows(mappings.Username, mapped.GetName()) {
		return nil, fmt.Errorf("the user name %q is reserved, and claimMappings.username does not spell it out", mapped.GetName())
	}
	groups := slices.DeleteFunc(slices.Clone(mapped.GetGroups()), func(group string) bool { return !allows(mappings.Groups, group) })
	return auth.NewUser(mapped.GetName(), mapped.GetUID(), groups, maps.Clone(mapped.GetExtra())), nil
}

// celText matches the comments and the string literals of a CEL expression. The submatches are the contents of a literal.
var celText = regexp.MustCompile(`//.*|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'`)

// allows reports whether a mapping may produce a name. A reserved name must come from the file, and not from a claim alone:
//
//   - the mapping's prefix is reserved, or
//   - its expression has the name as a literal, or a literal that ends with a colon and begins the name.
//
// For example, 'system:serviceaccount:' + claims.sub allows service accounts, but not system:masters. The literal 'system:' allows
// nothing, because filters use it.
func allows(mapping apiserver.PrefixedClaimOrExpression, name string) bool {
	if !strings.HasPrefix(name, reservedPrefix) || strings.HasPrefix(prefix(mapping), reservedPrefix) {
		return true
	}
	for _, match := range celText.FindAllStringSubmatch(mapping.Expression, -1) {
		literal := match[1] + match[2]
		if literal == reservedPrefix {
			continue
		}
		if literal == name || strings.HasSuffix(literal, ":") && strings.HasPrefix(name, literal) {
			return true
		}
	}
	return false
}
