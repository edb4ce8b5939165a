package chart

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// kubeconfigKey is also the key in the ConfigMap for clients. In a projected volume, the later source wins.
const kubeconfigKey = "kubeconfig"

var errNotIssued = errors.New("its certificate has not been issued")

func deliverCommand() *cobra.Command {
	var service, kubeconfig string
	command := &cobra.Command{
		Use:   "deliver SOURCE-NAMESPACE NAMESPACE/SECRET...",
		Short: "Copy Secrets to other namespaces",
		Long: `Copy Secrets from SOURCE-NAMESPACE into existing Secrets of the same name in
other namespaces, using the Pod's service account. --kubeconfig-text also adds a
kubeconfig to each Secret.`,
		Example: `  # Update a user's Secret in the namespace team-a
  leasehold chart deliver leasehold team-a/leasehold-user-app`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := inCluster()
			if err != nil {
				return err
			}
			if service != "" {
				var found corev1.Service
				if err := api.do(cmd.Context(), http.MethodGet, "/api/v1/namespaces/"+args[0]+"/services/"+service, &found); err != nil {
					return err
				}
				if ip := found.Spec.ClusterIP; net.ParseIP(ip) != nil {
					kubeconfig = strings.ReplaceAll(kubeconfig, "//"+service+"."+args[0]+".svc:", "//"+net.JoinHostPort(ip, ""))
				}
			}
			var failures []error                  // one missing namespace must not let the others' certificates expire
			issued := time.Now().Add(time.Minute) // cert-manager may still be issuing a certificate
			missing := func(err error) bool { return apierrors.IsNotFound(err) || errors.Is(err, errNotIssued) }
			for _, target := range args[1:] {
				namespace, name, _ := strings.Cut(target, "/")
				err := repeat(cmd.Context(), time.Until(issued), missing, func() error {
					return copySecret(cmd.Context(), api, name, args[0], namespace, kubeconfig)
				})
				if err != nil {
					failures = append(failures, fmt.Errorf("secret %q: %w", target, err))
					continue
				}
				fmt.Fprintf(cmd.OutOrStdout(), "secret %q is up to date\n", target)
			}
			return errors.Join(failures...)
		},
	}
	command.Flags().StringVar(&service, "service", "", "name of a Service in SOURCE-NAMESPACE. Its ClusterIP replaces its DNS name in the value of --kubeconfig-text")
	command.Flags().StringVar(&kubeconfig, "kubeconfig-text", "", "kubeconfig contents to store in each copied Secret, under the key \"kubeconfig\"; if empty, that key is removed")
	command.MarkFlagsRequiredTogether("service", "kubeconfig-text")
	return command
}

func copySecret(ctx context.Context, api *kubeAPI, name, from, to, kubeconfig string) error {
	path := func(namespace string) string { return "/api/v1/namespaces/" + namespace + "/secrets/" + name }
	var source, target corev1.Secret
	if err := cmp.Or(api.do(ctx, http.MethodGet, path(to), &target), api.do(ctx, http.MethodGet, path(from), &source)); err != nil {
		return err
	}
	if len(source.Data[corev1.TLSCertKey]) == 0 {
		return errNotIssued
	}
	if delete(source.Data, kubeconfigKey); kubeconfig != "" {
		source.Data[kubeconfigKey] = []byte(kubeconfig)
	}
	if maps.EqualFunc(source.Data, target.Data, bytes.Equal) {
		return nil
	}
	target.Data = source.Data
	return api.do(ctx, http.MethodPut, path(to), &target)
}
