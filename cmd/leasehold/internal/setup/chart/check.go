package chart

import (
	"cmp"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

const checkTimeout = 4 * time.Minute // within Helm's default --timeout

// check is the hook that runs before an upgrade or a rollback.
type check struct {
	release
	replicas                int // after the change; 0 for a restore
	selector, domain, caDir string
	runningDir, ownPod      string    // "" if unknown
	created                 time.Time // of the own Pod
	rerun, abandoned        []string
	wait                    time.Duration
}

func checkCommand(node NodeCheck) *cobra.Command {
	var c check
	var revoked, mounts, writable []string
	var inUseDir, config string
	command := &cobra.Command{
		Use:   "check",
		Short: "Check that a Helm upgrade or rollback keeps the quorum",
		Long: `Check a Helm upgrade or rollback. The check fails if the change would prevent
the nodes from starting, lose quorum, or skip a requested restore. If the check
passes and the change deletes Pods, the command also removes their nodes from
the Leasehold cluster.`,
		Example: `  # Prepare a change to three replicas
  leasehold chart check -n locks --name leasehold --selector app=leasehold \
    --domain leasehold-peers.locks.svc.cluster.local --ca-dir /etc/leasehold \
    --replicas 3`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if c.replicas < 0 || c.replicas > maxReplicas {
				return fmt.Errorf("--replicas: must be between 0 and %d", maxReplicas)
			}
			if err := checkInUse(revoked, inUseDir); err != nil {
				return err
			}
			if c.api, err = inCluster(); err != nil {
				return err
			}
			if config != "" {
				if err := node(config, os.LookupEnv, cmd.ErrOrStderr()); err != nil {
					return fmt.Errorf("the nodes could not start with these values; correct the Helm value \"rights\", \"config\" or \"extraEnv\":\n%w", err)
				}
				err = c.checkMounts(cmd.Context(), config, mounts, writable)
			}
			if err == nil {
				err = c.run(cmd.Context(), cmd.OutOrStdout())
			}
			if err != nil && !errors.Is(err, errNotRestored) {
				return fmt.Errorf("%w\nto make this change anyway, add --no-hooks --wait to the helm command, or set quorumCheck=false", err)
			}
			return err
		},
	}
	c.addFlags(command)
	flags := command.Flags()
	flags.StringVarP(&c.selector, "selector", "l", "", "label selector of the StatefulSet's Pods")
	flags.StringVar(&c.domain, "domain", "", "DNS domain of the StatefulSet's Pods")
	flags.StringVar(&c.caDir, "ca-dir", "", "directory where the client CA's Secret is mounted")
	flags.IntVar(&c.replicas, "replicas", 0, "number of replicas after the Helm upgrade or rollback")
	markRequired(command, "selector", "domain", "ca-dir", "replicas")
	flags.DurationVar(&c.wait, "wait", networkDelay, "how long to wait for the Helm change to become safe before failing")
	flags.StringArrayVar(&revoked, "revoke", nil, "entry that the Helm upgrade will add to the list of revoked certificates")
	flags.StringVar(&inUseDir, "in-use-dir", "/etc/leasehold-in-use", "directory with the nodes' current certificates, one SECRET.pem file per Secret; the check fails if --revoke lists one of them")
	flags.StringVar(&config, "node-config", "", "configuration file that a node will use after the Helm upgrade or rollback")
	flags.StringArrayVar(&mounts, "mount", nil, "path of a volume that only the nodes' Pods mount; the check cannot read it, and assumes that the files in it exist")
	flags.StringArrayVar(&writable, "writable-mount", nil, "like --mount, but for a directory that the nodes can write to")
	flags.StringVar(&c.runningDir, "running-dir", "", "directory where the nodes' current ConfigMap (before the change) is mounted")
	flags.StringVar(&c.ownPod, "pod", "", "name of the Pod that runs this check; Jobs that were created together with it are not deleted")
	flags.StringArrayVar(&c.rerun, "rerun", nil, "name of a Job to delete if the check passes, so that Helm creates and runs the Job again")
	flags.StringArrayVar(&c.abandoned, "abandoned", nil, "name of a Job of an earlier change to delete if the check passes")
	return command
}

