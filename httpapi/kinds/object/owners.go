package object

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const duplicateOwners = ".metadata.ownerReferences contains duplicate entries%s; API server dedups owner references in 1.20+, " +
	"and may reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: %s"

// DropDuplicateOwners removes owner references that equal an earlier one, and returns the warnings for the response: one that names
// their uids, or none. Different references with the same uid stay. For a patch the warning mentions admission, as in
// kube-apiserver, although there is no admission here.
func DropDuplicateOwners(next *metav1.ObjectMeta, patched bool) (warnings []string) {
	if len(next.OwnerReferences) < 2 {
		return nil
	}
	kept := make([]metav1.OwnerReference, 0, len(next.OwnerReferences))
	known := make(map[owner]bool, len(next.OwnerReferences))
	var repeated []string
	for _, reference := range next.OwnerReferences {
		if whole := ownerOf(reference); !known[whole] {
			known[whole] = true
			kept = append(kept, reference)
			continue
		}
		repeated = append(repeated, string(reference.UID))
	}
	if len(repeated) == 0 {
		return nil
	}
	next.OwnerReferences = kept
	when := ""
	if patched {
		when = " after mutating admission happens"
	}
	return []string{fmt.Sprintf(duplicateOwners, when, strings.Join(repeated, ", "))}
}

// owner is a reference as a comparable value, for use as the key of a map. An object may have thousands of references, too many to
// compare each with all others.
type owner struct {
	reference        metav1.OwnerReference // without its pointers
	controls, blocks flag
}

// flag is a bool that may be missing.
type flag struct{ present, value bool }

func ownerOf(reference metav1.OwnerReference) owner {
	whole := owner{reference: reference, controls: flagOf(reference.Controller), blocks: flagOf(reference.BlockOwnerDeletion)}
	whole.reference.Controller, whole.reference.BlockOwnerDeletion = nil, nil
	return whole
}

func flagOf(pointer *bool) flag {
	if pointer == nil {
		return flag{}
	}
	return flag{present: true, value: *pointer}
}
