package candidate

import (
	"fmt"

	coordinationv1alpha2 "k8s.io/api/coordination/v1alpha2"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
)

// lifecycle has the methods by which a type of k8s.io/api names the releases of Kubernetes that deprecate and remove it.
type lifecycle interface {
	APILifecycleDeprecated() (major, minor int)
	APILifecycleRemoved() (major, minor int)
}

// Deprecation returns the warning in every response about LeaseCandidates of a version, in kube-apiserver's words. Both versions
// are deprecated in the release that is served here.
func Deprecation(version string) string {
	major, minor := lifecycleOf(version).APILifecycleDeprecated()
	kind := Kind(version)
	return fmt.Sprintf("%s %s is deprecated in v%d.%d+, unavailable in v%s+", kind.GroupVersion(), kind.Kind, major, minor, RemovedRelease(version))
}

// RemovedRelease returns the first release of Kubernetes without this version of LeaseCandidates, as MAJOR.MINOR.
func RemovedRelease(version string) string {
	major, minor := lifecycleOf(version).APILifecycleRemoved()
	return fmt.Sprintf("%d.%d", major, minor)
}

func lifecycleOf(version string) lifecycle {
	if version == "v1alpha2" {
		return &coordinationv1alpha2.LeaseCandidate{}
	}
	return &coordinationv1beta1.LeaseCandidate{}
}
