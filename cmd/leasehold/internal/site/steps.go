package site

import "fmt"

// plan is what remains to do once the files are written.
type plan struct {
	*Dir
	steps   []string // shell commands and comments, for standard output
	spent   []string // bundles that deliver.sh installs and deletes; without any, there is no such script
	adopts  bool     // the steps create the bundles by an adoption
	members bool     // the steps add or remove a node
}

// step adds a line of a shell script. Comments must have no quotes, lone brackets or operators: an interactive zsh does not take them
// for comments.
func (p *plan) step(format string, args ...any) {
	p.steps = append(p.steps, fmt.Sprintf(format, args...))
}
