package serve

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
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
	// At the start, a --jwks-file without an issuer is a mistake. At a reload, the issuer was removed, and the flag cannot change
	// until a restart. The issuer's tokens must be rejected then, whether or not its key file still exists.
	started := false
	paths := func() ([]string, error) {
		all := []string{config.AuthenticationConfig}
		for _, url := range slices.Sorted(maps.Keys(config.JWKSFiles)) {
			if _, err := os.Stat(config.JWKSFiles[url]); err == nil || !started {
				all = append(all, config.JWKSFiles[url])
			}
		}
		return all, nil
	}
	err := ac.watchFiles("authentication-config", paths, func(files []reload.File) error {
		keyFiles := config.JWKSFiles
		if started {
			keyFiles = ofListedIssuers(keyFiles, files[0])
		}
		keys := make(map[string][]byte)
		for url, path := range keyFiles {
			i := slices.IndexFunc(files, func(file reload.File) bool { return file.Path == path })
			if i < 0 {
				return fmt.Errorf("%s (--jwks-file): the file is missing or cannot be accessed", path)
			}
			keys[url] = files[i].Data
		}
		return ac.takeIssuers(config, files[0], keys)
	})
	started = true
	return err
}

// ofListedIssuers returns the entries of keyFiles whose issuer is in an AuthenticationConfiguration.
func ofListedIssuers(keyFiles map[string]string, file reload.File) map[string]string {
	parsed, err := jwt.Parse(file.Data, nil)
	if err != nil {
		return nil // takeIssuers reports the error
	}
	listed := make(map[string]string)
	for _, entry := range parsed.JWT {
		if path, ok := keyFiles[entry.Issuer.URL]; ok {
			listed[entry.Issuer.URL] = path
		}
	}
	return listed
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
