package chart

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
)

func revokeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "revoke NAMESPACE SECRET [LINE...]",
		Short: "Add lines to the revocation list in a Secret",
		Long: `Add lines to the revocation list in a Secret, which is created if necessary.
Lines are never removed, so "helm rollback" does not undo a revocation.`,
		Example: `  # Revoke all certificates of a user
  leasehold chart revoke leasehold leasehold-revoked "user app"`,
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
			return extendList(cmd.Context(), api, args[0], args[1], added, cmd.OutOrStdout())
		},
	}
}

func parseLines(lines []string) (*revocation.List, error) {
	list, err := revocation.Parse([]byte(strings.Join(lines, "\n") + "\n" + revocation.Header))
	if err != nil {
		return nil, fmt.Errorf("invalid Helm value \"revoked\": %w", err)
	}
	return list, nil
}

// extendList prints the resulting list. Of two concurrent runs, one fails with a conflict.
func extendList(ctx context.Context, api *kubeAPI, namespace, name string, added *revocation.List, out io.Writer) error {
	var secret corev1.Secret
	secrets := "/api/v1/namespaces/" + namespace + "/secrets"
	method, path := http.MethodPut, secrets+"/"+name
	if err := api.do(ctx, http.MethodGet, path, &secret); errors.Is(err, errNotFound) {
		method, path = http.MethodPost, secrets
		secret.Name, secret.Data = name, map[string][]byte{revocation.SecretKey: []byte(revocation.Header)}
	} else if err != nil {
		return err
	}
	current, err := revocation.Parse(secret.Data[revocation.SecretKey])
	if err != nil {
		return fmt.Errorf("%s in secret %q: %w", revocation.SecretKey, name, err)
	}
	next := []byte(revocation.Header)
	for _, entry := range current.Entries() {
		next = fmt.Appendln(next, entry)
	}
	for _, entry := range added.Entries() {
		if !current.Covers(entry) {
			next = fmt.Appendln(next, entry)
		}
	}
	secret.Data[revocation.SecretKey] = next
	if err := api.do(ctx, method, path, &secret); err != nil {
		return err
	}
	_, err = out.Write(next)
	return err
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
