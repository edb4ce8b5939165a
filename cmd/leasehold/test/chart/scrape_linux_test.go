package chart

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

type serviceMonitorSpec struct {
	JobLabel  string
	Selector  metav1.LabelSelector
	Endpoints []struct {
		Port, Scheme, Path string
		TLSConfig          struct {
			ServerName string
			CA, Cert   struct{ Secret corev1.SecretKeySelector }
			KeySecret  corev1.SecretKeySelector
		}
	}
}

// scrape returns the request that Prometheus sends to each pod for the ServiceMonitor, and the label job.
func (c *cluster) scrape(t *testing.T) (r request, job string) {
	monitor := only[struct{ Spec serviceMonitorSpec }](t, c.objects, "ServiceMonitor").Spec
	services := slices.DeleteFunc(ofKind[corev1.Service](t, c.objects, "Service"), func(service corev1.Service) bool {
		return !selects(monitor.Selector.MatchLabels, service.Labels)
	})
	require.Len(t, services, 1, "each pod is scraped once")
	value := func(at corev1.SecretKeySelector) []byte { return c.api.secret(t, at.Name)[at.Key] }
	endpoint := monitor.Endpoints[0]
	config := endpoint.TLSConfig
	secret := files{"ca.crt": value(config.CA.Secret), "tls.crt": value(config.Cert.Secret), "tls.key": value(config.KeySecret)}
	r = request{scheme: endpoint.Scheme, path: endpoint.Path, tls: clientTLS(t, config.ServerName, secret)}
	for _, port := range services[0].Spec.Ports {
		if port.Name == endpoint.Port {
			r.port = port.TargetPort.String()
		}
	}
	return r, services[0].Labels[monitor.JobLabel]
}
