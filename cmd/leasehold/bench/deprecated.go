package bench

import "github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"

// TargetOf returns the nodes of a kubeconfig, or its current context if it names no nodes.
//
// Deprecated: fill in a Target.
func TargetOf(file kubeconfig.File) (Target, error) {
	contexts := file.Nodes()
	if len(contexts) == 0 {
		current, err := file.Context("")
		if err != nil {
			return Target{}, err
		}
		contexts = append(contexts, current)
	}
	target := Target{Token: contexts[0].Token, TLS: contexts[0].TLS}
	for _, context := range contexts {
		target.URLs = append(target.URLs, context.URL)
	}
	return target, nil
}
