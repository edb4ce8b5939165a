package object

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// PrepareCreate overwrites the fields that a client may send but the server decides: uid, creationTimestamp, the
// deletion marks and selfLink. A generation that was sent is kept, as kube-apiserver keeps it. If there is no name but
// a generateName, the name is made here. Times are whole seconds, as metav1.Time is written.
func PrepareCreate(next *metav1.ObjectMeta, now time.Time, uid types.UID) {
	WipeSystemFields(next)
	next.CreationTimestamp = Moment(now)
	next.UID = uid
	if next.Name == "" && next.GenerateName != "" {
		next.Name = GenerateName(next.GenerateName)
	}
}

// WipeSystemFields clears the fields of a new object that the server decides. Check the client's uid before: an update that has one
// and finds no object is a conflict.
func WipeSystemFields(next *metav1.ObjectMeta) {
	next.UID = ""
	next.CreationTimestamp = metav1.Time{}
	next.DeletionTimestamp = nil
	next.DeletionGracePeriodSeconds = nil
	next.SetSelfLink("")
}

// PrepareUpdate copies from current the fields that an update cannot change: generation, creationTimestamp and, once they are set,
// the deletion marks. It sets a missing uid. If the uid or the deletionTimestamp still differs after this, validation rejects the
// update.
func PrepareUpdate(next, current *metav1.ObjectMeta) {
	next.SetSelfLink("")
	next.Generation = current.Generation
	next.CreationTimestamp = current.CreationTimestamp
	if next.UID == "" {
		next.UID = current.UID
	}
	if !current.DeletionTimestamp.IsZero() {
		next.DeletionTimestamp = current.DeletionTimestamp.DeepCopy()
	}
	if current.DeletionGracePeriodSeconds != nil && next.DeletionGracePeriodSeconds == nil {
		seconds := *current.DeletionGracePeriodSeconds
		next.DeletionGracePeriodSeconds = &seconds
	}
}

// Moment returns now in the form of times in metadata: UTC, whole seconds.
func Moment(now time.Time) metav1.Time {
	return metav1.NewTime(now.UTC().Truncate(time.Second))
}
