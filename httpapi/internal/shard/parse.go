package shard

import (
	"fmt"
	"regexp"
	"strconv"

	"k8s.io/apimachinery/pkg/sharding"
	apiserver "k8s.io/apiserver/pkg/sharding"
)

const namespaceField = "object.metadata.namespace"

// top is 2^64, where the hashes end.
const top = "0x10000000000000000"

// The CEL parser bounds depth and length, but not work: for 100,000 bytes of the form a.a.a{} it allocates 5 GB. So a selector of more
// than maxFreeForm bytes must match plainRanges, whose cost is linear.
const (
	maxFreeForm = 4096
	maxBytes    = 100_000 // the parser's own limit, which counts code points
)

const plainRange = `\s*shardRange\(\s*object\.metadata\.\w+(\s*,\s*['"]0x\w{16,17}['"]){2}\s*\)\s*`

var plainRanges = regexp.MustCompile(`^` + plainRange + `(\|\|` + plainRange + `)*$`)

// requirements parses a selector with kube-apiserver's parser. It returns at least one requirement, and all have the same key.
func requirements(text string) ([]sharding.ShardRangeRequirement, error) {
	if len(text) > maxBytes {
		return nil, fmt.Errorf("the selector has %d bytes, which exceeds the limit of %d", len(text), maxBytes)
	}
	if len(text) > maxFreeForm && !plainRanges.MatchString(text) {
		return nil, fmt.Errorf("a selector of more than %d bytes must consist of valid shardRange() calls joined by ||, with no comments, escapes or grouping parentheses", maxFreeForm)
	}
	parsed, err := apiserver.Parse(text)
	if err != nil {
		return nil, err
	}
	return parsed.Requirements(), nil
}

// hashOf returns a bound as a number. It returns 0 for top, so that subtracting 1 gives the last hash.
func hashOf(bound string) uint64 {
	if bound == top {
		return 0
	}
	hash, err := strconv.ParseUint(bound, 0, 64)
	if err != nil {
		panic(err) // the parser has checked the digits
	}
	return hash
}
