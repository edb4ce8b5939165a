package lease

// AnnotationPrefix starts the key of each annotation that leasehold lock and leaselock.Lead write.
const AnnotationPrefix = "leasehold/"

// The annotations of leasehold lock and leaselock.Lead that the server reads. No Kubernetes client sets them.
const (
	// MarkAnnotation names the holder, until its release.
	MarkAnnotation = "leasehold/stops-in-time"
	// OnceAnnotation holds the key of the last run that leasehold lock --once has started.
	OnceAnnotation = "leasehold/once"
)
