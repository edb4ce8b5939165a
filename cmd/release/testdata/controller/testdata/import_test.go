package leasetest

import (
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/leaseholdtest"

	"example.org/controller/internal/operator"
)

func TestOperatorLeads(t *testing.T) {
	m, err := operator.New(leaseholdtest.Start(t))
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- m.Start(t.Context()) }()
	select {
	case <-m.Elected():
	case err := <-ended:
		t.Fatal(err)
	}
}
