package chart

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	kubeconfigs "github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

// secretStore reads and writes the Secrets of one namespace. client-go's typed client would link all types of Kubernetes.
type secretStore struct {
	client    *rest.RESTClient
	namespace string
}

func openSecrets(kubeconfig, contextName, namespace string) (*secretStore, error) {
	config, err := clusterOf(kubeconfig, contextName)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	scheme := runtime.NewScheme()
	scheme.AddKnownTypes(corev1.SchemeGroupVersion, &corev1.Secret{}, &corev1.Service{})
	metav1.AddToGroupVersion(scheme, corev1.SchemeGroupVersion)
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	config.APIPath, config.GroupVersion = "/api", &corev1.SchemeGroupVersion
	config.Timeout, config.QPS = 30*time.Second, -1
	client, err := rest.RESTClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	return &secretStore{client, namespace}, nil
}

// clusterOf never falls back to the user's default kubeconfig, which may name any cluster.
func clusterOf(kubeconfig, contextName string) (*rest.Config, error) {
	if kubeconfig == "" {
		config, err := rest.InClusterConfig()
		if err != nil {
			return nil, fmt.Errorf("required unless the command runs in a Pod with a service account: %w", err)
		}
		return config, nil
	}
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
	err := s.request("GET").Name(name).Do(ctx).Into(&secret)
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
	err := s.client.Get().Namespace(s.namespace).Resource("services").Name(name).Do(ctx).Into(&service)
	return net.ParseIP(service.Spec.ClusterIP), err
}

func (s *secretStore) create(ctx context.Context, secret *corev1.Secret) error {
	return s.request("POST").Body(secret).Do(ctx).Error()
}

func (s *secretStore) update(ctx context.Context, secret *corev1.Secret) error {
	return s.request("PUT").Name(secret.Name).Body(secret).Do(ctx).Error()
}

func (s *secretStore) request(method string) *rest.Request {
	return s.client.Verb(method).Namespace(s.namespace).Resource("secrets")
}

func stored(secret *corev1.Secret) bool { return secret.ResourceVersion != "" }
