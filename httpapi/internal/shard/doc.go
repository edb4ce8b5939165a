// Package shard selects the objects that a client sees if it lists or watches only a part of a collection. It implements the
// query's shardSelector as defined by KEP-5866 and by kube-apiserver with its gate ShardedListAndWatch.
//
// A selector that kube-apiserver accepts selects the same objects here, and lists contain it in the same form. If selectors
// partition the hashes, each object is in exactly one shard. The package handles no requests and starts no goroutines.
package shard
