package candidate

import (
	"github.com/blang/semver/v4"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	"k8s.io/apimachinery/pkg/api/validation"
	utilvalidation "k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

var specPath = field.NewPath("spec")

// ValidateCreate returns the faults of a new LeaseCandidate in the order of kube-apiserver: metadata, then the spec.
func ValidateCreate(next *coordinationv1beta1.LeaseCandidate) field.ErrorList {
	return append(object.Validate(&next.ObjectMeta, validateName), validateSpec(&next.Spec)...)
}

// ValidateUpdate returns the faults of next as the successor of current. The leaseName cannot change.
func ValidateUpdate(next, current *coordinationv1beta1.LeaseCandidate) field.ErrorList {
	errs := append(object.ValidateUpdate(&next.ObjectMeta, &current.ObjectMeta), validateSpec(&next.Spec)...)
	return append(errs, validation.ValidateImmutableField(next.Spec.LeaseName, current.Spec.LeaseName, specPath.Child("leaseName"))...)
}

// validateName accepts more than the rule for Leases: capitals, underscores, and leading dots and dashes. The leaseName may have
// any form.
func validateName(name string, _ bool) []string { return utilvalidation.IsConfigMapKey(name) }

func validateSpec(spec *coordinationv1beta1.LeaseCandidateSpec) field.ErrorList {
	errs := append(object.ValidateTime(spec.PingTime, specPath.Child("pingTime")), object.ValidateTime(spec.RenewTime, specPath.Child("renewTime"))...)
	if spec.LeaseName == "" {
		errs = append(errs, field.Required(specPath.Child("leaseName"), ""))
	}
	emulation, wrong := version(specPath.Child("emulationVersion"), spec.EmulationVersion)
	errs = append(errs, wrong...)
	binaryPath := specPath.Child("binaryVersion")
	if spec.BinaryVersion == "" {
		errs = append(errs, field.Required(binaryPath, ""))
	}
	binary, wrong := version(binaryPath, spec.BinaryVersion)
	errs = append(errs, wrong...)
	if spec.BinaryVersion != "" && spec.EmulationVersion != "" && binary.LT(emulation) {
		errs = append(errs, field.Invalid(binaryPath, spec.BinaryVersion, "must be greater than or equal to `emulationVersion`"))
	}
	if spec.Strategy == "" {
		return append(errs, field.Required(specPath.Child("strategy"), ""))
	}
	if spec.Strategy == coordinationv1.OldestEmulationVersion && emulation.EQ(semver.Version{}) {
		errs = append(errs, field.Required(specPath.Child("emulationVersion"), "must be specified when `strategy` is 'OldestEmulationVersion'"))
	}
	return append(errs, lease.ValidateStrategy(spec.Strategy)...)
}

// version parses a semantic version. It returns 0.0.0 for an empty or invalid text, and kube-apiserver takes 0.0.0 for a missing
// version.
func version(path *field.Path, text string) (semver.Version, field.ErrorList) {
	if text == "" {
		return semver.Version{}, nil
	}
	parsed, err := semver.Parse(text)
	if err != nil {
		return semver.Version{}, field.ErrorList{field.Invalid(path, text, "must be a valid semantic version")}
	}
	return parsed, nil
}
