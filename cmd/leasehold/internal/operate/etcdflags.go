package operate

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// etcdFlagsExample ends an example with the flags for kubeadm's etcd.
const etcdFlagsExample = `    --endpoints https://127.0.0.1:2379 \
    --cacert /etc/kubernetes/pki/etcd/ca.crt \
    --cert /etc/kubernetes/pki/apiserver-etcd-client.crt \
    --key /etc/kubernetes/pki/apiserver-etcd-client.key`

// etcdFlags say how to reach an etcd, and where kube-apiserver keeps its objects there.
type etcdFlags struct {
	endpoints         []string
	cacert, cert, key string
	timeout           time.Duration
	prefix            string
	all, etcdctl      *pflag.FlagSet   // the command's flags, and those that etcdctl has too
	filesFrom         *staticpod.Local // nil unless cacert, cert and key are the static Pod's
}

func (f *etcdFlags) register(flags *pflag.FlagSet) {
	f.all, f.etcdctl = flags, pflag.NewFlagSet("etcdctl", pflag.ContinueOnError)
	f.etcdctl.StringSliceVar(&f.endpoints, "endpoints", []string{"127.0.0.1:2379"}, "etcd endpoints, as URLs or host:port")
	f.etcdctl.StringVar(&f.cacert, "cacert", "", "CA file that verifies etcd's serving certificates")
	f.etcdctl.StringVar(&f.cert, "cert", "", "client certificate file for etcd")
	f.etcdctl.StringVar(&f.key, "key", "", "private key file for --cert")
	f.etcdctl.DurationVar(&f.timeout, "command-timeout", 30*time.Second, "timeout for each etcd request")
	f.etcdctl.VisitAll(func(flag *pflag.Flag) { flag.Usage += "; can also be set with $" + etcdctlVariable(flag) })
	flags.AddFlagSet(f.etcdctl)
	flags.StringVar(&f.prefix, "etcd-prefix", etcd.DefaultPrefix, "kube-apiserver's --etcd-prefix")
}

// readEnvironment fills the flags that were not given from etcdctl's variables.
func (f *etcdFlags) readEnvironment() error {
	var faults []error
	f.etcdctl.VisitAll(func(flag *pflag.Flag) {
		if value := os.Getenv(etcdctlVariable(flag)); value != "" && !flag.Changed {
			if err := flag.Value.Set(value); err != nil {
				faults = append(faults, fmt.Errorf("%s: %w", etcdctlVariable(flag), err))
			}
		}
	})
	return errors.Join(faults...)
}

// usePod fills what neither a flag nor a variable has set from the static Pod's settings. pod may be nil.
func (f *etcdFlags) usePod(pod *staticpod.Local) {
	if pod == nil {
		return
	}
	if !f.hasEndpoints() && len(pod.EtcdEndpoints) > 0 {
		f.endpoints = pod.EtcdEndpoints
	}
	if f.cacert+f.cert+f.key == "" {
		f.cacert, f.cert, f.key, f.filesFrom = pod.CA, pod.Cert, pod.Key, pod
	}
	if !f.all.Changed("etcd-prefix") {
		f.prefix = cmp.Or(pod.EtcdPrefix, f.prefix)
	}
}

func (f *etcdFlags) hasEndpoints() bool {
	endpoints := f.etcdctl.Lookup("endpoints")
	return endpoints.Changed || os.Getenv(etcdctlVariable(endpoints)) != ""
}

func (f *etcdFlags) validate() error {
	switch {
	case len(f.endpoints) == 0:
		return errors.New("--endpoints is required")
	case (f.cert == "") != (f.key == ""):
		return errors.New("--cert and --key must be used together")
	case f.timeout <= 0:
		return fmt.Errorf("--command-timeout: must be positive, not %s", f.timeout)
	}
	for _, endpoint := range f.endpoints {
		if strings.HasPrefix(endpoint, "unix:") || strings.HasPrefix(endpoint, "unixs:") {
			continue
		}
		if _, _, err := net.SplitHostPort(strings.TrimPrefix(strings.TrimPrefix(endpoint, "https://"), "http://")); err != nil {
			return fmt.Errorf("--endpoints: %q is not [https://]host:port; separate multiple endpoints with commas", endpoint)
		}
	}
	return nil
}

// tlsConfig returns nil if no file is named. The scheme of the endpoints then decides, as in etcdctl.
func (f *etcdFlags) tlsConfig() (*tls.Config, error) {
	if f.cacert == "" && f.cert == "" {
		return nil, nil
	}
	config := &tls.Config{}
	if f.cacert != "" {
		roots, err := certfile.ReadAuthorities(f.cacert)
		if err != nil {
			return nil, fmt.Errorf("--cacert: %w", err)
		}
		config.RootCAs = roots.Pool()
	}
	if f.cert != "" {
		pair, _, err := certfile.ReadPair(f.cert, f.key)
		if err != nil {
			return nil, fmt.Errorf("--cert and --key: %w", err)
		}
		config.Certificates = []tls.Certificate{*pair}
	}
	return config, nil
}

func etcdctlVariable(flag *pflag.Flag) string {
	return "ETCDCTL_" + strings.ToUpper(strings.ReplaceAll(flag.Name, "-", "_"))
}