func (c *check) run(ctx context.Context, out io.Writer) error {
	limit := time.Now().Add(checkTimeout)
	if c.ownPod != "" {
		var own corev1.Pod
		if err := c.api.do(ctx, http.MethodGet, c.podsPath()+"/"+c.ownPod, &own); err != nil {
			return err
		}
		c.created = own.CreationTimestamp.Time
	}
	if c.replicas > 0 {
		if err := c.awaitRestore(ctx, limit); err != nil {
			return err
		}
	}
	if err := c.claimStrategy(ctx); err != nil {
		return err
	}
	if err := c.prepareMembers(ctx, out, limit); err != nil {
		return err
	}
	for _, job := range c.rerun {
		if err := c.deleteJob(ctx, job, limit.Add(30*time.Second)); err != nil {
			return err
		}
	}
	for _, job := range c.abandoned { // not in the foreground, because its Pod may be on a host that is down
		err := c.api.do(ctx, http.MethodDelete, c.jobPath(job), metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	fmt.Fprintln(out, "the change may proceed")
	return nil
}

// prepareMembers plans again after each removal, so it can also continue an interrupted run.
func (c *check) prepareMembers(ctx context.Context, out io.Writer, limit time.Time) error {
	for progress := time.Now(); ; {
		now, client, err := c.observe(ctx)
		var remove []string
		if err == nil {
			remove, err = c.plan(now)
		}
		if err == nil && len(remove) == 0 {
			return nil
		}
		if err == nil {
			progress = time.Now()
			err = client.Request(ctx, http.MethodDelete, admin.MembersPath+"/"+url.PathEscape(remove[0]), nil, new(admin.MemberList))
		}
		if err == nil {
			fmt.Fprintln(out, "removed the member", remove[0])
			progress = time.Now()
			continue
		}
		if time.Since(progress) >= c.wait || time.Now().After(limit) || ctx.Err() != nil {
			return err
		}
		controllers.Pause(ctx, time.Second)
	}
}

// observe also returns a client for the Pods that stay.
func (c *check) observe(ctx context.Context) (now membership, client *admin.Client, err error) {
	set, err := c.statefulSet(ctx)
	if err != nil && !apierrors.IsNotFound(err) {
		return now, nil, err
	}
	pods, err := c.pods(ctx, c.selector)
	if err != nil {
		return now, nil, err
	}
	now = membership{replicas: set.Spec.Replicas, serving: map[string]bool{}}
	contexts, err := c.contexts(now.replicas)
	now.noQuorum = err // the CA is missing during an installation
	nodes := admin.AskNodes(ctx, contexts)
	var ready []kubeconfig.Context
	for _, p := range pods {
		i := c.ordinal(p.Name)
		asked := i >= 0 && i < len(nodes)
		now.serving[p.Name] = asked && nodes[i].Ready && p.DeletionTimestamp == nil
		switch {
		case now.serving[p.Name] && i < c.replicas:
			ready = append(ready, contexts[i])
		case asked && !now.serving[p.Name]:
			now.noQuorum = errors.Join(now.noQuorum, fmt.Errorf("%s: %s", p.Name, cmp.Or(nodes[i].Error, nodes[i].NotReady, "terminating")))
		}
	}
	if len(ready) == 0 {
		now.noQuorum = errors.Join(errors.New("none of the remaining Pods is ready"), now.noQuorum)
		return now, nil, nil
	}
	client = admin.ClientOf(ready)
	var list admin.MemberList
	now.noQuorum = client.Request(ctx, http.MethodGet, admin.MembersPath, nil, &list)
	now.members = list.Members
	return now, client, nil
}

// contexts returns one for each Pod. It issues its own certificate: the running release may have no Secret of an administrator.
func (c *check) contexts(replicas int) ([]kubeconfig.Context, error) {
	if replicas == 0 {
		return nil, nil
	}
	files := ca.KeyPair{Cert: filepath.Join(c.caDir, corev1.TLSCertKey), Key: filepath.Join(c.caDir, corev1.TLSPrivateKeyKey)}
	by, err := ca.OpenAuthority(files)
	if err != nil {
		return nil, err
	}
	cert, key, err := by.Issue(x509.Certificate{
		Subject:     pkix.Name{CommonName: "leasehold-chart", Organization: []string{auth.Masters}},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, 1, time.Now())
	if err != nil {
		return nil, err
	}
	config := api.NewConfig()
	config.AuthInfos["user"] = &api.AuthInfo{ClientCertificateData: cert, ClientKeyData: key}
	for i := range replicas {
		config.CurrentContext = fmt.Sprint("node-", i)
		config.Clusters[config.CurrentContext] = &api.Cluster{Server: "https://" + c.podName(i) + "." + c.domain + ":7443", CertificateAuthority: files.Cert}
		config.Contexts[config.CurrentContext] = &api.Context{Cluster: config.CurrentContext, AuthInfo: "user"}
	}
	return kubeconfig.New(*config, c.caDir).Nodes()
}
