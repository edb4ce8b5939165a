package nemesis

import (
	"flag"
	"testing"
)

// TestMain skips the package under -short.
func TestMain(m *testing.M) {
	flag.Parse()
	if !testing.Short() {
		m.Run()
	}
}
