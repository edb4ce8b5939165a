// Package settings fills a command's flags from the environment and from a YAML file. It also classifies the flags of leasehold serve, for
// the nodes that compare them and the commands that deliver them. It has two types of flags that pflag lacks: lists and NAME=VALUE pairs
// that ignore blanks and empty items.
//
// Every source uses the flag's own Set, so a value means the same in each. An invalid value, or a key of the file that is no
// flag, is an error that names the variable, or the file, line and key.
package settings
