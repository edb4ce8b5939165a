package chart

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
)

func revokeCommand() *cobra.Command {
	var users chartUsers
	var reissue bool
	command := &cobra.Command{
		Use:   "revoke NAMESPACE SECRET [LINE...]",
		Short: "Add lines to the revocation list in a Secret",
		Long: `Add lines to the revocation list in a Secret, which is created if necessary.
Lines are never removed, so "helm rollback" does not undo a revocation.

The command also revokes the certificates of each user who was removed, or has
left a group, since its last run.`,
		Example: `  # Revoke all certificates of a user
  leasehold chart revoke locks leasehold-revoked "user app" --name leasehold`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			added, err := parseLines(args[2:])
			if err != nil {
				return err
			}
			api, err := inCluster()
			if err != nil {
				return err
			}
			users.store = &secretStore{api, args[0]}
			if err := users.load(cmd.Context()); err != nil {
				return err
			}
			list, err := extendList(cmd.Context(), args[1], added.Entries(), &users, cmd.OutOrStdout())
			if err != nil || !reissue {
				return err
			}
			return users.clearRevoked(cmd.Context(), list, cmd.OutOrStdout())
		},
	}
	flags := command.Flags()
	flags.StringVar(&users.name, "name", "", "name of the nodes' ConfigMap, which lists the current users")
	markRequired(command, "name")
	flags.StringArrayVar(&users.leftOver, "left-over", nil, "removed user whose Secret still exists")
	flags.BoolVar(&reissue, "reissue", false, "empty the Secret of a current user whose certificate is revoked, so that cert-manager issues a new one")
	return command
}

func parseLines(lines []string) (*revocation.List, error) {
	list, err := revocation.Parse([]byte(strings.Join(lines, "\n") + "\n" + revocation.Header))
	if err != nil {
		return nil, fmt.Errorf("invalid Helm value \"revoked\": %w", err)
	}
	return list, nil
}

// extendList prints and returns the resulting list. Of two concurrent runs, one fails with a conflict.
func extendList(ctx context.Context, name string, added []revocation.Entry, users *chartUsers, out io.Writer) (*revocation.List, error) {
	secret, err := users.store.read(ctx, name)
	if err != nil {
		return nil, err
	}
	write := users.store.update
	if !stored(secret) {
		write = users.store.create
		secret = &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string][]byte{revocation.SecretKey: []byte(revocation.Header)}}
	}
	current, err := revocation.Parse(secret.Data[revocation.SecretKey])
	if err != nil {
		return nil, fmt.Errorf("%s in secret %q: %w", revocation.SecretKey, name, err)
	}
	ofUsers, err := users.recordIn(ctx, secret, current)
	if err != nil {
		return nil, err
	}

	next := []byte(revocation.Header)
	for _, entry := range current.Entries() {
		next = fmt.Appendln(next, entry)
	}
	for _, entry := range slices.Concat(added, ofUsers) {
		if !current.Covers(entry) {
			next = fmt.Appendln(next, entry)
		}
	}
	secret.Data[revocation.SecretKey] = next
	if err := write(ctx, secret); err != nil {
		return nil, err
	}
	if _, err := out.Write(next); err != nil {
		return nil, err
	}
	return revocation.Parse(next)
}

// checkInUse fails if the lines revoke a certificate that the nodes need. dir has those as SECRET.pem.
func checkInUse(lines []string, dir string) error {
	list, err := parseLines(lines)
	if err != nil {
		return err
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.pem"))
	if err != nil {
		return err
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
			if cert, err := x509.ParseCertificate(block.Bytes); err == nil && list.Covers(revocation.Entry{Name: revocation.Fingerprint(cert)}) {
				return fmt.Errorf("cannot revoke the certificate %s: the nodes use it in the Secret %s. Replace the certificate first, and wait until all Pods have loaded the replacement",
					revocation.Fingerprint(cert), strings.TrimSuffix(filepath.Base(file), ".pem"))
			}
		}
	}
	return nil
}
