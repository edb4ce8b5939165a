package process

// ExitError is an error that makes the process exit with another code than 1.
type ExitError struct {
	Code    int
	Message string
}

func (e *ExitError) Error() string { return e.Message }
