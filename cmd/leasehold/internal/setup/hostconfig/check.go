package hostconfig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

// Checks has the code with which a node and its proxies start.
type Checks struct {
	Node       bundle.Checker // on any machine
	NodeOnHost bundle.Checker
	Proxy      func() *cobra.Command
}

// Anywhere is a bundle.Checker for the node and the proxies. It ignores the files that only the host has.
func (c Checks) Anywhere(settingsFile string, warnings io.Writer) error {
	faults := []error{c.Node(settingsFile, warnings)}
	copies := filepath.Join(settingsFile, "../..")
	for _, env := range []string{bundle.ProxyEnv, bundle.EtcdProxyEnv} {
		if data, err := os.ReadFile(filepath.Join(copies, env)); err == nil {
			if err := c.checkProxy(data, copies); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
				faults = append(faults, fmt.Errorf("%s: %w", filepath.Base(env), err))
			}
		}
	}
	return errors.Join(faults...)
}

// checkProxy validates the flags in an EnvironmentFile. The files of bundles are read from copies instead of /etc.
func (c Checks) checkProxy(env []byte, copies string) error {
	command, arguments := c.Proxy(), bundle.ProxyArguments(env)
	flags := command.Flags()
	flags.SetOutput(io.Discard)
	for k, argument := range arguments {
		if strings.Contains(argument, "#") {
			return fmt.Errorf("systemd passes %q to the proxy; put a comment on a line of its own", strings.Join(arguments[k:], " "))
		}
		for _, name := range []string{bundle.ProxyCA, bundle.ProxyKubeconfig} {
			if before, ok := strings.CutSuffix(argument, "/etc/"+name); ok {
				arguments[k] = before + filepath.Join(copies, name)
			}
		}
	}
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	if flags.NArg() > 0 || flags.Changed("check") || flags.Changed(process.StdinFlag) {
		return fmt.Errorf("the proxy would exit at once with the arguments %q", bundle.ProxyArguments(env))
	}
	return errors.Join(flags.Set("check", "true"), command.RunE(command, nil))
}

// proxyFlags returns the values of the flags in an EnvironmentFile, as far as they are valid.
func (c Checks) proxyFlags(env []byte) func(flag string) string {
	flags := c.Proxy().Flags()
	flags.SetOutput(io.Discard)
	_ = flags.Parse(bundle.ProxyArguments(env)) // Anywhere reports an error
	return func(flag string) string { return flags.Lookup(flag).Value.String() }
}

// checkStart returns an error if the node or a proxy could not start on this host once the bundle is installed.
func (i *installer) checkStart(ctx context.Context) (warnings string, err error) {
	node := i.service(ctx, "leasehold", bundle.User)
	actual, faults := i.actualPaths(node)
	listeners := i.nodeListeners(ctx, node)
	temporary := "" // the service's user may have no access to that of root
	if node.user != "" {
		temporary = "/tmp"
	}
	faults = append(faults, node.run(func() (err error) {
		warnings, err = i.next.CheckIn(temporary, actual, func(settingsFile string, warnings io.Writer) error {
			return withoutEtcdClient(i.checks.NodeOnHost(settingsFile, warnings))
		})
		return err
	}))
	for _, env := range []string{bundle.ProxyEnv, bundle.EtcdProxyEnv} {
		if i.next.Content[env] == nil {
			continue
		}
		current, next := i.checks.proxyFlags(i.current[env]), i.checks.proxyFlags(i.next.Content[env])
		proxy := i.service(ctx, bundle.ProxyService(env), "nobody") // it has a DynamicUser
		for _, flag := range []string{"kubeconfig", "ca-file"} {
			if file := next(flag); file != "" && i.next.Content[strings.TrimPrefix(file, "/etc/")] == nil {
				faults = append(faults, proxy.canRead(flag, i.resolve(file)))
			}
		}
		if i.host.Node == "" || current("listen") == next("listen") && current("metrics-listen") == next("metrics-listen") {
			continue // the proxy may not be in use, and its port may belong to another program
		}
		used := current("listen") + " " + current("metrics-listen") + " " + proxy.arguments()
		for _, flag := range []string{"listen", "metrics-listen"} {
			if next(flag) != "" {
				listeners = append(listeners, listener{proxy, flag, next(flag), hasPort(used, next(flag))})
			}
		}
	}
	if i.root == "" {
		faults = append(faults, checkListeners(listeners))
	}
	return warnings, errors.Join(faults...)
}

// withoutEtcdClient omits the absence of the pair that kubeadm creates after the first installation.
func withoutEtcdClient(err error) error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return err
	}
	return errors.Join(slices.DeleteFunc(joined.Unwrap(), func(err error) bool {
		return errors.Is(err, fs.ErrNotExist) && strings.Contains(err.Error(), bundle.EtcdClient)
	})...)
}

