package trust

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// From warnAhead before a certificate expires, a warning is logged every warnEvery.
const (
	warnAhead = 30 * 24 * time.Hour
	warnEvery = 24 * time.Hour
)

// expiry is when the first certificate of a file expires.
type expiry struct {
	certificate string
	file        File
	at          time.Time
}

func (k *Keeper) expiries() []expiry {
	peer := k.peer.current.Load()
	all := []expiry{
		{"server", k.config.Cert, soonest(certificates(k.server.current.Load()))},
		{"peer", k.config.PeerCert, soonest(certificates(peer.pair))},
		{"peer-ca", k.config.PeerCA, soonest(peer.authorities.certificates)},
	}
	if k.etcd != nil {
		all = append(all, expiry{k.etcd.name, k.config.EtcdCert, soonest(certificates(k.etcd.value()))})
	}
	if k.mainClient != nil {
		all = append(all, expiry{k.mainClient.name, k.config.MainEtcdCert, soonest(certificates(k.mainClient.value()))})
	}
	for _, s := range k.clientSources() {
		all = append(all, expiry{s.name, s.files[0], soonest(s.value().certificates)})
	}
	return all
}

// TellExpiry logs each certificate that has expired or ends soon. Run does so too, once a day.
func (k *Keeper) TellExpiry() { k.warn(k.now()) }

// warn logs each certificate that has expired or expires soon, once per warnEvery.
func (k *Keeper) warn(now time.Time) {
	for _, e := range k.expiries() {
		left := e.at.Sub(now)
		if left >= warnAhead {
			delete(k.warned, e.certificate)
			continue
		}
		if last, told := k.warned[e.certificate]; told && now.Sub(last) < warnEvery && !now.Before(last) {
			continue
		}
		k.warned[e.certificate] = now
		if left <= 0 {
			k.config.Logger.Error("certificate has expired: replace the file, no restart is needed", "certificate", e.certificate, "file", e.file, "expired", e.at)
			continue
		}
		k.config.Logger.Warn("certificate expires soon: replace the file, no restart is needed", "certificate", e.certificate, "file", e.file, "expires", e.at, "days", int(left/(24*time.Hour)))
	}
}

var (
	daysLeft = prometheus.NewDesc("leasehold_certificate_days_left",
		"Days until the first certificate in a file that is in use expires; negative after that.", []string{"certificate"}, nil)
	reloadFailures = prometheus.NewDesc("leasehold_certificate_reload_failures_total",
		"Failed reloads of changed certificate files.", []string{"certificate"}, nil)
	stale = prometheus.NewDesc("leasehold_certificate_stale",
		"1 if the certificate's files are invalid and their previous contents are still in use.", []string{"certificate"}, nil)
)

// Describe implements prometheus.Collector.
func (k *Keeper) Describe(descs chan<- *prometheus.Desc) {
	descs <- daysLeft
	descs <- reloadFailures
	descs <- stale
}

// Collect implements prometheus.Collector.
func (k *Keeper) Collect(metrics chan<- prometheus.Metric) {
	now := k.now()
	for _, e := range k.expiries() {
		metrics <- prometheus.MustNewConstMetric(daysLeft, prometheus.GaugeValue, e.at.Sub(now).Hours()/24, e.certificate)
	}
	for _, s := range k.files.Statuses() {
		isStale := 0.0
		if s.Fault != nil {
			isStale = 1
		}
		metrics <- prometheus.MustNewConstMetric(reloadFailures, prometheus.CounterValue, float64(s.Failures), s.Name)
		metrics <- prometheus.MustNewConstMetric(stale, prometheus.GaugeValue, isStale, s.Name)
	}
}
