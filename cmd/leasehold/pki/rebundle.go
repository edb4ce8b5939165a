package pki

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
)

func pkiBundleCommand() *cobra.Command {
	i := installation{out: output{remedy: "use that bundle, or delete it first"}}
	command := &cobra.Command{
		Use:   "bundle ID",
		Short: "Re-create the lost bundle of a node",
		Long: `Re-create the bundle (HOST.tar) of a node that "leasehold init" created, and print the commands that install it. The bundle
gets the node's current certificates from --dir and the default configuration. The IDs of the nodes are in cluster.yaml in --dir.

Add --join unless the cluster is still waiting for its first start.

Use this command for a node that has never started, or that has lost its configuration but still has its data. Unpacking the bundle
overwrites serve.yaml and rights/operators.yaml, so use "leasehold pki renew" for a node that needs only certificates. If the data is lost, for example because the host was
reinstalled, use "leasehold init --join HOST --replace ID" instead.`,
		Example: `  # Re-create the bundle of n2 before the first start of the cluster
  leasehold pki bundle n2

  # Re-create the bundle of n4 for a running cluster
  leasehold pki bundle n4 --join`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return i.rebundle(args[0], cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	command.Flags().StringVar(&i.place.dir, "dir", "pki", "directory that leasehold init created")
	command.Flags().BoolVar(&i.join, "join", false, "configure the node to join the running cluster instead of bootstrapping it")
	return command
}

func (i *installation) rebundle(id string, stdout, stderr io.Writer) (err error) {
	if i.site, err = readSite(i.place.dir); err != nil {
		return err
	}
	if i.site == nil {
		return errNoSite(i.place.dir)
	}
	node, others, err := i.site.split(id, i.place.dir)
	if err != nil {
		return err
	}
	b := &bundle{site: i.site, node: node, kubeadm: exists(i.etcdDir(node))}
	if i.join {
		if b.join = others; len(others) == 0 {
			return fmt.Errorf("--join: %s is the only node, so there is no cluster to join; omit --join", id)
		}
	}
	if b.kubeadm {
		i.recallKubeadm()
		files, err := readKept(i.etcdDir(node), "server.key", "server.crt", "ca.crt")
		if err != nil {
			return err
		}
		b.addFiles("etcd", files)
	}
	dir, names := filepath.Join(i.place.dir, id), []string{"server.key", "server.crt", "peer.key", "peer.crt", "peer-ca.crt", "ca.crt"}
	if exists(filepath.Join(dir, "server-ca.crt")) {
		names = append(names, "server-ca.crt")
	}
	files, err := readKept(dir, names...)
	if err != nil {
		return err
	}
	b.addFiles("", files)
	b.addConfiguration(files[len(files)-1].data) // the last one verifies servers
	if err := i.addArchive(b); err != nil {
		return err
	}
	if err := i.out.write(); err != nil {
		return err
	}
	fmt.Fprintf(stderr, "wrote %s, with the keys of node %s\nwarning: unpacking it overwrites serve.yaml and rights/operators.yaml on that host\n%s\n", b.fileName(), id, copySettings)
	i.tellStartSteps(func(format string, args ...any) { fmt.Fprintf(stdout, format+"\n", args...) }, []*bundle{b})
	return nil
}

// readKept returns certificates and keys that init kept in dir, with the modes that they have in a bundle.
func readKept(dir string, names ...string) ([]outputFile, error) {
	var files []outputFile
	for _, name := range names {
		file := outputFile{path: filepath.Join(dir, name), mode: 0o644}
		if filepath.Ext(name) == ".key" {
			file.mode = 0o600
		}
		err := checkRegular(file.path)
		if err == nil {
			file.data, err = smallfile.Read(file.path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s does not exist; restore it from a backup, or replace the node with leasehold init --join --replace", file.path)
		}
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}
