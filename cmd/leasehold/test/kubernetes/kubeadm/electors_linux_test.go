package kubeadm

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The groups of electors/main.go.
const (
	withClientGo  = "client-go" // unmodified, with the kubeconfig's current context
	withLeaselock = "leaselock" // with leaselock.LoadConfig
)

const electorsPod = `kubectl create -f - <<E
apiVersion: v1
kind: Pod
metadata: {name: electors, namespace: %[1]s}
spec:
  nodeName: host1
  priorityClassName: apps
  restartPolicy: Never
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: electors
    image: ` + electorsImageName + `
    args: [/client/kubeconfig, %[1]s, %[3]s]
    resources: {requests: {cpu: 200m}}
    readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: client, mountPath: /client}]
  volumes:
  - {name: client, %[2]s}
E
kubectl -n %[1]s wait pod/electors --for condition=Ready --timeout 1m || { kubectl -n %[1]s describe pod electors; false; }`

// electors is a Pod on host1 that runs electors/main.go.
type electors struct {
	cluster *cluster
	address string
}

// startElectors returns once all electors lead. They run until t ends. Their Pod and their Leases are in the namespace, which can have only
// one such Pod. volume is the source of a volume with the file kubeconfig, as one line of YAML.
func (c *chartTest) startElectors(t *testing.T, namespace, volume string, groups ...string) *electors {
	t.Helper()
	remove := func() { c.on(t, 1, "kubectl delete pod electors --ignore-not-found -n "+namespace) }
	remove() // after an interrupted run
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := c.try(1, "kubectl logs electors --tail 10 -n "+namespace)
			t.Log(out)
		}
		remove()
	})
	c.on(t, 1, fmt.Sprintf(electorsPod, namespace, volume, strings.Join(groups, ", ")))
	e := &electors{c.cluster, c.on(t, 1, "kubectl get pod electors -o jsonpath={.status.podIP}:8080 -n "+namespace)}
	e.awaitRenewals(t)
	return e
}

// keepsLeases checks that no elector loses its Lease during the steps, and that all renew afterwards.
func (e *electors) keepsLeases(t *testing.T, steps func()) {
	t.Helper()
	e.awaitRenewals(t)
	steps()
	for group, o := range e.awaitRenewals(t) {
		t.Logf("RESULT %s: %d of %d Leases lost, at most %.1f s between renewals", group, o.lost, o.electors, o.gap.Seconds())
		assert.Zero(t, o.lost, "electors with %s have lost their Leases", group)
	}
}

type outcome struct {
	electors, lost int
	gap            time.Duration
}

// awaitRenewals waits until each elector has renewed again. It returns what has happened to each group since the last call.
func (e *electors) awaitRenewals(t *testing.T) map[string]outcome {
	t.Helper()
	sums := e.takeCounts(t)
	for i := range sums {
		sums[i].Renewals = 0
	}
	await(t, func() (err error) {
		for i, next := range e.takeCounts(t) {
			sum := &sums[i]
			sum.Renewals, sum.Lost, sum.Gap = sum.Renewals+next.Renewals, sum.Lost || next.Lost, max(sum.Gap, next.Gap)
			if sum.Renewals == 0 {
				err = fmt.Errorf("an elector with %s does not renew", sum.Group)
			}
		}
		return err
	})
	outcomes := map[string]outcome{}
	for _, sum := range sums {
		o := outcomes[sum.Group]
		o.electors, o.gap = o.electors+1, max(o.gap, sum.Gap)
		if sum.Lost {
			o.lost++
		}
		outcomes[sum.Group] = o
	}
	return outcomes
}

// counts is the type of that name in electors/main.go.
type counts struct {
	Group    string
	Renewals int
	Lost     bool
	Gap      time.Duration
}

func (e *electors) takeCounts(t *testing.T) (list []counts) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(e.cluster.on(t, 1, "curl -fsS -m 30 -X POST "+e.address)), &list))
	require.NotEmpty(t, list)
	return list
}
