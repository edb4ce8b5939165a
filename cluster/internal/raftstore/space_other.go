//go:build !linux

package raftstore

func availableSpace(string) int64 { return unknownSpace }
