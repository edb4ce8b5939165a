package patch

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Apply returns the object that results from applying body to current, an object of that kind. It does not change current, whose
// resourceVersion is set, so that a patch can test it or set another. The result may have any name, namespace, uid and version,
// which the caller must check. fieldValidation is metav1.FieldValidationIgnore, Warn or Strict; empty means Warn, as in
// kube-apiserver. Warnings are in kube-apiserver's order: the patch's own, then the result's.
func Apply(kind object.Kind, patchType types.PatchType, current object.Object, body []byte, fieldValidation string) (next object.Object, warnings []string, err error) {
	if fieldValidation == "" {
		fieldValidation = metav1.FieldValidationWarn
	}
	var complaints []error
	switch patchType {
	case types.JSONPatchType, types.MergePatchType:
		next, complaints, err = applyToText(kind, patchType, current, body, fieldValidation)
	case types.StrategicMergePatchType:
		next, complaints, err = strategic(kind, current, body, fieldValidation)
	default:
		err = refuse(ErrUnsupportedType, "unsupported patch type "+string(patchType))
	}
	if err != nil {
		return nil, nil, err
	}
	*object.Type(next) = metav1.TypeMeta{}
	for _, complaint := range complaints {
		warnings = append(warnings, complaint.Error())
	}
	return next, warnings, nil
}

// judge handles unknown and duplicate fields: it drops them under Ignore, returns them as warnings under Warn, and rejects the
// patch under Strict.
func judge(complaints []error, shown, fieldValidation string) ([]error, error) {
	switch {
	case len(complaints) == 0 || fieldValidation == metav1.FieldValidationIgnore:
		return nil, nil
	case fieldValidation == metav1.FieldValidationStrict:
		return nil, noResult(shown, runtime.NewStrictDecodingError(complaints))
	}
	return complaints, nil
}
