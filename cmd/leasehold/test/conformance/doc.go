// Package conformance runs the cases of httpapi/conformance against clusters of three real processes, and sends each request to
// another node than the one before. It has tests only.
package conformance
