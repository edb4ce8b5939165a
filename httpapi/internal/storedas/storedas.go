// Package storedas keeps with a stored object the version of its kind in which a kube-apiserver stored it. kube-apiserver chooses its
// decoder by that version, so it must get the same one back.
//
// The version is one more protobuf field after those of the object, which decoders skip. An object without it is in the default version:
// v1 for a Lease, v1beta1 for a LeaseCandidate. The field and the defaults are part of the stored format.
package storedas

import "google.golang.org/protobuf/encoding/protowire"

// Field is the number of the field. Protobuf forbids it to every schema, so no later Kubernetes can use it.
const Field = protowire.FirstReservedNumber

// Add returns an object with its version, or the object itself for the version "". It does not write to the memory of object.
func Add(object []byte, version string) []byte {
	if version == "" {
		return object
	}
	return protowire.AppendString(protowire.AppendTag(object[:len(object):len(object)], Field, protowire.BytesType), version)
}

// Cut undoes Add.
func Cut(data []byte) (object []byte, version string) {
	for rest := data; len(rest) > 0; {
		number, wire, size := protowire.ConsumeField(rest)
		if size < 0 {
			break
		}
		if number == Field && wire == protowire.BytesType && size == len(rest) {
			version, _ = protowire.ConsumeString(rest[protowire.SizeTag(Field):])
			return data[:len(data)-size], version
		}
		rest = rest[size:]
	}
	return data, ""
}

// Allows reports whether Cut can tell an object from its version: the object is well-formed, and lacks Field.
func Allows(object []byte) bool {
	for len(object) > 0 {
		number, _, size := protowire.ConsumeField(object)
		if size < 0 || number == Field {
			return false
		}
		object = object[size:]
	}
	return true
}
