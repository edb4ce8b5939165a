// Package mainetcd is the client of a Kubernetes cluster's main etcd during a move of its Leases.
//
// Three keys lie below PREFIX/leasehold/, which sorts between leasecandidates/ and leases/. So one watch shows them in order with the objects.
//
//	gate    says whether etcd takes the relay's calls. Each call compares it, so one write stops them all.
//	stamp   is written with each change by Leasehold. A change without it came from a kube-apiserver that writes directly.
//	sealed  exists once the old Leases are unreadable.
//
// The package starts no goroutine.
package mainetcd

import (
	"context"
	"fmt"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/leasehold/leasehold/fsm/seeded"
)

// Gate is a value of the gate: a state, the epoch, and the ID of the Leasehold cluster. It is empty if the key is missing.
type Gate string

// Open means that etcd holds the Leases, and takes the relay's calls.
func Open(epoch uint64, cluster string) Gate { return Gate(fmt.Sprint("open ", epoch, " ", cluster)) }

// Closed means that Leasehold holds the Leases, or will once it has copied the last change.
func Closed(epoch uint64, cluster string) Gate {
	return Gate(fmt.Sprint("closed ", epoch, " ", cluster))
}

// Ended means that etcd holds the Leases, and that the relay is no longer in use.
func Ended(epoch uint64, cluster string) Gate { return Gate(fmt.Sprint("ended ", epoch, " ", cluster)) }

// IsClosed reports whether the gate is one of Closed.
func (g Gate) IsClosed() bool { return strings.HasPrefix(string(g), "closed ") }

// Found is the gate at one moment.
type Found struct {
	Gate   Gate
	Since  int64 // the revision of the gate's last write, 0 if it is missing
	Now    int64 // etcd's revision
	Writes int64 // of the gate since it was last missing
	Sealed bool
	Etcd   uint64 // the ID of the etcd cluster
}

// JustClosed reports whether the gate's only write since an earlier look, which found it open, has closed it.
func (f Found) JustClosed(open Found) bool {
	return f.Writes == open.Writes+1 && f.Gate == "closed"+open.Gate[len("open"):]
}

// GateError means that a comparison with the gate failed. Nothing was done.
type GateError struct{ Found }

func (e *GateError) Error() string {
	return fmt.Sprintf("the migration gate (a marker key in the main etcd) is %q", e.Gate)
}

// Claim is the revision at which a writer rewrote the gate. Its writes compare that revision, so the next claim voids them.
type Claim int64

const (
	// callTimeout bounds a call other than a relayed one or a page of a list.
	callTimeout = 5 * time.Second
	// firstLook is how long Look and WatchOne wait for the first member.
	firstLook = 500 * time.Millisecond
)

// GateKey returns the key of the gate.
func (c *Client) GateKey() string { return c.Own() + "gate" }

// StampKey returns the key of the stamp.
func (c *Client) StampKey() string { return c.Own() + "stamp" }

func (c *Client) sealedKey() string { return c.Own() + "sealed" }

// Own returns the prefix of Leasehold's keys.
func (c *Client) Own() string { return c.Prefix("leasehold") }

// Look reads the gate, linearizably. If a member is slow to answer, it asks the next.
func (c *Client) Look(ctx context.Context) (Found, error) {
	look := func(timeout time.Duration) (*pb.TxnResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return withLeader(ctx, c.calls.Txn, &pb.TxnRequest{Success: []*pb.RequestOp{c.getGate()}})
	}
	response, err := look(firstLook)
	if err != nil && ctx.Err() == nil {
		response, err = look(callTimeout)
	}
	if err != nil {
		return Found{}, err
	}
	return c.found(response), nil
}

// Check is Look, and returns a GateError unless the gate has a value.
func (c *Client) Check(ctx context.Context, gate Gate) (Found, error) {
	found, err := c.Look(ctx)
	if err == nil && found.Gate != gate {
		err = &GateError{found}
	}
	return found, err
}

// Read does a Range if the gate has a value. Errors: GateError, etcd's.
func (c *Client) Read(ctx context.Context, gate Gate, request *pb.RangeRequest) (*pb.RangeResponse, Found, error) {
	kv := c.calls
	if len(request.RangeEnd) > 0 {
		kv = c.bulk
	}
	compare := c.is(gate)
	if seeded.MoveUngatedRead {
		compare = c.sortsBefore(anyGate)
	}
	response, err := c.txn(ctx, kv, compare, c.getGate(), get(request))
	if err != nil {
		return nil, Found{}, err
	}
	read := response.Responses[1].GetResponseRange()
	read.Header = response.Header
	return read, c.found(response), nil
}

