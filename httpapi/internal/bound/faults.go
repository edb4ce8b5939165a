package bound

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Limits for the causes of one Status. Each cause may repeat the whole object, and the time to join them grows with the square of
// their number.
const (
	MaxFaults     = 100
	maxFaultBytes = 64 << 10 // no further fault is added beyond it
)

// Faults returns the first faults of a validation. If it drops some, a last one says so.
func Faults(found field.ErrorList) field.ErrorList {
	size := 0
	for i, fault := range found {
		if i == MaxFaults || size > maxFaultBytes {
			return append(found[:i:i], &field.Error{Type: field.ErrorTypeTooMany, Field: fault.Field, BadValue: field.OmitValueType{},
				Detail: fmt.Sprintf("further errors are not shown: the limit is %d errors or %d bytes", MaxFaults, maxFaultBytes)})
		}
		size += len(fault.Error())
	}
	return found
}
