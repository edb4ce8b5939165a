//go:build !go1.20

package leaselock

import "context"

func withCancelCause(ctx context.Context) (context.Context, func(error)) {
	ctx, cancel := context.WithCancel(ctx)
	return ctx, func(error) { cancel() }
}
