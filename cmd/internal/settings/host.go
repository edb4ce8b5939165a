package settings

import "os"

// UsualFile is a node's YAML file on a host that was set up as in docs/operations/install.md.
const UsualFile = "/etc/leasehold/serve.yaml"

// InPod reports whether the process runs in a node's container of the Helm chart.
func InPod() bool { return os.Getenv(Variable("pod-uid")) != "" }
