// Package backupfile reads and saves the backup that a command's argument FILE names. It names a file of another kind, and does not
// overwrite one. Package backup has the format, and package backups the scheduled backups.
package backupfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cmd/internal/filekind"
	"github.com/leasehold/leasehold/fsm"
)

// StandardStream, given as the FILE of a command, means standard output or input.
const StandardStream = "-"

// SealNode is the node that the manifest names in a backup of leasehold move seal. Its cluster is the migration's gate.
const SealNode = "seal"

// FromEtcdSnapshot is the way from an etcd snapshot to a backup.
const FromEtcdSnapshot = "to extract the Leases from an etcd snapshot, restore the snapshot with etcdutl, start an etcd with the restored data, and run " +
	"`leasehold snapshot from-etcd NEW-FILE --endpoints URL`"

// Read reads the FILE of a command.
func Read(cmd *cobra.Command, file string) (backup.Manifest, *fsm.State, error) {
	if file == StandardStream {
		return receive("standard input", cmd.InOrStdin())
	}
	kind := filekind.Of(file)
	if kind == filekind.Special {
		stream, err := os.Open(file)
		if err != nil {
			return backup.Manifest{}, nil, err
		}
		defer stream.Close()
		return receive(file, stream)
	}
	if err := otherFormat(file, kind); err != nil {
		return backup.Manifest{}, nil, err
	}
	return backup.Read(file)
}

func receive(name string, stream io.Reader) (backup.Manifest, *fsm.State, error) {
	in := bufio.NewReaderSize(stream, filekind.HeadBytes)
	head, err := in.Peek(filekind.HeadBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return backup.Manifest{}, nil, fmt.Errorf("%s: %w", name, err)
	}
	kind := filekind.OfHead(head)
	if err := otherFormat(name, kind); err != nil {
		return backup.Manifest{}, nil, err
	}
	if stream = in; kind != filekind.Backup {
		stream = bytes.NewReader(head) // enough for the error, and the rest may have no end
	}
	manifest, state, err := backup.Receive(stream)
	if err != nil {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return manifest, state, err
}

// otherFormat returns an error for a known format that is no backup. Any other file may be a damaged backup.
func otherFormat(name string, kind filekind.Kind) error {
	switch kind {
	case filekind.EtcdSnapshot, filekind.Bolt:
		return fmt.Errorf("%s is %s, not a Leasehold backup: %s", name, kind, FromEtcdSnapshot)
	case filekind.Compressed:
		return fmt.Errorf("%s is %s, not a Leasehold backup: decompress it first", name, kind)
	case filekind.SQLite, filekind.PEM, filekind.Kubeconfig:
		return fmt.Errorf("%s is %s, not a Leasehold backup", name, kind)
	}
	return nil
}
