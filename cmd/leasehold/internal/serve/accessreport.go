package serve

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// unusable returns the flags whose files cannot be used now, so that an older state of them is in force.
func (ac *accessControl) unusable() []admin.UnusableFile {
	var all []admin.UnusableFile
	for _, s := range ac.files.Statuses() {
		if s.Fault != nil {
			all = append(all, admin.UnusableFile{Flag: s.Name, Reason: s.Fault.Error()})
		}
	}
	return all
}

// inForce returns, for each flag, a digest of the files that are in force.
//
// Only members of the cluster may learn the digests: from the digest of a token file, short tokens can be found by trying.
func (ac *accessControl) inForce() map[string]string {
	all := make(map[string]string)
	for _, s := range ac.files.Statuses() {
		all[s.Name] = s.Digest
	}
	return all
}

var (
	reloadFailures = prometheus.NewDesc("leasehold_config_reload_failures_total", "Failed reloads of changed configuration files.", []string{"flag"}, nil)
	reloadStale    = prometheus.NewDesc("leasehold_config_stale", "1 if a configuration file was changed and is now invalid; the node still uses the file's previous contents.", []string{"flag"}, nil)
	reloadSuccess  = prometheus.NewDesc("leasehold_config_last_success_timestamp_seconds", "When a configuration file was last loaded, as a Unix timestamp.", []string{"flag"}, nil)
	issuerReady    = prometheus.NewDesc("leasehold_token_issuer_ready", "Whether the keys of a JWT (OIDC) issuer in --authentication-config have been loaded. Without keys, the node rejects the issuer's tokens.", []string{"issuer"}, nil)
	clientDaysLeft = prometheus.NewDesc("leasehold_client_certificate_days_left",
		"Days until a user's most recently used client certificate expires; negative once expired. Only certificates close to expiry are reported, for at most 100 users.", []string{"user"}, nil)
)

// Describe implements prometheus.Collector.
func (ac *accessControl) Describe(descs chan<- *prometheus.Desc) {
	descs <- reloadFailures
	descs <- reloadStale
	descs <- reloadSuccess
	descs <- issuerReady
	descs <- reviewsTotal
	descs <- clientDaysLeft
}

// Collect implements prometheus.Collector.
func (ac *accessControl) Collect(metrics chan<- prometheus.Metric) {
	for _, s := range ac.files.Statuses() {
		stale := 0.0
		if s.Fault != nil {
			stale = 1
		}
		metrics <- prometheus.MustNewConstMetric(reloadFailures, prometheus.CounterValue, float64(s.Failures), s.Name)
		metrics <- prometheus.MustNewConstMetric(reloadStale, prometheus.GaugeValue, stale, s.Name)
		metrics <- prometheus.MustNewConstMetric(reloadSuccess, prometheus.GaugeValue, float64(s.Loaded.UnixMilli())/1000, s.Name)
	}
	ac.accessReviews.collect(metrics)
	now := time.Now()
	for _, c := range ac.authenticator.clients.expiring(now) {
		metrics <- prometheus.MustNewConstMetric(clientDaysLeft, prometheus.GaugeValue, c.Expires.Sub(now).Hours()/24, c.User)
	}
	for url, err := range ac.issuers.Health() {
		ready := 0.0
		if err == nil {
			ready = 1
		}
		metrics <- prometheus.MustNewConstMetric(issuerReady, prometheus.GaugeValue, ready, url)
	}
}
