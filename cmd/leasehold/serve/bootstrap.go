package serve

import (
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

// bootstrapsAlone reports whether the next start, with an empty data directory, would form a cluster without asking another node.
// It reads the configuration file again, so that adding join there needs no restart.
func (c *Config) bootstrapsAlone() bool {
	if len(c.InitialCluster) != 1 || len(c.Join) > 0 {
		return false
	}
	var next Config
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	next.register(flags)
	flags.String("config", c.file, "")
	_ = setting.Fill(flags, func(string) (string, bool) { return "", false }) // an unreadable file sets nothing
	return len(next.Join) == 0
}
