package serve

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// faultsOf returns the errors that errors.Join combined.
func faultsOf(err error) []error {
	if err == nil {
		return nil
	}
	var all []error
	var text strings.Builder
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, one := range joined.Unwrap() {
			all = append(all, faultsOf(one)...)
			text.WriteString(one.Error() + "\n")
		}
	}
	if text.String() != err.Error()+"\n" { // fmt.Errorf can wrap several errors too
		return []error{err}
	}
	return all
}

// withSettingSources sets the Source of each settings.Fault in err: where the flag's value comes from.
func withSettingSources(flags *pflag.FlagSet, err error) error {
	for _, one := range faultsOf(err) {
		if fault := new(settings.Fault); errors.As(one, &fault) {
			fault.Source = settings.Source(flags, fault.Flag)
		}
	}
	return err
}

// checkAddress returns an error unless text is host:port. It does not resolve the host.
func checkAddress(text string) error {
	host, port, err := net.SplitHostPort(text)
	switch {
	case strings.Contains(text, "://"):
		return fmt.Errorf("%q is a URL: use host:port without a scheme", text)
	case err != nil:
		return fmt.Errorf("%q is not host:port: %w", text, err)
	case port == "":
		return fmt.Errorf("%q has no port: use host:port", text)
	case strings.ContainsAny(host, " \t\r\n,=/"):
		return fmt.Errorf("%q is not host:port", text)
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return fmt.Errorf("%q is not host:port: invalid port %q", text, port)
	}
	return nil
}
