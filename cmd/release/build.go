package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// buildAll builds a static, stripped binary for each platform below dir, and returns their paths.
func buildAll(platforms []platform, dir string) (map[platform]string, error) {
	binaries := make(map[platform]string)
	for _, p := range platforms {
		if binaries[p] != "" {
			continue
		}
		fmt.Println("building for", p)
		binaries[p] = filepath.Join(dir, p.os, p.arch, "leasehold")
		if _, err := output(repository, buildEnvironment(p), "go", "build", "-ldflags=-s -w", "-o", binaries[p], "./cmd/leasehold"); err != nil {
			return nil, err
		}
	}
	return binaries, nil
}

// buildEnvironment overrides the settings of this machine that would change the binary.
func buildEnvironment(p platform) []string {
	return []string{
		"GOOS=" + p.os, "GOARCH=" + p.arch, "GOAMD64=v1", "GOARM64=v8.0", "CGO_ENABLED=0", "GOWORK=off", "GOEXPERIMENT=", "GOFIPS140=off",
		// gRPC's trace pages are never served. Their templates call methods by name, so the linker would keep every exported method.
		"GOFLAGS=-trimpath -buildvcs=auto -tags=grpcnotrace",
	}
}

// output runs a program in dir with additional variables, and returns its standard output.
func output(dir string, variables []string, program string, args ...string) (string, error) {
	var messages strings.Builder
	command := exec.Command(program, args...)
	command.Dir, command.Stderr = dir, &messages
	command.Env = append(command.Environ(), variables...)
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", command, err, out, &messages)
	}
	return string(out), nil
}
