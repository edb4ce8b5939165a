package serve

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/dial"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/reload"
	"github.com/leasehold/leasehold/cmd/leasehold/serve/internal/memory"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/jwt"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// identities authenticates and authorises requests by files that it reloads when they change.
type identities struct {
	files         *reload.Reloader
	logger        hclog.Logger
	authenticator *expiryAuthenticator
	rights        *rbac.Current // the node's own rules
	allRights     auth.Rights   // with those of --authorization-kubeconfig
	clusterDialer dial.Dialer
	clusterHost   string // the name that clusterDialer dials; written by each load of --authorization-kubeconfig
	reviews       reviews
	issuers       jwt.Holder
	rejected      *rejectionTracker
}

// openIdentities reads all files for the first time. The error joins the faults of all of them.
func openIdentities(config Config, logger hclog.Logger) (*identities, error) {
	who := &identities{
		files:         reload.New(logger),
		logger:        logger,
		authenticator: &expiryAuthenticator{auth.New(nil, config.AnonymousAuth), clientCertificates{logger: logger}},
		rights:        rbac.NewCurrent(rbac.Shipped()),
		clusterDialer: dial.Dialer{Timeout: 30 * time.Second}, // as in client-go
		rejected:      newRejectionTracker(logger),
	}
	who.allRights = who.rights
	var faults []error
	if file := config.TokenAuthFile; file != "" {
		faults = append(faults, who.add("token-auth-file", reload.Fixed(file), who.takeTokens))
	}
	if config.AuthenticationConfig != "" {
		faults = append(faults, who.addIssuers(config))
	}
	if path := config.RBACPath; path != "" {
		paths := func() ([]string, error) { return rbac.Files(path) }
		faults = append(faults, who.add("rbac-path", paths, func(files []reload.File) error { return who.takeManifests(path, files) }))
	}
	if config.Authorization.Kubeconfig != "" {
		faults = append(faults, who.addCluster(config))
	}
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	return who, nil
}

// add reads the files of a flag for the first time. After an error the node must not start.
func (who *identities) add(flag string, paths func() ([]string, error), use func([]reload.File) error) error {
	if err := who.files.Add(reload.Part{Name: flag, LogFields: []any{"flag", "--" + flag}, Paths: paths, Use: reload.WholeOnly(use)}); err != nil {
		return fmt.Errorf("--%s: %w", flag, err)
	}
	return nil
}

// start polls the files for changes until stop is called. stop waits for the last poll.
func (who *identities) start() (stop func()) {
	who.clusterDialer.Renew(context.Background(), who.clusterHost, 0) // now, because the first review may come with a failover
	stopPolls := process.Background(context.Background(), func(ctx context.Context) { who.files.Run(ctx, func() {}) })
	return func() {
		stopPolls()
		who.issuers.Close()
	}
}

// certificatesEvery is the period that auth.Authenticator.CertificateLost asks for.
const certificatesEvery = 5 * time.Second

// checkConnections closes the API connections that have lost their certificates, until ctx ends.
func (who *identities) checkConnections(ctx context.Context, clients *memory.Clients) {
	ticker := time.NewTicker(certificatesEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if closed := clients.CloseIf(who.authenticator.CertificateLost); closed > 0 {
			who.logger.Info("closed connections whose client certificates are revoked, expired or no longer trusted", "connections", closed)
		}
	}
}

func (who *identities) takeTokens(files []reload.File) error {
	tokens, warnings, err := auth.ReadTokens(files[0].Data)
	if err != nil {
		return fmt.Errorf("%s: %w", files[0].Path, err)
	}
	if isBlank(files[0]) {
		return fmt.Errorf("%s: the file is empty: to accept no tokens, leave a line that starts with #", files[0].Path)
	}
	for _, warning := range warnings {
		who.logger.Warn("token file has a suspicious entry", "file", files[0].Path, "warning", warning)
	}
	who.authenticator.SetTokens(tokens)
	return nil
}

// maxWarnings is how many warnings about rights are logged each time.
const maxWarnings = 20

// takeManifests replaces the policy by one made of all files of path. On an error the old policy stays in force.
func (who *identities) takeManifests(path string, files []reload.File) error {
	manifests := &rbac.Manifests{}
	for _, file := range files {
		if isBlank(file) {
			return fmt.Errorf("%s: the file is empty: to grant no permissions, leave a line that starts with #", file.Path)
		}
		if err := manifests.Add(file.Path, file.Data); err != nil {
			return err
		}
	}
	// In a directory this is only a warning, since a kustomization.yaml may outlast the last manifest.
	if unmade := manifests.Unmade(); manifests.Count() == 0 && len(unmade) > 0 && files[0].Path == path {
		return errors.New(unmade[0])
	}
	policy, err := rbac.New(manifests)
	if err != nil {
		return err
	}
	for _, file := range manifests.Files {
		switch {
		case file.Objects == 0:
			who.logger.Warn("file contains no Role, ClusterRole or binding, so it grants no permissions", "file", file.File, "kinds", file.Others)
		case len(file.Others) > 0:
			who.logger.Info("objects of other kinds are ignored", "file", file.File, "kinds", file.Others)
		}
	}
	warnings := policy.Warnings()
	for _, warning := range warnings[:min(len(warnings), maxWarnings)] {
		who.logger.Warn("part of the RBAC manifests has no effect", "warning", warning)
	}
	if more := len(warnings) - maxWarnings; more > 0 {
		who.logger.Warn("more RBAC manifest warnings were omitted", "count", more)
	}
	who.rights.Set(policy)
	who.logger.Info("loaded RBAC manifests", "objects", manifests.Count(), "files", len(files))
	return nil
}

// isBlank reports whether a file has only whitespace, as a failed script or a full disk leaves it.
func isBlank(file reload.File) bool {
	text, err := textfile.Text(file.Data)
	return err == nil && len(bytes.TrimSpace(text)) == 0
}
