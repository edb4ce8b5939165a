package serve

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/cmd/internal/dial"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/reload"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/memory"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/jwt"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// accessControl authenticates and authorizes requests. It reloads its token, JWT, RBAC and kubeconfig files when they change.
type accessControl struct {
	files         *reload.Reloader
	logger        hclog.Logger
	authenticator *expiryAuthenticator
	localRBAC     *rbac.Current // the RBAC rules that the node evaluates itself
	permissions   auth.Rights   // localRBAC, plus what the cluster in --authorization-kubeconfig allows
	clusterDialer dial.Dialer   // dials the kube-apiserver in --authorization-kubeconfig, and caches its IP addresses
	clusterHost   string        // the kube-apiserver host that clusterDialer dials; set whenever --authorization-kubeconfig is loaded
	accessReviews accessReviewStats
	issuers       jwt.Holder // the JWT issuers in --authentication-config
	rejections    *rejectionTracker
}

// loadAccessControl loads all access control files for the first time. It returns the errors of all files, joined.
func loadAccessControl(config Config, logger hclog.Logger) (*accessControl, error) {
	ac := &accessControl{
		files:         reload.New(logger),
		logger:        logger,
		authenticator: &expiryAuthenticator{auth.New(nil, config.AnonymousAuth), clientCertificates{logger: logger}},
		localRBAC:     rbac.NewCurrent(rbac.Shipped()),
		clusterDialer: dial.Dialer{Timeout: 30 * time.Second}, // the same timeout as client-go's default dialer
		rejections:    newRejectionTracker(logger),
	}
	ac.permissions = ac.localRBAC
	var errs []error
	if file := config.TokenAuthFile; file != "" {
		errs = append(errs, ac.watchFiles("token-auth-file", reload.Fixed(file), ac.loadTokens))
	}
	if config.AuthenticationConfig != "" {
		errs = append(errs, ac.addIssuers(config))
	}
	if path := config.RBACPath; path != "" {
		paths := func() ([]string, error) { return rbac.Files(path) }
		errs = append(errs, ac.watchFiles("rbac-path", paths, func(files []reload.File) error { return ac.loadManifests(path, files) }))
	}
	if config.Authorization.Kubeconfig != "" {
		errs = append(errs, ac.addDelegatedAuthorization(config))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return ac, nil
}

// watchFiles loads the files that a flag specifies, and registers them for reloading. If it fails, the node must not start.
func (ac *accessControl) watchFiles(flag string, paths func() ([]string, error), load func([]reload.File) error) error {
	if err := ac.files.Add(reload.Part{Name: flag, LogFields: []any{"flag", "--" + flag}, Paths: paths, Use: reload.WholeOnly(load)}); err != nil {
		return fmt.Errorf("--%s: %w", flag, err)
	}
	return nil
}

// start polls the files for changes until stop is called. stop waits for the last poll.
func (ac *accessControl) start() (stop func()) {
	ac.clusterDialer.Renew(context.Background(), ac.clusterHost, 0) // fill the DNS cache now, because DNS may be down when the first SubjectAccessReview is sent
	stopPolls := process.Background(context.Background(), func(ctx context.Context) { ac.files.Run(ctx, func() {}) })
	return func() {
		stopPolls()
		ac.issuers.Close()
	}
}

// certificateRecheckInterval is how often the client certificates of open connections are checked for revocation and expiry.
const certificateRecheckInterval = 5 * time.Second

// recheckClientCertificates closes API connections whose client certificates are no longer valid or trusted, until ctx is canceled.
func (ac *accessControl) recheckClientCertificates(ctx context.Context, clients *memory.Clients) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.Next(certificateRecheckInterval):
		}
		if closed := clients.CloseIf(ac.authenticator.CertificateLost); closed > 0 {
			ac.logger.Info("closed connections whose client certificates are revoked, expired or no longer trusted", "connections", closed)
		}
	}
}

func (ac *accessControl) loadTokens(files []reload.File) error {
	tokens, warnings, err := auth.ReadTokens(files[0].Data)
	if err != nil {
		return fmt.Errorf("%s: %w", files[0].Path, err)
	}
	if isBlank(files[0]) {
		return fmt.Errorf("%s: the file is empty. If you intend to accept no tokens, add a comment line (one that starts with #)", files[0].Path)
	}
	for _, warning := range warnings {
		ac.logger.Warn("token file has a suspicious entry", "file", files[0].Path, "warning", warning)
	}
	ac.authenticator.SetTokens(tokens)
	return nil
}

const maxRBACWarnings = 20

// loadManifests replaces the RBAC policy with one built from files, the contents of --rbac-path. On error, the previous policy stays in use.
func (ac *accessControl) loadManifests(path string, files []reload.File) error {
	manifests := &rbac.Manifests{}
	for _, file := range files {
		if isBlank(file) {
			return fmt.Errorf("%s: the file is empty. If you intend to grant no permissions, add a comment line (one that starts with #)", file.Path)
		}
		if err := manifests.Add(file.Path, file.Data); err != nil {
			return err
		}
	}
	// Fail if --rbac-path is a single file that is only input for a tool such as Kustomize, and has no RBAC objects itself. In a directory, such a
	// file only causes a warning, because a kustomization.yaml may remain after the last manifest was deleted.
	if unrendered := manifests.Unmade(); manifests.Count() == 0 && len(unrendered) > 0 && files[0].Path == path {
		return errors.New(unrendered[0])
	}
	policy, err := rbac.New(manifests)
	if err != nil {
		return err
	}
	for _, file := range manifests.Files {
		switch {
		case file.Objects == 0:
			ac.logger.Warn("file contains no Role, ClusterRole or binding, so it grants no permissions", "file", file.File, "kinds", file.Others)
		case len(file.Others) > 0:
			ac.logger.Info("ignoring objects in --rbac-path that are not Roles, ClusterRoles or bindings", "file", file.File, "kinds", file.Others)
		}
	}
	warnings := policy.Warnings()
	for _, warning := range warnings[:min(len(warnings), maxRBACWarnings)] {
		ac.logger.Warn("part of the RBAC manifests has no effect", "warning", warning)
	}
	if more := len(warnings) - maxRBACWarnings; more > 0 {
		ac.logger.Warn("more RBAC manifest warnings were omitted", "count", more)
	}
	ac.localRBAC.Set(policy)
	ac.logger.Info("loaded RBAC manifests", "objects", manifests.Count(), "files", len(files))
	return nil
}

// isBlank reports whether a file is empty or only whitespace. Callers reject such a file, because a failed script or a full disk may have left it.
func isBlank(file reload.File) bool {
	text, err := textfile.Text(file.Data)
	return err == nil && len(bytes.TrimSpace(text)) == 0
}
