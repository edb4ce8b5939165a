package chart

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	kubeconfigs "github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

// secretStore reads and writes the Secrets of one namespace.
type secretStore struct {
	api       *kubeAPI
	namespace string
}

// openSecrets never falls back to the user's default kubeconfig, which may name any cluster.
func openSecrets(kubeconfig, contextName, namespace string) (*secretStore, error) {
	if kubeconfig == "" {
		api, err := inCluster()
		if err != nil {
			return nil, fmt.Errorf("--kubeconfig: required unless the command runs in a Pod with a service account: %w", err)
		}
		return &secretStore{api, namespace}, nil
	}
	config, err := clusterOf(kubeconfig, contextName)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	api, err := connect(config, 5*time.Second)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	return &secretStore{api, namespace}, nil
}

func clusterOf(kubeconfig, contextName string) (*rest.Config, error) {
	file, err := kubeconfigs.ReadFile(kubeconfig)
	if err == nil {
		err = kubeconfigs.CheckFiles(file, contextName)
	}
	if err != nil {
		return nil, err
	}
	if contextName != "" {
		if file.CurrentContext = contextName; file.Contexts[contextName] == nil {
			return nil, fmt.Errorf("context %q does not exist in %s", contextName, kubeconfig)
		}
	}
	config, err := clientcmd.NewDefaultClientConfig(*file, nil).ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, errors.New("no context with a cluster is selected; set current-context in the file, or specify --context")
	}
	return config, err
}

// read returns the stored Secret, or a new one without data.
func (s *secretStore) read(ctx context.Context, name string) (*corev1.Secret, error) {
	var secret corev1.Secret
	err := s.api.do(ctx, http.MethodGet, s.path("secrets/"+name), &secret)
	if apierrors.IsNotFound(err) {
		return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{managedBy: manager}}, Type: corev1.SecretTypeTLS}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read secret %s: %w", name, err)
	}
	return &secret, nil
}

// clusterIP returns the address of a Service, nil if name is empty.
func (s *secretStore) clusterIP(ctx context.Context, name string) (net.IP, error) {
	if name == "" {
		return nil, nil
	}
	var service corev1.Service
	err := s.api.do(ctx, http.MethodGet, s.path("services/"+name), &service)
	return net.ParseIP(service.Spec.ClusterIP), err
}

func (s *secretStore) create(ctx context.Context, secret *corev1.Secret) error {
	return s.api.do(ctx, http.MethodPost, s.path("secrets"), secret)
}

func (s *secretStore) update(ctx context.Context, secret *corev1.Secret) error {
	return s.api.do(ctx, http.MethodPut, s.path("secrets/"+secret.Name), secret)
}

func (s *secretStore) path(below string) string {
	return "/api/v1/namespaces/" + s.namespace + "/" + below
}

func stored(secret *corev1.Secret) bool { return secret.ResourceVersion != "" }
