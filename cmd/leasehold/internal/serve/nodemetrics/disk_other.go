//go:build !linux

package nodemetrics

import "errors"

func measureDisk(string) (diskSpace, error) { return diskSpace{}, errors.ErrUnsupported }
