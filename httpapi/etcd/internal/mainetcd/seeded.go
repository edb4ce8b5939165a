package mainetcd

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// Seeded faults compare the gate with these limits: each gate sorts before the first, and only a closed one before the second.
const anyGate, anyClosedGate = "z", "d"

func (c *Client) sortsBefore(limit string) *pb.Compare {
	compare := hasValue(c.GateKey(), limit)
	compare.Result = pb.Compare_LESS
	return compare
}
