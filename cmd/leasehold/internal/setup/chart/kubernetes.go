package chart

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// kubeAPI is the kube-apiserver of this Pod's cluster. client-go's typed clients would link all types of Kubernetes.
type kubeAPI struct {
	client *http.Client
	url    string
}

var errNotFound = errors.New("not found")

func inCluster() (*kubeAPI, error) {
	config, err := rest.InClusterConfig()
	if err != nil {
		return nil, err
	}
	config.Timeout = 10 * time.Second
	client, err := rest.HTTPClientFor(config)
	return &kubeAPI{client, config.Host}, err
}

// do reads object with GET, writes it with PUT or POST, or sends it as the options of a DELETE.
func (a *kubeAPI) do(ctx context.Context, method, path string, object any) error {
	var body bytes.Buffer
	if method != http.MethodGet {
		if err := json.NewEncoder(&body).Encode(object); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, a.url+path, &body)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch {
	case response.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s: %w", path, errNotFound)
	case response.StatusCode != http.StatusOK && response.StatusCode != http.StatusCreated:
		var status metav1.Status
		_ = json.NewDecoder(response.Body).Decode(&status) // it only explains
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, status.Message)
	case method != http.MethodGet:
		return nil
	}
	return json.NewDecoder(response.Body).Decode(object)
}
