package patch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	kjson "sigs.k8s.io/json"

	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// MaxOperations is the largest number of operations in one JSON patch.
const MaxOperations = 10000

// applyToText applies the two types of patch that work on the object's JSON.
func applyToText(kind object.Kind, patchType types.PatchType, current object.Object, body []byte, fieldValidation string) (object.Object, []error, error) {
	text, err := encode(kind, current)
	if err != nil {
		return nil, nil, err
	}
	transform := mergePatch
	if patchType == types.JSONPatchType {
		transform = jsonPatch
	}
	patched, own, err := transform(text, body, fieldValidation)
	if err != nil {
		return nil, nil, err
	}
	if err := bound.JSON(patched); err != nil && !changesOnlySpec(text, body, patched) {
		return nil, nil, refuse(ErrTooManyOperations, "the patched object: "+err.Error())
	}
	patched = kind.TimesInJSON(patched)
	next, complaints, err := decode(kind, patched)
	if err != nil {
		return nil, nil, noResult(string(patched), err)
	}
	complaints, err = judge(append(own, complaints...), string(patched), fieldValidation)
	return next, complaints, err
}

// changesOnlySpec reports whether a small patch has left the metadata as it was. Such a patch can renew a stored object that is beyond the
// limits of a body, as one from the etcd port may be. Its result costs no more to decode than the object itself.
func changesOnlySpec(text, body, patched []byte) bool {
	if !bound.IsSmall(body) || len(patched) > len(text)+len(body) {
		return false
	}
	var before, after struct{ Metadata json.RawMessage }
	return json.Unmarshal(text, &before) == nil && json.Unmarshal(patched, &after) == nil && sameMembers(before.Metadata, after.Metadata)
}

// sameMembers compares two JSON objects. The library sorts the keys of each object that a patch names, and leaves the others alone.
func sameMembers(a, b json.RawMessage) bool {
	var first, second map[string]json.RawMessage
	return json.Unmarshal(a, &first) == nil && json.Unmarshal(b, &second) == nil && reflect.DeepEqual(first, second)
}

// jsonPatchOp is one operation of a JSON patch. It only serves to find unknown keys. Errors for clients contain its name, which is
// that of the type in kube-apiserver.
type jsonPatchOp struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	From  string `json:"from"`
	Value any    `json:"value"`
}

func jsonPatch(text, body []byte, fieldValidation string) (patched []byte, complaints []error, err error) {
	if fieldValidation != metav1.FieldValidationIgnore {
		var operations []jsonPatchOp
		complaints, err = kjson.UnmarshalStrict(body, &operations)
		if err != nil {
			// An error about types contains the type's name, which has another package in kube-apiserver.
			message := strings.ReplaceAll(err.Error(), "patch.jsonPatchOp", "handlers.jsonPatchOp")
			return nil, nil, refuse(ErrMalformed, "error decoding patch: "+message)
		}
		for i, complaint := range complaints {
			complaints[i] = fmt.Errorf("json patch %w", complaint)
		}
	}
	operations, err := jsonpatch.DecodePatch(compact(body))
	if err != nil {
		return nil, nil, refuse(ErrMalformed, err.Error())
	}
	if len(operations) > MaxOperations {
		return nil, nil, refuse(ErrTooManyOperations, fmt.Sprintf(
			"The allowed maximum operations in a JSON patch is %d, got %d", MaxOperations, len(operations)))
	}
	if err := workFits(operations, len(text)+len(body)); err != nil {
		return nil, nil, err
	}
	patched, err = run(operations, text)
	if err != nil {
		return nil, nil, refuse(ErrImpossible, err.Error())
	}
	return patched, complaints, nil
}

// compact removes the space from JSON, which the library would read again at each level and for each copy.
func compact(body []byte) []byte {
	var out bytes.Buffer
	if json.Compact(&out, body) != nil {
		return body
	}
	return out.Bytes()
}

// maxCopied bounds the bytes that the copy operations of one JSON patch may add together. It is kube-apiserver's bound. Without it,
// thirty operations that each copy the document so far would exhaust any memory.
const maxCopied = 3 << 20

// limitCopies sets the library's bound, which is one variable for the whole process.
var limitCopies = sync.OnceFunc(func() { jsonpatch.AccumulatedCopySizeLimit = maxCopied })

// run applies operations. The library panics on some operations without a value, such as a test of the whole document.
func run(operations jsonpatch.Patch, text []byte) (patched []byte, err error) {
	limitCopies()
	defer func() {
		if fault := recover(); fault != nil {
			patched, err = nil, fmt.Errorf("operation cannot be applied: %v", fault)
		}
	}()
	return operations.Apply(text)
}

func mergePatch(text, body []byte, fieldValidation string) (patched []byte, complaints []error, err error) {
	if fieldValidation != metav1.FieldValidationIgnore {
		complaints, err = kjson.UnmarshalStrict(body, &map[string]any{})
		if err != nil {
			return nil, nil, refuse(ErrMalformed, fmt.Sprintf("error decoding patch: %v", err))
		}
	}
	if nesting(body) > maxNesting {
		return nil, nil, refuse(ErrTooManyOperations, fmt.Sprintf("The allowed maximum nesting of a merge patch is %d", maxNesting))
	}
	patched, err = jsonpatch.MergePatch(text, compact(body))
	if errors.Is(err, jsonpatch.ErrBadJSONPatch) {
		return nil, nil, refuse(ErrMalformed, err.Error())
	}
	if err != nil {
		return nil, nil, fmt.Errorf("merge patch: %w", err)
	}
	return patched, complaints, nil
}

// maxNesting bounds the depth of a merge patch. No object served here needs ten levels. At each level, the library encodes
// everything below it again: 9,000 levels in a body of 54 KB took it seconds and gigabytes.
const maxNesting = 64

// nesting returns the depth of a JSON text. The result for other text has no meaning.
func nesting(text []byte) (deepest int) {
	depth, inString := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{' || c == '[':
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			depth--
		}
	}
	return deepest
}
