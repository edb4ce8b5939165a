package mainetcd

import (
	"context"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/leasehold/leasehold/fsm"
)

// sealValue is neither protobuf nor a JSON or YAML object, so no kube-apiserver can decode it.
const sealValue = "moved to Leasehold; to undo the seal, run leasehold move unseal"

// IsIdentity reports whether a Lease is the one that a kube-apiserver renews for itself, every 10 s.
func IsIdentity(key fsm.Key) bool {
	return key.Resource == Leases && key.Namespace == "kube-system" && strings.HasPrefix(key.Name, "apiserver-")
}

// IsSealed reports whether Seal wrote a value.
func IsSealed(kv *mvccpb.KeyValue) bool { return string(kv.Value) == sealValue }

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
		ops = append(ops, Put(string(kv.Key), []byte(sealValue)))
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
		ops = append(ops, nested(&pb.TxnRequest{Compare: []*pb.Compare{hasValue(key, sealValue)}, Success: []*pb.RequestOp{Put(key, kv.Value)}}))
	}
	return inBatches(ops, func(n int) error { return done(n - 1) }, func(batch []*pb.RequestOp) error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		_, err := c.calls.Txn(ctx, &pb.TxnRequest{Success: append(batch, c.stamp())})
		return err
	})
}
