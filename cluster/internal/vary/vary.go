// Package vary lets a simulator replace the constants of a node, so that short runs reach the states behind them.
package vary

// Func returns the replacement of a constant, between least and twice its value. It is nil in production.
type Func func(name string, value, least int64) int64

// Constant returns value, or its replacement if f is not nil.
func Constant[T ~int | ~int64 | ~uint64](f Func, name string, value, least T) T {
	if f == nil {
		return value
	}
	return T(f(name, int64(value), int64(least)))
}
