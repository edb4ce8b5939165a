package rpc

import "errors"

var (
	// ErrNotApplied says that surely nothing was done.
	ErrNotApplied = errors.New("not applied")
	// ErrUncertain says that what was asked may have been done, or may still be.
	ErrUncertain = errors.New("the request may have been applied")
	// ErrOverloaded says that nothing was done because too much is waiting already.
	ErrOverloaded = errors.New("too many writes are waiting to be committed")
	// ErrClosed says that nothing was done because this node is stopping.
	ErrClosed = errors.New("node is stopping")

	errCut = errors.New("connection to the peer was closed")
)
