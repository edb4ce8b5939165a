package kubernetes

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// address is a place where kube-apiserver reaches Leasehold.
type address struct {
	host   string
	port   uint64
	family string // IPv4 or IPv6; empty for what an EndpointSlice cannot hold: a name or a loopback address
}

// serviceObjects returns a Service of type ExternalName, or one without a selector and its EndpointSlice.
func (a API) serviceObjects(addresses []address) []fields {
	first := addresses[0]
	service := fields{"apiVersion": "v1", "kind": "Service", "metadata": fields{"name": a.Service, "namespace": a.Namespace}}
	if first.family == "" {
		service["spec"] = fields{"type": "ExternalName", "externalName": first.host}
		return []fields{service}
	}
	ports := []fields{{"name": "https", "port": first.port, "protocol": "TCP"}}
	service["spec"] = fields{"type": "ClusterIP", "ipFamilies": []string{first.family}, "ports": ports}
	var endpoints []fields
	for _, one := range addresses {
		endpoints = append(endpoints, fields{"addresses": []string{one.host}, "conditions": fields{"ready": true}})
	}
	labels := fields{"kubernetes.io/service-name": a.Service, "endpointslice.kubernetes.io/managed-by": "leasehold"}
	return []fields{service, {
		"apiVersion":  "discovery.k8s.io/v1",
		"kind":        "EndpointSlice",
		"metadata":    fields{"name": a.Service, "namespace": a.Namespace, "labels": labels},
		"addressType": first.family,
		"ports":       ports,
		"endpoints":   endpoints,
	}}
}

// parseAddresses returns at least one address, and only such as one Service can hold together.
func parseAddresses(texts []string) ([]address, error) {
	if len(texts) == 0 {
		return nil, errors.New("is required: the host:port at which kube-apiserver reaches Leasehold")
	}
	var all []address
	for _, text := range texts {
		next, err := parseAddress(text)
		if err != nil {
			return nil, err
		}
		all = append(all, next)
		switch {
		case next.family == "" && len(texts) > 1:
			return nil, fmt.Errorf("%s cannot be combined with other addresses, because it is a DNS name or a loopback address: "+
				"specify one load balancer, or the nodes' IP addresses", next.host)
		case next.family != all[0].family || next.port != all[0].port:
			return nil, fmt.Errorf("%s and %s must have the same port and IP family", texts[0], text)
		}
	}
	return all, nil
}

func parseAddress(text string) (address, error) {
	host, digits, err := net.SplitHostPort(strings.TrimSuffix(strings.TrimPrefix(text, "https://"), "/"))
	if err != nil {
		return address{}, fmt.Errorf("%q is not host:port", text)
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || port == 0 {
		return address{}, fmt.Errorf("the port of %q is not between 1 and 65535", text)
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		host = strings.ToLower(host)
		if len(validation.IsDNS1123Subdomain(strings.TrimSuffix(host, "."))) > 0 {
			return address{}, fmt.Errorf("%q is neither a DNS name nor an IP address", host)
		}
		return address{host: host, port: port}, nil
	}
	switch ip = ip.Unmap(); {
	case ip == netip.IPv6Loopback():
		return address{host: "localhost", port: port}, nil
	case ip.IsLoopback():
		return address{host: ip.String(), port: port}, nil
	case !ip.IsGlobalUnicast() || ip.Zone() != "":
		return address{}, fmt.Errorf("a Service cannot point to %s: specify an address at which other hosts reach the node", host)
	case ip.Is4():
		return address{ip.String(), port, "IPv4"}, nil
	}
	return address{ip.String(), port, "IPv6"}, nil
}
