package chart

import (
	"cmp"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

const (
	templateAnnotation = "checksum/template"
	checkTimeout       = 4 * time.Minute // within Helm's default --timeout
	startTimeout       = 3 * time.Minute // for a scheduled Pod to attach its volume, pull its image and appear in DNS
)

// check is the hook that runs before an upgrade or a rollback.
type check struct {
	change
	namespace, selector, domain, caDir string
	runningDir, ownPod, image          string    // "" if unknown
	created                            time.Time // of the own Pod
	rerun                              []string
	wait                               time.Duration
	api                                *kubeAPI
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
    --replicas 3 --template 9d3719f1`,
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
				err = checkMounts(config, filepath.Join(c.runningDir, c.pod(0)+".yaml"), mounts, writable)
			}
			if err == nil {
				err = c.run(cmd.Context(), cmd.OutOrStdout())
			}
			if err != nil && !errors.Is(err, errNotRestored) {
				return fmt.Errorf("%w\nto make this change anyway, add --no-hooks to the helm command, or set quorumCheck=false", err)
			}
			return err
		},
	}
	flags := command.Flags()
	flags.StringVarP(&c.namespace, "namespace", "n", "", "namespace of the release")
	flags.StringVar(&c.name, "name", "", "name of the StatefulSet")
	flags.StringVarP(&c.selector, "selector", "l", "", "label selector of the StatefulSet's Pods")
	flags.StringVar(&c.domain, "domain", "", "DNS domain of the StatefulSet's Pods")
	flags.StringVar(&c.caDir, "ca-dir", "", "directory where the client CA's Secret is mounted")
	flags.IntVar(&c.replicas, "replicas", 0, "number of replicas after the Helm upgrade or rollback")
	flags.StringVar(&c.template, "template", "", "checksum of the Pod template after the Helm upgrade or rollback")
	flags.VisitAll(func(flag *pflag.Flag) { _ = command.MarkFlagRequired(flag.Name) }) // fails only for an unknown flag
	flags.DurationVar(&c.wait, "wait", 15*time.Second, "how long to wait for the Helm change to become safe before failing")
	flags.StringArrayVar(&revoked, "revoke", nil, "entry that the Helm upgrade will add to the list of revoked certificates")
	flags.StringVar(&inUseDir, "in-use-dir", "/etc/leasehold-in-use", "directory with the nodes' current certificates, one SECRET.pem file per Secret; the check fails if --revoke lists one of them")
	flags.StringVar(&config, "node-config", "", "configuration file that a node will use after the Helm upgrade or rollback")
	flags.StringArrayVar(&mounts, "mount", nil, "path of a volume that only the nodes' Pods mount; the check cannot read it, and assumes that the files in it exist")
	flags.StringArrayVar(&writable, "writable-mount", nil, "like --mount, but for a directory that the nodes can write to")
	flags.StringVar(&c.runningDir, "running-dir", "", "directory where the nodes' current ConfigMap (before the change) is mounted")
	flags.StringVar(&c.ownPod, "pod", "", "name of the Pod that runs this check; the check assumes that the nodes will use this Pod's image")
	flags.StringArrayVar(&c.rerun, "rerun", nil, "name of a Job to delete if the check passes, so that Helm creates and runs the Job again")
	return command
}

func (c *check) run(ctx context.Context, out io.Writer) error {
	limit := time.Now().Add(checkTimeout)
	if c.ownPod != "" {
		var own corev1.Pod
		if err := c.api.do(ctx, http.MethodGet, "/api/v1/namespaces/"+c.namespace+"/pods/"+c.ownPod, &own); err != nil {
			return err
		}
		c.image, c.created = imageIn(own.Spec), own.CreationTimestamp.Time
	}
	if c.replicas > 0 {
		if err := c.awaitRestore(ctx, limit); err != nil {
			return err
		}
	}
	if err := c.prepareMembers(ctx, out, limit); err != nil {
		return err
	}
	for _, job := range c.rerun {
		if err := c.deleteJob(ctx, job, limit.Add(30*time.Second)); err != nil {
			return err
		}
	}
	fmt.Fprintln(out, "the change may proceed")
	return nil
}

// prepareMembers plans again after each removal, so it can also continue an interrupted run.
func (c *check) prepareMembers(ctx context.Context, out io.Writer, limit time.Time) error {
	var seen map[string]pod
	for progress, changed := time.Now(), time.Now(); ; {
		now, client, err := c.observe(ctx)
		if !maps.Equal(now.pods, seen) {
			seen, changed = now.pods, time.Now()
		}
		now.quiet = time.Since(changed)
		var remove []string
		if err == nil {
			remove, err = c.plan(now)
		}
		if err == nil && len(remove) == 0 {
			// Helm 4 prints the log as one quoted line. Selecting by revision makes the command safe to repeat.
			if stuck := c.stuck(now); len(stuck) > 0 {
				fmt.Fprintf(out, "warning: the cluster has no quorum, so Kubernetes might stop the rollout after replacing %s. If the other Pods are still not ready after this change, "+
					"run `kubectl -n %s delete pod -l 'controller-revision-hash in (%s)'` to replace them\n", c.pod(c.replicas-1), c.namespace, strings.Join(stuck, ","))
			}
			return nil
		}
		if err == nil {
			err = client.Request(ctx, http.MethodDelete, admin.MembersPath+"/"+url.PathEscape(remove[0]), nil, new(admin.MemberList))
		}
		if err == nil {
			fmt.Fprintln(out, "removed the member", remove[0])
			progress = time.Now()
			continue
		}
		if len(remove) > 0 || errors.Is(err, errUnsettled) || now.starting {
			progress = time.Now()
		}
		if time.Since(progress) >= c.wait || time.Now().After(limit) || ctx.Err() != nil {
			return err
		}
		controllers.Pause(ctx, time.Second)
	}
}

// observe also returns a client for the Pods that stay.
func (c *check) observe(ctx context.Context) (now release, client *admin.Client, err error) {
	var set struct {
		Spec struct {
			Replicas int
			Template corev1.PodTemplateSpec
		}
		Status struct{ UpdateRevision string }
	}
	if err := c.api.do(ctx, http.MethodGet, c.setPath(), &set); err != nil && !errors.Is(err, errNotFound) {
		return now, nil, err
	}
	var pods corev1.PodList
	if err := c.api.do(ctx, http.MethodGet, "/api/v1/namespaces/"+c.namespace+"/pods?labelSelector="+url.QueryEscape(c.selector), &pods); err != nil {
		return now, nil, err
	}
	now = release{template: c.version(set.Spec.Template.Annotations, set.Spec.Template.Spec), replicas: set.Spec.Replicas, pods: map[string]pod{}}
	contexts, err := c.contexts(now.replicas)
	now.noQuorum = err // the CA is missing during an installation
	nodes := admin.AskNodes(ctx, contexts)
	var ready []kubeconfig.Context
	for _, item := range pods.Items {
		p := pod{template: c.version(item.Annotations, item.Spec), revision: item.Labels["controller-revision-hash"]}
		p.updated = item.Annotations[templateAnnotation] == set.Spec.Template.Annotations[templateAnnotation] && p.revision == set.Status.UpdateRevision
		if p.updated && p.template == c.template { // an admission webhook may rewrite the image in Pods, but not in the StatefulSet
			now.template = c.template
		}
		for _, condition := range item.Status.Conditions {
			if condition.Type == corev1.PodReady && condition.Status == corev1.ConditionTrue {
				p.running, p.available = true, time.Since(condition.LastTransitionTime.Time) > minReady
			}
		}
		if i := c.ordinal(item.Name); i >= 0 && i < len(nodes) {
			p.running, p.serving = p.running || len(nodes[i].Members) > 0, nodes[i].Ready && item.DeletionTimestamp == nil
			if !p.serving {
				now.starting = now.starting || item.Spec.NodeName != "" && time.Since(item.CreationTimestamp.Time) < startTimeout
				now.noQuorum = errors.Join(now.noQuorum, fmt.Errorf("%s: %s", item.Name, cmp.Or(nodes[i].Error, nodes[i].NotReady, "terminating")))
			} else if i < c.replicas {
				ready = append(ready, contexts[i])
			}
		}
		now.pods[item.Name] = p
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

func (c *check) setPath() string {
	return "/apis/apps/v1/namespaces/" + c.namespace + "/statefulsets/" + c.name
}

// version identifies a Pod template. The checksum predates any patch of the rendered manifests, so another image changes the result.
func (c *check) version(annotations map[string]string, spec corev1.PodSpec) string {
	if c.image != "" && imageIn(spec) != c.image {
		return annotations[templateAnnotation] + " " + imageIn(spec)
	}
	return annotations[templateAnnotation]
}

func imageIn(spec corev1.PodSpec) string {
	for _, container := range spec.Containers {
		if container.Name == "leasehold" {
			return container.Image
		}
	}
	return ""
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
		config.Clusters[config.CurrentContext] = &api.Cluster{Server: "https://" + c.pod(i) + "." + c.domain + ":7443", CertificateAuthority: files.Cert}
		config.Contexts[config.CurrentContext] = &api.Context{Cluster: config.CurrentContext, AuthInfo: "user"}
	}
	return kubeconfig.New(*config, c.caDir).Nodes()
}
