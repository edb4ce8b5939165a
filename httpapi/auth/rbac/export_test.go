package rbac

// Dangling names the bindings of missing roles. They give no right.
func (p *Policy) Dangling() []string { return p.dangling }
