package chart

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/httpapi/controllers"
)

// networkDelay is how long a Job repeats a request that does not get through. A new Pod can start before its network plugin admits it:
// https://kubernetes.io/docs/concepts/services-networking/network-policies/#pod-lifecycle
const networkDelay = 30 * time.Second

// kubeAPI is a kube-apiserver. client-go's typed clients would link all types of Kubernetes.
type kubeAPI struct {
	client   *rest.RESTClient
	patience time.Duration // how long a request is repeated while it cannot connect or is throttled
}

func inCluster() (*kubeAPI, error) {
	config, err := rest.InClusterConfig()
	if err != nil {
		return nil, err
	}
	return connect(config, networkDelay)
}

func connect(config *rest.Config, patience time.Duration) (*kubeAPI, error) {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, schema.GroupVersion{Version: "v1"})
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	config.Timeout, config.QPS = 30*time.Second, -1
	config.Dial = (&net.Dialer{Timeout: 10 * time.Second}).DialContext // so that dropped packets fail the dial, not the request
	client, err := rest.UnversionedRESTClientFor(config)
	return &kubeAPI{client, patience}, err
}

// do reads object with GET, writes it with PUT or POST, or sends it as a JSON patch or as the options of a DELETE. The functions of
// apierrors recognize a rejection.
func (a *kubeAPI) do(ctx context.Context, method, path string, object any) error {
	return repeat(ctx, a.patience, hadNoEffect, func() error { return a.doOnce(ctx, method, path, object) })
}

func (a *kubeAPI) doOnce(ctx context.Context, method, path string, object any) error {
	request := a.client.Verb(method).RequestURI(path).MaxRetries(0)
	if method != http.MethodGet {
		body, err := json.Marshal(object)
		if err != nil {
			return err
		}
		media := "application/json"
		if method == http.MethodPatch {
			media = "application/json-patch+json"
		}
		return request.SetHeader("Content-Type", media).Body(body).Do(ctx).Error()
	}
	result := request.Do(ctx)
	body, err := result.Raw()
	if err != nil {
		return result.Error() // it has the server's Status
	}
	return json.Unmarshal(body, object)
}

// hadNoEffect reports whether a request failed before the server began to execute it.
func hadNoEffect(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial" || apierrors.IsTooManyRequests(err)
}

// repeat calls try once a second, for as long as patience lasts and it returns an error that is temporary.
func repeat(ctx context.Context, patience time.Duration, temporary func(error) bool, try func() error) error {
	limit := time.Now().Add(patience)
	for {
		err := try()
		if err == nil || !temporary(err) || !time.Now().Before(limit) || ctx.Err() != nil {
			return err
		}
		controllers.Pause(ctx, time.Second)
	}
}
