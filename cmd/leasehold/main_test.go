package main

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve"
)

// beLeasehold is an environment variable that makes the test binary run as the command leasehold. With it, tests start real processes
// without building another binary.
const beLeasehold = "BE_LEASEHOLD"

func TestMain(m *testing.M) {
	switch os.Getenv(beLeasehold) {
	case "":
	case "panic":
		command := serve.Command()
		_ = command.ParseFlags(os.Args[2:]) // an error shows in the format of the output
		defer tellPanic(command)
		panic("out of order")
	default:
		main()
		return
	}
	devtest.Main(m)
}

// program runs commands within the process of the test.
var program = commandtest.Program(rootCommand)

// leaseholdProcess returns a process of the command that has not been started.
func leaseholdProcess(args ...string) *exec.Cmd {
	command := exec.Command(os.Args[0], args...)
	command.Env = append(os.Environ(), beLeasehold+"=1")
	return command
}

func TestAMistypedCommandOfAGroupFailsByItsName(t *testing.T) {
	for _, args := range [][]string{{"cluster", "memebrs", "--kubeconfig", "file"}, {"snapshot", "svae", "file"}, {"pki", "nod", "--id", "n1"}} {
		root := rootCommand()
		root.SetArgs(args)
		assert.ErrorContains(t, root.Execute(), `unknown command "`+args[1]+`"`)
	}
}
