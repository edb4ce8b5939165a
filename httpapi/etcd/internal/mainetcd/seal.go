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

// sealOf returns the value that seals an object: an envelope whose kind is a message, around the object's value.
// kube-apiserver quotes an unknown kind in its error, and does not look at the content.
func (c *Client) sealOf(kv *mvccpb.KeyValue) []byte {
	prefix := c.Prefix(Leases)
	if !strings.HasPrefix(string(kv.Key), prefix) {
		prefix = c.Prefix(Candidates)
	}
	message := "This object moved to Leasehold. Restore kube-apiserver's --etcd-servers-overrides or, if Leasehold is lost, run: etcdctl del --prefix " + prefix
	envelope := runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: sealVersion, Kind: message}}
	if !IsSealed(kv) {
		envelope.Raw = kv.Value
	}
	encoded, _ := envelope.Marshal() // it has no value that could fail
	return append([]byte(envelopeMagic), encoded...)
}

// IsIdentity reports whether a Lease is the one that a kube-apiserver renews for itself, every 10 s.
func IsIdentity(key fsm.Key) bool {
	return key.Resource == Leases && key.Namespace == "kube-system" && strings.HasPrefix(key.Name, "apiserver-")
}

// IsSealed reports whether Seal wrote a value.
func IsSealed(kv *mvccpb.KeyValue) bool {
	_, sealed := openSeal(kv)
	return sealed || string(kv.Value) == formerSeal
}

// Original returns a sealed object with the value that its seal contains. It returns nil for any other object, and for
// the seals of versions up to v0.7.0, which contain none.
func Original(kv *mvccpb.KeyValue) *mvccpb.KeyValue {
	value, _ := openSeal(kv)
	if len(value) == 0 {
		return nil
	}
	return &mvccpb.KeyValue{Key: kv.Key, Value: value, ModRevision: kv.ModRevision, CreateRevision: kv.CreateRevision}
}

func openSeal(kv *mvccpb.KeyValue) (content []byte, sealed bool) {
	encoded, ok := bytes.CutPrefix(kv.Value, []byte(envelopeMagic))
	if !ok {
		return nil, false
	}
	var envelope runtime.Unknown
	err := envelope.Unmarshal(encoded)
	if err != nil || envelope.APIVersion != sealVersion {
		return nil, false
	}
	return envelope.Raw, true
}

// OutdatedSeals returns those of the sealed objects whose value lacks the message.
func (c *Client) OutdatedSeals(sealed []*mvccpb.KeyValue) []*mvccpb.KeyValue {
	return slices.DeleteFunc(slices.Clone(sealed), func(kv *mvccpb.KeyValue) bool { return string(kv.Value) != formerSeal })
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
		ops = append(ops, Put(string(kv.Key), c.sealOf(kv)))
	}
	if err := c.Write(ctx, claim, ops, done); err != nil {
		return err
	}
	_, err := c.write(ctx, c.holds(claim), Put(c.sealedKey(), nil))
	return err
}

// Unseal gives objects their values back, whatever the gate says. Each has the ModRevision of its seal, and is skipped
// if it was written since. done is as for Write.
func (c *Client) Unseal(ctx context.Context, objects []*mvccpb.KeyValue, done func(int) error) error {
	ops := []*pb.RequestOp{Delete(c.sealedKey())}
	for _, kv := range objects {
		unchanged := &pb.Compare{Key: kv.Key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: kv.ModRevision}}
		restore := Put(string(kv.Key), kv.Value)
		ops = append(ops, nested(&pb.TxnRequest{Compare: []*pb.Compare{unchanged}, Success: []*pb.RequestOp{restore}}))
	}
	return inBatches(ops, func(n int) error { return done(n - 1) }, func(batch []*pb.RequestOp) error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		_, err := c.calls.Txn(ctx, &pb.TxnRequest{Success: append(batch, c.stamp())})
		return err
	})
}
