package serve

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/httpapi/auth/jwt"
)

// addIssuers makes the node accept tokens by --authentication-config. That file and those of --jwks-file are one part: they are
// reloaded together or not at all.
func (who *identities) addIssuers(config Config) error {
	who.issuers.Logger = who.logger
	urls := slices.Sorted(maps.Keys(config.JWKSFiles))
	paths := func() ([]string, error) {
		all := []string{config.AuthenticationConfig}
		for _, url := range urls {
			all = append(all, config.JWKSFiles[url])
		}
		return all, nil
	}
	return who.add("authentication-config", paths, func(files []reloadedFile) error {
		keys := make(map[string][]byte)
		for i, url := range urls {
			keys[url] = files[i+1].data
		}
		return who.takeIssuers(config, files[0], keys)
	})
}

func (who *identities) takeIssuers(config Config, file reloadedFile, keys map[string][]byte) error {
	parsed, err := jwt.Parse(file.data, keys)
	if err != nil {
		var ofKeys *jwt.KeysError
		if errors.As(err, &ofKeys) {
			return fmt.Errorf("%s (--jwks-file): %w", config.JWKSFiles[ofKeys.Issuer], err)
		}
		if errors.Is(err, jwt.ErrEmpty) {
			return fmt.Errorf("%s: %w: to have no tokens of issuers, leave --authentication-config out", file.path, err)
		}
		return fmt.Errorf("%s: %w", file.path, err)
	}
	if parsed.Anonymous != nil && config.AnonymousAuth {
		return fmt.Errorf("%s: anonymous: %w", file.path, errors.New("must not be set beside --anonymous-auth"))
	}
	for _, warning := range parsed.Warnings() {
		who.logger.Warn("an issuer may give more rights than it should", "file", file.path, "warning", warning)
	}
	if config.offline {
		return nil
	}
	issuers, err := who.issuers.Set(parsed)
	if err != nil {
		return fmt.Errorf("%s: %w", file.path, err)
	}
	who.authenticator.SetIssuers(issuers)
	if parsed.Anonymous == nil {
		who.authenticator.SetAnonymous(config.AnonymousAuth, nil)
		return nil
	}
	var only []string
	for _, condition := range parsed.Anonymous.Conditions {
		only = append(only, condition.Path)
	}
	who.authenticator.SetAnonymous(parsed.Anonymous.Enabled, only)
	return nil
}

var issuerReady = prometheus.NewDesc("leasehold_token_issuer_ready", "Whether the keys of an issuer of --authentication-config have been read, so that its configured rules are in force.", []string{"issuer"}, nil)

// Describe implements prometheus.Collector.
func (who *identities) Describe(descs chan<- *prometheus.Desc) {
	who.reloads.Describe(descs)
	descs <- issuerReady
	descs <- reviewsTotal
}

// Collect implements prometheus.Collector.
func (who *identities) Collect(metrics chan<- prometheus.Metric) {
	who.reloads.Collect(metrics)
	who.reviews.collect(metrics)
	for url, err := range who.issuers.Health() {
		ready := 0.0
		if err == nil {
			ready = 1
		}
		metrics <- prometheus.MustNewConstMetric(issuerReady, prometheus.GaugeValue, ready, url)
	}
}
