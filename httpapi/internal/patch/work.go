package patch

import (
	"fmt"
	"strconv"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"

	"github.com/leasehold/leasehold/httpapi/internal/bound"
)

const (
	// maxReach bounds the levels that a JSON patch reaches times the bytes that it works on. At each level, the library decodes and
	// encodes everything below it again.
	maxReach = 2 * bound.MaxNested
	// maxShifts bounds the insertions and removals at an index. For each, the library copies the list.
	maxShifts = 2500
)

// workFits returns an error if the operations of a JSON patch could take too long on size bytes.
func workFits(operations jsonpatch.Patch, size int) error {
	longest, moved, copied, shifts := 0, 0, 0, 0
	for _, operation := range operations {
		path, _ := operation.Path() // run reports what is missing
		from := ""
		switch operation.Kind() {
		case "add", "remove":
			shifts += shift(path)
		case "copy":
			from, _ = operation.From()
			shifts += shift(path)
			copied = maxCopied
		case "move":
			from, _ = operation.From()
			shifts += shift(from) + shift(path)
			moved += max(0, levels(path)-levels(from)) // a value keeps its own levels, so short paths can build any depth
		}
		longest = max(longest, levels(path), levels(from))
	}
	if most := min(bound.MaxDepth, maxReach/(size+copied)); longest+moved > most {
		return refuse(ErrTooManyOperations, fmt.Sprintf(
			"JSON patch is nested too deeply: the limit is %d levels for an object and patch of this size, but applying the patch could create %d levels", most, longest+moved))
	}
	if shifts > maxShifts {
		return refuse(ErrTooManyOperations, fmt.Sprintf(
			"The allowed maximum number of array insertions and removals by index in a JSON patch is %d, got %d", maxShifts, shifts))
	}
	return nil
}

func levels(path string) int { return strings.Count(path, "/") }

// shift returns 1 if a path ends in an index, else 0.
func shift(path string) int {
	if _, err := strconv.Atoi(path[strings.LastIndexByte(path, '/')+1:]); err != nil {
		return 0
	}
	return 1
}
