package serve

import (
	"errors"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
)

// loadReloadableFiles loads the certificates and the access control files for the first time. It returns the errors of all files, joined.
func loadReloadableFiles(config Config, logger hclog.Logger) (*certfile.Keeper, *accessControl, error) {
	keeper, certificates := openTrust(config, logger)
	who, rights := loadAccessControl(config, logger.Named("identity"))
	return keeper, who, errors.Join(certificates, rights)
}

// reloadNode returns a function that reloads all files that a node can reload without a restart. The
// certfile.Keeper and the accessControl log the result.
func reloadNode(keeper *certfile.Keeper, who *accessControl, logger hclog.Logger) func() {
	return func() {
		logger.Info("SIGHUP: reloading certificates, tokens, RBAC and authentication configuration; flag changes require a restart")
		keeper.Reload()
		who.files.Ask()
	}
}

// openTrust reads the certificates and authorities that the flags name.
func openTrust(config Config, logger hclog.Logger) (*certfile.Keeper, error) {
	oldest, err := certfile.MinVersion(config.TLSMinVersion)
	if err != nil {
		return nil, err
	}
	return certfile.Open(certfile.Config{
		ID:          config.ID,
		Cert:        certfile.File{Flag: "tls-cert-file", Path: config.TLSCertFile},
		Key:         certfile.File{Flag: "tls-private-key-file", Path: config.TLSKeyFile},
		ClientCA:    certfile.File{Flag: "client-ca-file", Path: config.ClientCAFile},
		PeerCert:    certfile.File{Flag: "peer-cert-file", Path: config.PeerCertFile},
		PeerKey:     certfile.File{Flag: "peer-key-file", Path: config.PeerKeyFile},
		PeerCA:      certfile.File{Flag: "peer-ca-file", Path: config.PeerCAFile},
		Revocations: certfile.File{Flag: "revocation-file", Path: config.RevocationFile},
		MinVersion:  oldest,
		PreferHTTP2: config.PreferHTTP2,
		Logger:      logger.Named("tls"),

		EtcdCert:        certfile.File{Flag: "etcd-cert-file", Path: config.Etcd.CertFile},
		EtcdKey:         certfile.File{Flag: "etcd-key-file", Path: config.Etcd.KeyFile},
		EtcdClientCA:    certfile.File{Flag: "etcd-client-ca-file", Path: config.Etcd.ClientCAFile},
		MainEtcdCert:    certfile.File{Flag: "move-etcd-cert", Path: config.Move.Cert},
		MainEtcdKey:     certfile.File{Flag: "move-etcd-key", Path: config.Move.Key},
		MainEtcdCA:      certfile.File{Flag: "move-etcd-cacert", Path: config.Move.CACert},
		FrontProxyCA:    certfile.File{Flag: "requestheader-client-ca-file", Path: config.RequestHeader.ClientCAFile},
		FrontProxyNamed: len(config.RequestHeader.Names) > 0,
		SharedCA:        config.SharedCA,
	})
}
