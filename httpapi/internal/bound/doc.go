// Package bound refuses a request body that would take too much memory or time to decode, before a decoder sees it. JSON, YAML, CBOR
// and protobuf have the same limits. They are above what the largest valid object needs.
//
// The package does not validate: a body within the limits may still be malformed, which its decoder reports. It keeps no state.
package bound
