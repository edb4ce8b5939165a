package main

import (
	"bytes"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

// failing returns the standard error of a command that must fail.
func failing(t *testing.T, environment []string, args ...string) string {
	t.Helper()
	command := leaseholdProcess(args...)
	command.Env = append(command.Env, environment...)
	command.Dir = t.TempDir()
	var said bytes.Buffer
	command.Stderr = &said
	require.Error(t, command.Run())
	assert.Equal(t, 1, command.ProcessState.ExitCode())
	return said.String()
}

func TestAFailedStartIsLoggedInJSON(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { taken.Close() })
	dir := t.TempDir()
	_, err = setup.Make(dir, []string{"n1"}, time.Now())
	require.NoError(t, err)
	at := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string) string {
		require.NoError(t, os.WriteFile(at(name), []byte(text), 0o600))
		return at(name)
	}
	node := []string{"serve", "--id", "n1", "--data-dir", at("data"), "--listen", taken.Addr().String(), "--peer-listen", "127.0.0.1:0", "--initial-cluster", "n1=127.0.0.1:1",
		"--tls-cert-file", at("n1/server.crt"), "--tls-private-key-file", at("n1/server.key"), "--client-ca-file", at("ca.crt"),
		"--peer-cert-file", at("n1/peer.crt"), "--peer-key-file", at("n1/peer.key"), "--peer-ca-file", at("peer-ca.crt")}
	proxy := []string{"proxy", "--listen", taken.Addr().String(), "--ca-file", at("ca.crt"), "--backends", "127.0.0.1:1"}
	json, environment := []string{"--log-format", "json"}, "LEASEHOLD_LOG_FORMAT=json"
	for name, c := range map[string]struct {
		args        []string
		environment string
		says        string
	}{
		"unknown flag":                {[]string{"serve", "--log-format=json", "--nonsense"}, "", "--nonsense"},
		"bad value":                   {[]string{"serve", "--log-format=json", "--history-age=soon"}, "", "history-age"},
		"argument":                    {append([]string{"serve", "now"}, json...), "", "now"},
		"bad configuration":           {append([]string{"serve"}, json...), "", "--data-dir: is required"},
		"port in use":                 {append(node, json...), "", "in use"},
		"environment":                 {[]string{"serve"}, environment, "--data-dir: is required"},
		"file":                        {[]string{"serve", "--config", write("a.yaml", "id: n1\nlog-format: json\n")}, "", "--data-dir: is required"},
		"file with an unknown key":    {[]string{"serve", "--config", write("b.yaml", "log-format: \"json\" # as ever\nnonsense: 1\n")}, "", "nonsense"},
		"file of JSON":                {[]string{"serve", "--config", write("d.yaml", `{"id": "n1", "log-format": "json"}`)}, "", "--data-dir: is required"},
		"file named by a variable":    {[]string{"serve"}, "LEASEHOLD_CONFIG=" + at("a.yaml"), "--data-dir: is required"},
		"balancer, unknown flag":      {[]string{"proxy", "--log-format=json", "--nonsense"}, "", "--nonsense"},
		"balancer, no authority":      {append([]string{"proxy"}, json...), "", "--ca-file"},
		"balancer, port in use":       {append(proxy, json...), "", "in use"},
		"balancer, health port taken": {append(proxy, "--listen", "127.0.0.1:0", "--metrics-listen", taken.Addr().String(), "--log-format", "json"), "", "--metrics-listen"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			said := failing(t, []string{c.environment}, c.args...)
			requireJSON(t, said)
			assert.Contains(t, said, c.says)
		})
	}
}

// requireJSON checks that each line of a log is an object with a level and a message.
func requireJSON(t *testing.T, log string) {
	t.Helper()
	require.NotEmpty(t, log)
	for line := range strings.Lines(log) {
		var read map[string]any
		require.NoError(t, json.Unmarshal([]byte(line), &read), line)
		assert.NotEmpty(t, read["@message"], line)
		assert.NotEmpty(t, read["@level"], line)
	}
}

func TestAFailureIsToldAsTextElsewhere(t *testing.T) {
	json := "LEASEHOLD_LOG_FORMAT=json"
	for _, args := range [][]string{{"nonsense"}, {"status", "--kubeconfig", "missing"}, {"proxy"}, {"serve", "--log-format", "text"}, {"serve", "--nonsense"}} {
		assert.True(t, strings.HasPrefix(failing(t, []string{json}, args...), "leasehold: "), "%s", args)
	}
}

// If the log driver has ended, only the exit status can report the failure.
func TestAFailureWhoseReaderHasGoneKeepsItsExitStatus(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		reader, writer, err := os.Pipe()
		require.NoError(t, err)
		require.NoError(t, reader.Close())
		command := leaseholdProcess("serve", "--log-format", format)
		command.Stderr = writer
		require.Error(t, command.Run())
		assert.Equal(t, 1, command.ProcessState.ExitCode(), format)
		require.NoError(t, writer.Close())
	}
}

func TestAPanicIsLoggedInJSON(t *testing.T) {
	for format, isJSON := range map[string]bool{"json": true, "text": false} {
		command := leaseholdProcess("serve", "--log-format", format)
		command.Env = append(command.Env, beLeasehold+"=panic")
		out, _ := command.CombinedOutput()
		assert.Equal(t, exitPanic, command.ProcessState.ExitCode())
		assert.Contains(t, string(out), "out of order")
		assert.Contains(t, string(out), "TestMain", "where it was")
		if isJSON {
			requireJSON(t, string(out))
		}
	}
}
