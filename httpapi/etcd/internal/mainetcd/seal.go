package mainetcd

import (
	"bytes"
	"context"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/fsm"
)

const (
	// formerSeal is the value that versions up to v0.3.1 write. kube-apiserver reports it as "illegal base64 data".
	formerSeal = "moved to Leasehold; to undo the seal, run leasehold move unseal"
	// envelopeMagic begins Kubernetes' protobuf encoding.
	envelopeMagic = "k8s\x00"
	sealVersion   = "leasehold/sealed"
)

// sealOf returns the value that seals a key: an envelope whose kind is a message. kube-apiserver quotes an unknown kind in its error.
func (c *Client) sealOf(key string) string {
	prefix := c.Prefix(Leases)
	if !strings.HasPrefix(key, prefix) {
		prefix = c.Prefix(Candidates)
	}
	envelope, _ := (&runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: sealVersion, // it has no value that could fail
		Kind: "This object moved to Leasehold. Restore kube-apiserver's --etcd-servers-overrides or, if Leasehold is lost, run: etcdctl del --prefix " + prefix,
	}}).Marshal()
	return envelopeMagic + string(envelope)
}

// IsIdentity reports whether a Lease is the one that a kube-apiserver renews for itself, every 10 s.
func IsIdentity(key fsm.Key) bool {
	return key.Resource == Leases && key.Namespace == "kube-system" && strings.HasPrefix(key.Name, "apiserver-")
}

// IsSealed reports whether Seal wrote a value.
func IsSealed(kv *mvccpb.KeyValue) bool {
	var envelope runtime.Unknown
	if encoded, ok := bytes.CutPrefix(kv.Value, []byte(envelopeMagic)); ok {
		return envelope.Unmarshal(encoded) == nil && envelope.APIVersion == sealVersion
	}
	return string(kv.Value) == formerSeal
}

// OutdatedSeals returns those of the sealed objects whose value lacks the present message.
func (c *Client) OutdatedSeals(sealed []*mvccpb.KeyValue) []*mvccpb.KeyValue {
	return slices.DeleteFunc(slices.Clone(sealed), func(kv *mvccpb.KeyValue) bool { return string(kv.Value) == c.sealOf(string(kv.Key)) })
}

// Survey returns the objects at a revision that Seal would overwrite, and those that it has. It leaves out the identity Leases: as long
// as a kube-apiserver without the override can renew its own, the alarm names it.
func (c *Client) Survey(ctx context.Context, candidates bool, revision int64) (readable, sealed []*mvccpb.KeyValue, err error) {
	resources := Resources(candidates)
	err = c.List(ctx, resources, revision, func(page *pb.RangeResponse) error {
		for _, kv := range page.Kvs {
			if key, _ := c.Parse(kv.Key, resources); IsSealed(kv) {
				sealed = append(sealed, kv)
			} else if !IsIdentity(key) {
				readable = append(readable, kv)
			}
		}
		return nil
	})
	return readable, sealed, err
}

// Seal makes objects unreadable, and then marks the seal as complete. done is as for Write.
func (c *Client) Seal(ctx context.Context, claim Claim, objects []*mvccpb.KeyValue, done func(int) error) error {
	var ops []*pb.RequestOp
	for _, kv := range objects {
		ops = append(ops, Put(string(kv.Key), []byte(c.sealOf(string(kv.Key)))))
	}
	if err := c.Write(ctx, claim, ops, done); err != nil {
		return err
	}
	_, err := c.write(ctx, c.holds(claim), Put(c.sealedKey(), nil))
	return err
}

// Unseal gives objects their values back where they are still sealed, whatever the gate says. done is as for Write.
func (c *Client) Unseal(ctx context.Context, objects []*mvccpb.KeyValue, done func(int) error) error {
	ops := []*pb.RequestOp{Delete(c.sealedKey())}
	for _, kv := range objects {
		key := string(kv.Key)
		restoreIf := func(seal string, otherwise ...*pb.RequestOp) *pb.RequestOp {
			return nested(&pb.TxnRequest{Compare: []*pb.Compare{hasValue(key, seal)}, Success: []*pb.RequestOp{Put(key, kv.Value)}, Failure: otherwise})
		}
		ops = append(ops, restoreIf(c.sealOf(key), restoreIf(formerSeal)))
	}
	return inBatches(ops, func(n int) error { return done(n - 1) }, func(batch []*pb.RequestOp) error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		_, err := c.calls.Txn(ctx, &pb.TxnRequest{Success: append(batch, c.stamp())})
		return err
	})
}