// Txn does a client's transaction if the gate has a value, and stamps it. The stamp stands at the top, where etcd's quota sees it.
// Errors: GateError, etcd's.
func (c *Client) Txn(ctx context.Context, gate Gate, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	compare := c.is(gate)
	if seeded.MoveUngatedWrite {
		compare = c.sortsBefore(anyGate)
	}
	outer, err := c.txn(ctx, c.calls, compare, nested(request), c.stamp())
	if err != nil {
		return nil, err
	}
	response := outer.Responses[0].GetResponseTxn()
	response.Header = outer.Header
	return response, nil
}

// Stamp writes the stamp alone if the gate has a value, and returns the revision. Errors: GateError, etcd's.
func (c *Client) Stamp(ctx context.Context, gate Gate) (int64, error) {
	return c.write(ctx, c.is(gate), c.stamp())
}

// Turn changes the gate from one value to another. Errors: GateError, etcd's.
func (c *Client) Turn(ctx context.Context, from, to Gate) error {
	_, err := c.write(ctx, c.is(from), Put(c.GateKey(), []byte(to)))
	return err
}

// CloseSealed is Turn for an etcd without Leases, which it also marks as sealed. It returns the revision.
func (c *Client) CloseSealed(ctx context.Context, from, to Gate) (int64, error) {
	return c.write(ctx, c.is(from), Put(c.GateKey(), []byte(to)), Put(c.sealedKey(), nil))
}

// IsEmpty reports whether etcd has no keys but Leasehold's own, under any prefix.
func (c *Client) IsEmpty(ctx context.Context) (bool, error) {
	const all, ownKeys = "\x00", 3
	read, err := c.Range(ctx, &pb.RangeRequest{Key: []byte(all), RangeEnd: []byte(all), Limit: ownKeys + 1, KeysOnly: true})
	if err != nil {
		return false, err
	}
	for _, kv := range read.Kvs {
		if !strings.HasPrefix(string(kv.Key), c.Own()) {
			return false, nil
		}
	}
	return !read.More, nil
}

// Remove deletes Leasehold's keys if the gate has a value. Errors: GateError, etcd's.
func (c *Client) Remove(ctx context.Context, gate Gate) error {
	_, err := c.write(ctx, c.is(gate), Delete(c.GateKey()), Delete(c.StampKey()), Delete(c.sealedKey()))
	return err
}

// Claim rewrites the gate if it has a value. The Leases then no longer count as sealed. Errors: GateError, etcd's.
func (c *Client) Claim(ctx context.Context, gate Gate) (Claim, error) {
	revision, err := c.write(ctx, c.is(gate), Put(c.GateKey(), []byte(gate)), Delete(c.sealedKey()))
	return Claim(revision), err
}

// Release changes the gate if a claim still holds. Errors: GateError, etcd's.
func (c *Client) Release(ctx context.Context, claim Claim, to Gate) error {
	_, err := c.write(ctx, c.holds(claim), Put(c.GateKey(), []byte(to)))
	return err
}

// write does ops if a comparison holds, and returns their revision.
func (c *Client) write(ctx context.Context, compare *pb.Compare, ops ...*pb.RequestOp) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := c.txn(ctx, c.calls, compare, ops...)
	return response.GetHeader().GetRevision(), err
}

// txn does ops if a comparison holds. Its other branch reads the gate, which also makes a transaction without a write linearizable:
// etcd answers one from any member if all its operations are serializable reads.
func (c *Client) txn(ctx context.Context, kv pb.KVClient, compare *pb.Compare, ops ...*pb.RequestOp) (*pb.TxnResponse, error) {
	response, err := withLeader(ctx, kv.Txn, &pb.TxnRequest{Compare: []*pb.Compare{compare}, Success: ops, Failure: []*pb.RequestOp{c.getGate()}})
	if err == nil && !response.Succeeded {
		return nil, &GateError{c.found(response)}
	}
	return response, err
}

func (c *Client) is(gate Gate) *pb.Compare {
	if gate == "" {
		return c.holds(0) // a comparison of a missing key's value is always false
	}
	return hasValue(c.GateKey(), string(gate))
}

func (c *Client) holds(claim Claim) *pb.Compare {
	return &pb.Compare{Key: []byte(c.GateKey()), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: int64(claim)}}
}

func (c *Client) stamp() *pb.RequestOp { return Put(c.StampKey(), nil) }

// getGate reads the gate and the mark of the seal.
func (c *Client) getGate() *pb.RequestOp {
	return get(&pb.RangeRequest{Key: []byte(c.GateKey()), RangeEnd: []byte(c.StampKey())})
}

// found reads a response that begins with the answer to getGate.
func (c *Client) found(response *pb.TxnResponse) Found {
	found := Found{Now: response.Header.GetRevision(), Etcd: response.Header.GetClusterId()}
	for _, kv := range response.Responses[0].GetResponseRange().GetKvs() {
		switch string(kv.Key) {
		case c.GateKey():
			found.Gate, found.Since, found.Writes = Gate(kv.Value), kv.ModRevision, kv.Version
		case c.sealedKey():
			found.Sealed = true
		}
	}
	return found
}
