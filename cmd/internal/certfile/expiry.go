package certfile

import (
	"crypto/x509"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cmd/internal/expiry"
)

// warnEvery is the time between two warnings about a certificate that expires soon.
const warnEvery = 24 * time.Hour

// validity describes the certificate of a file that expires first.
type validity struct {
	certificate string
	file        File
	from, at    time.Time
}

func validityOf(name string, file File, all []*x509.Certificate) validity {
	v := validity{certificate: name, file: file, at: soonest(all)}
	for _, c := range all {
		if c.NotAfter.Equal(v.at) { // the last one counts: a leaf may have been shortened to end with its CA
			v.from = c.NotBefore
		}
	}
	return v
}

func (k *Keeper) expiries() []validity {
	peer := k.peer.current.Load()
	all := []validity{
		validityOf("server", k.config.Cert, certificates(k.server.current.Load())),
		validityOf("peer", k.config.PeerCert, certificates(peer.pair)),
		validityOf("peer-ca", k.config.PeerCA, peer.authorities.certificates),
	}
	if k.etcd != nil {
		all = append(all, validityOf(k.etcd.name, k.config.EtcdCert, certificates(k.etcd.value())))
	}
	if k.mainClient != nil {
		all = append(all, validityOf(k.mainClient.name, k.config.MainEtcdCert, certificates(k.mainClient.value())))
	}
	for _, s := range k.clientSources() {
		all = append(all, validityOf(s.name, s.files[0], s.value().certificates))
	}
	return all
}

// TellExpiry logs each certificate that has expired or ends soon. Run does so too, once a day.
func (k *Keeper) TellExpiry() { k.warn(k.now()) }

// warn logs each certificate that has expired or expires soon, once per warnEvery, and when it expires.
func (k *Keeper) warn(now time.Time) {
	for _, e := range k.expiries() {
		left := e.at.Sub(now)
		if left >= expiry.Notice(e.from, e.at) {
			delete(k.warned, e.certificate)
			continue
		}
		if last, told := k.warned[e.certificate]; told && now.Sub(last) < warnEvery && !now.Before(last) && last.Before(e.at) == (left > 0) {
			continue
		}
		k.warned[e.certificate] = now
		if left <= 0 {
			k.config.Logger.Error("certificate has expired: replace the file, no restart is needed", "certificate", e.certificate, "file", e.file, "expired", e.at,
				"remedy", expiry.Remedy(e.certificate))
			continue
		}
		k.config.Logger.Warn("certificate expires soon: replace the file, no restart is needed", "certificate", e.certificate, "file", e.file, "expires", e.at, "days", int(left/(24*time.Hour)),
			"remedy", expiry.Remedy(e.certificate))
	}
}

var (
	daysLeft = prometheus.NewDesc("leasehold_certificate_days_left",
		"For each file, days until its earliest certificate expiry; negative once a certificate has expired.", []string{"certificate"}, nil)
	warningDays = prometheus.NewDesc("leasehold_certificate_warning_days",
		"Threshold for expiry warnings: 30 days or a quarter of the certificate's lifetime, whichever is less.", []string{"certificate"}, nil)
	reloadFailures = prometheus.NewDesc("leasehold_certificate_reload_failures_total",
		"Failed reloads of changed certificate files.", []string{"certificate"}, nil)
	stale = prometheus.NewDesc("leasehold_certificate_stale",
		"1 if the certificate's files on disk are invalid. The node keeps using the last valid certificate.", []string{"certificate"}, nil)
)

// Describe implements prometheus.Collector.
func (k *Keeper) Describe(descs chan<- *prometheus.Desc) {
	descs <- daysLeft
	descs <- warningDays
	descs <- reloadFailures
	descs <- stale
}

// Collect implements prometheus.Collector.
func (k *Keeper) Collect(metrics chan<- prometheus.Metric) {
	now := k.now()
	for _, e := range k.expiries() {
		metrics <- prometheus.MustNewConstMetric(daysLeft, prometheus.GaugeValue, e.at.Sub(now).Hours()/24, e.certificate)
		metrics <- prometheus.MustNewConstMetric(warningDays, prometheus.GaugeValue, expiry.Notice(e.from, e.at).Hours()/24, e.certificate)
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