// actualPaths returns, for bundle.CheckIn, the paths in the settings that the installation neither writes nor creates.
func (i *installer) actualPaths(node service) (actual map[string]string, faults []error) {
	actual = map[string]string{}
	for key, file := range i.settings.Paths() {
		path, name := i.resolve(file), i.home.Name(i.home.Relative(file))
		if dir := bundle.OutputDir(key, file); bundle.IsOutput(key) && i.isVolatile(dir) {
			faults = append(faults, node.fault(key, fmt.Errorf("systemd or a reboot deletes %s; use a permanent directory", dir)))
			continue
		}
		if node.hides(path) {
			faults = append(faults, node.errHidden(key, path))
			continue
		}
		switch dir := bundle.OutputDir(key, path); {
		case !bundle.IsOutput(key):
			changed := slices.DeleteFunc(slices.Clone(i.changed), func(other string) bool { return other != name && filepath.Dir(other) != name })
			for _, replaced := range changed {
				if i.current[replaced] != nil && i.next.Content[replaced] != nil { // it keeps its owner and mode
					faults = append(faults, node.canRead(key, i.path(replaced)))
				}
			}
			if len(changed) > 0 || name == i.home.Name(bundle.RightsDir) && !durable.Exists(path) {
				continue
			}
		case !i.home.Packaged():
		case !durable.Exists(dir):
			faults = append(faults, node.canCreate(key, dir))
			continue
		case slices.Contains(systemdDirs, dir) && node.access(dir, unix.W_OK) != nil:
			continue
		}
		actual[file] = path
	}
	return actual, faults
}

// isVolatile reports whether a reboot empties a directory of the settings. Without the package, a node may lie in such a place as a whole,
// as for a test.
func (i *installer) isVolatile(dir string) bool {
	if i.home.Packaged() || filepath.IsAbs(dir) {
		return leadsInto(volatile, dir)
	}
	home, _ := filepath.Abs(i.path(string(i.home))) // it fails only without a working directory
	target, _ := filepath.Abs(i.resolve(dir))
	return leadsInto(volatile, target) && !leadsInto(volatile, home)
}

// systemdDirs are given to the node's user at each start of leasehold.service.
var systemdDirs = []string{"/var/lib/leasehold", "/var/lib/leasehold-backups", "/var/log/leasehold"}

// listener is an address at which a service will listen.
type listener struct {
	service
	flag, address string
	own           bool // the service itself may have the port now
}

func (i *installer) nodeListeners(ctx context.Context, node service) (all []listener) {
	keys := slices.DeleteFunc(settings.Keys(), func(key string) bool { return !settings.Of(key).Listener() })
	current, used := i.hostSettings(), ""
	for _, key := range keys {
		used += current.Value(key) + " "
	}
	for _, key := range keys {
		address := i.settings.Value(key)
		if address == "" {
			continue
		}
		own := hasPort(used, address) || i.host.Node == "" && i.removed != ""
		if !own && i.host.Node != "" { // the change may undo one that still awaits a restart
			status := i.status(ctx)
			own = status != nil && slices.Contains(status.PendingKeys, key)
		}
		all = append(all, listener{node, key, address, own})
	}
	return all
}

// hasPort reports whether a list of words has an address with the same port.
func hasPort(words, address string) bool {
	return strings.Contains(words+" ", address[max(0, strings.LastIndex(address, ":")):]+" ")
}

func (l listener) overlaps(other listener) bool {
	host, port, _ := net.SplitHostPort(l.address) // opening it reports an error
	otherHost, otherPort, _ := net.SplitHostPort(other.address)
	isAny := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	return port == otherPort && port != "0" && (host == otherHost || isAny(host) || isAny(otherHost))
}

// checkListeners opens and closes each port. For a port that its service may have, it tries only the host.
func checkListeners(all []listener) error {
	var faults []error
	for k, l := range all {
		address := l.address
		if host, _, err := net.SplitHostPort(address); err == nil && l.own {
			address = net.JoinHostPort(host, "0")
		}
		if strings.Contains(l.properties["AmbientCapabilities"], "cap_net_bind_service") {
			l.user = ""
		}
		var opened net.Listener
		err := l.run(func() (err error) {
			opened, err = net.Listen("tcp", address)
			return err
		})
		if err == nil {
			opened.Close()
			if j := slices.IndexFunc(all[:k], l.overlaps); j >= 0 {
				err = fmt.Errorf("%s overlaps with the address of %s", l.address, all[j].flag)
			}
		}
		faults = append(faults, l.fault(l.flag, err))
	}
	return errors.Join(faults...)
}
