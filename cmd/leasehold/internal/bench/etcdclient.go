package bench

import (
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net/url"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
)

// Etcd says how to reach a server of etcd's protocol.
type Etcd struct {
	Endpoints                 []string // URLs
	CAFile, CertFile, KeyFile string
	// Prefix begins the keys on a server that takes only kube-apiserver's.
	Prefix string
}

// dial returns n connections, spread evenly over the endpoints. Each connects when first used.
func (e Etcd) dial(n int) ([]*grpc.ClientConn, error) {
	if len(e.Endpoints) == 0 {
		return nil, errors.New("--etcd-endpoints is required for the modes etcd-renew and etcd-list")
	}
	config, err := e.tlsConfig()
	if err != nil {
		return nil, err
	}
	schemes := map[string]credentials.TransportCredentials{"http": insecure.NewCredentials(), "https": credentials.NewTLS(config)}
	urls := make([]*url.URL, len(e.Endpoints))
	for i, endpoint := range e.Endpoints {
		if urls[i], err = url.Parse(endpoint); err != nil || schemes[urls[i].Scheme] == nil || urls[i].Port() == "" {
			return nil, fmt.Errorf("--etcd-endpoints: invalid URL %q; must be https://HOST:PORT or http://HOST:PORT", endpoint)
		}
	}
	connections := make([]*grpc.ClientConn, n)
	for i := range connections {
		u := urls[i%len(urls)]
		connections[i], err = grpc.NewClient("passthrough:///"+u.Host, grpc.WithTransportCredentials(schemes[u.Scheme]),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
		if err != nil {
			return nil, err
		}
	}
	return connections, nil
}

func (e Etcd) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if e.CAFile != "" {
		authorities, err := certfile.ReadAuthorities(e.CAFile)
		if err != nil {
			return nil, fmt.Errorf("--etcd-cafile: %w", err)
		}
		config.RootCAs = authorities.Pool()
	}
	if (e.CertFile == "") != (e.KeyFile == "") {
		return nil, errors.New("--etcd-certfile and --etcd-keyfile must be used together")
	}
	if e.CertFile != "" {
		certificate, _, err := certfile.ReadPair(e.CertFile, e.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("--etcd-certfile and --etcd-keyfile: %w", err)
		}
		config.Certificates = []tls.Certificate{*certificate}
	}
	return config, nil
}
