package serve

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/reload"
	"github.com/leasehold/leasehold/httpapi/auth/jwt"
)

// issuerKeysFile is in the data directory. All versions ignore names with a leading dot when they decide whether that is empty.
const issuerKeysFile = ".issuer-keys"

// addIssuers makes the node accept tokens by --authentication-config. That file and those of --jwks-file are one part: they are
// reloaded together or not at all.
func (ac *accessControl) addIssuers(config Config) error {
	ac.issuers.Logger = ac.logger
	if config.DataDir != "" {
		ac.issuers.KeyFile = filepath.Join(config.DataDir, issuerKeysFile)
	}
	urls := slices.Sorted(maps.Keys(config.JWKSFiles))
	paths := []string{config.AuthenticationConfig}
	for _, url := range urls {
		paths = append(paths, config.JWKSFiles[url])
	}
	return ac.watchFiles("authentication-config", reload.Fixed(paths...), func(files []reload.File) error {
		keys := make(map[string][]byte)
		for i, url := range urls {
			keys[url] = files[i+1].Data
		}
		return ac.takeIssuers(config, files[0], keys)
	})
}

func (ac *accessControl) takeIssuers(config Config, file reload.File, keys map[string][]byte) error {
	parsed, err := jwt.Parse(file.Data, keys)
	if err != nil {
		var ofKeys *jwt.KeysError
		if errors.As(err, &ofKeys) {
			return fmt.Errorf("%s (--jwks-file): %w", config.JWKSFiles[ofKeys.Issuer], err)
		}
		if errors.Is(err, jwt.ErrEmpty) {
			return fmt.Errorf("%s: %w: to disable JWT authentication, omit --authentication-config", file.Path, err)
		}
		return fmt.Errorf("%s: %w", file.Path, err)
	}
	if parsed.Anonymous != nil && config.AnonymousAuth {
		return fmt.Errorf("%s: anonymous: %w", file.Path, errors.New("must not be set together with --anonymous-auth"))
	}
	for _, warning := range parsed.Warnings() {
		ac.logger.Warn("a JWT issuer may grant more permissions than intended", "file", file.Path, "warning", warning)
	}
	if config.offline {
		return nil
	}
	issuers, err := ac.issuers.Set(parsed)
	if err != nil {
		return fmt.Errorf("%s: %w", file.Path, err)
	}
	ac.authenticator.SetIssuers(issuers)
	if parsed.Anonymous == nil {
		ac.authenticator.SetAnonymous(config.AnonymousAuth, nil)
		return nil
	}
	var only []string
	for _, condition := range parsed.Anonymous.Conditions {
		only = append(only, condition.Path)
	}
	ac.authenticator.SetAnonymous(parsed.Anonymous.Enabled, only)
	return nil
}

// issuerProblems returns the issuers whose keys are missing or could not be refreshed, in order.
func (s *statusReporter) issuerProblems() (all []admin.IssuerProblem) {
	missing, failed := s.access.issuers.Health(), s.access.issuers.FetchErrors()
	for _, url := range slices.Sorted(maps.Keys(missing)) {
		if err := cmp.Or(failed[url], missing[url]); err != nil {
			lacks := missing[url] != nil
			all = append(all, admin.IssuerProblem{URL: url, Reason: err.Error(), NoKeys: lacks, KeysElsewhere: lacks && s.peerSettings.peerMayHaveKeys(url)})
		}
	}
	return all
}
