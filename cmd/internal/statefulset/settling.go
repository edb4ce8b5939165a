package statefulset

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

const dnsTTL = 30 * time.Second // of a Pod's record in kubeadm's CoreDNS, kube-dns and NodeLocal DNSCache

// Settling reports whether DNS caches may have the address of this Pod's predecessor. Meanwhile, some nodes and proxies may not reach this
// node, so the Pod reports that it is not ready, and Kubernetes stops no other. It is safe for concurrent use.
func (p *Pod) Settling() bool {
	until := p.settledAt.Load()
	return until != nil && time.Now().Before(*until)
}

// BeginSettling makes a new Pod wait for DNS caches, unless no other Pod is ready: clients then need this one at once.
func (p *Pod) BeginSettling(ctx context.Context) {
	until := time.Now().Add(dnsTTL)
	if p.servedIn() == p.UID {
		return
	}
	others := p.countOthers(ctx)
	// Silent Pods may be busy with the predecessor's clients, or a drain may have stopped DNS. During an installation, they do not exist yet.
	if others.ready > 0 || 2*others.silent > others.all && (others.timedOut || p.servedIn() != "") {
		p.settledAt.Store(&until)
	}
}

// reviewSettling ends the wait if most Pods are waiting, as after a restart of all, and the Service would have no endpoint.
func (p *Pod) reviewSettling(ctx context.Context) {
	if !p.Settling() {
		return
	}
	if others := p.countOthers(ctx); others.endpoints == 0 && 2*others.settling >= others.all {
		p.Logger.Info("skipping the wait for DNS caches to expire, because no other Pod is ready to serve clients")
		p.settledAt.Store(nil)
	}
}

// census counts the other Pods.
type census struct {
	all, silent, settling int
	ready, endpoints      int // an endpoint is ready and not settling
	timedOut              bool
}

func (p *Pod) countOthers(ctx context.Context) census {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	others, _ := p.otherPods() // Prepare reports the error
	count := census{all: len(others)}
	for _, other := range admin.AskNodes(ctx, others) {
		switch {
		case other.Error != "" && !other.Waits:
			count.silent++
		case other.Pod != nil && other.Pod.Settling:
			count.settling++
		case other.Ready:
			count.endpoints++
		}
		if other.Ready {
			count.ready++
		}
	}
	count.timedOut = ctx.Err() != nil
	return count
}
