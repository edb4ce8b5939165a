package serve

import (
	"os"
	"slices"

	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// joinFlags matter only until a node is a member.
var joinFlags = []string{"initial-cluster", "join", "join-as-nonvoter"}

// pendingKeys returns the keys of the configuration file whose values a restart would change, in order. access has those
// of them for which keepsAccess holds.
func (c *Config) pendingKeys(loaded loadedAccess) (keys, access []string, err error) {
	if c.flags == nil || c.podUID != "" { // a StatefulSet restarts its Pods itself
		return nil, nil, nil
	}
	next, err := c.reread()
	if err != nil {
		return nil, nil, err
	}
	next.flags.VisitAll(func(flag *pflag.Flag) {
		current := c.flags.Lookup(flag.Name)
		if current == nil || slices.Contains(joinFlags, flag.Name) || current.Value.String() == flag.Value.String() {
			return
		}
		if current.Changed || flag.Changed || flag.Name == "peer-advertise" { // which may come from initial-cluster
			keys = append(keys, flag.Name)
		}
	})
	for _, key := range keys {
		if c.keepsAccess(key, next, loaded) {
			access = append(access, key)
		}
	}
	return keys, access, nil
}

// reread returns the configuration of a restart with the same command line and environment. After an error it is incomplete.
func (c *Config) reread() (*Config, error) {
	if info, err := os.Stat(c.file); c.file == "" || err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
		return c, nil
	}
	next, flags := new(Config), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	next.register(flags)
	process.AddStdinFlag(flags, new(bool))
	flags.VisitAll(func(flag *pflag.Flag) {
		if !c.given(flag.Name) {
			return
		}
		if source := settings.Source(c.flags, flag.Name); source == "" || source == settings.Variable(flag.Name) {
			_ = flags.Set(flag.Name, c.flags.Lookup(flag.Name).Value.String()) // it was valid at the start
		}
	})
	flags.String("config", c.file, "")
	err := settings.Fill(flags, func(string) (string, bool) { return "", false })
	next.Complete()
	return next, err
}
