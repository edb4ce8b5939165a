package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	// smallTxn is the size, in bytes, up to which any transaction is cheap to decode.
	smallTxn = 4 << 10
	// maxTxnParts limits the comparisons and operations of a larger one. Those that Txn takes have three.
	maxTxnParts = 128
	// txnLevels are those of a transaction, an operation, and its put, delete or range.
	txnLevels = 3
)

// codec is gRPC's, but does not decode a large transaction of many parts or levels: a part of two bytes takes over a hundred when
// decoded, and gRPC decodes before the client is admitted. No other request has repeated messages.
type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2(grpcproto.Name)} }

// Unmarshal leaves such a transaction empty, so that Txn refuses it for its form.
func (c codec) Unmarshal(data mem.BufferSlice, into any) error {
	switch into.(type) {
	case *pb.MemberAddRequest, *pb.MemberUpdateRequest: // lists of strings, in calls that are not served
		return nil
	}
	txn, isTxn := into.(*pb.TxnRequest)
	if !isTxn || data.Len() <= smallTxn {
		return c.CodecV2.Unmarshal(data, into)
	}
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	message := buffer.ReadOnlyData()
	if !hasFewParts(message) || (proto.UnmarshalOptions{RecursionLimit: txnLevels}).Unmarshal(message, txn) != nil {
		txn.Reset()
	}
	return nil
}

func hasFewParts(message []byte) bool {
	for range maxTxnParts {
		_, _, size := protowire.ConsumeField(message)
		if size < 0 {
			return false
		}
		if message = message[size:]; len(message) == 0 {
			return true
		}
	}
	return false
}
