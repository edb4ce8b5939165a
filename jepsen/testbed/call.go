package testbed

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

// maxAnswer bounds the size of an answer in JSON, or of an error, in bytes.
const maxAnswer = 1 << 20

// call sends a request of the harness itself to a node, and bypasses all network faults. It passes the body of a success to read, which
// may be nil. Any other status is an error. code is 0 if there was no answer.
func (t *Testbed) call(ctx context.Context, timeout time.Duration, name, method, path string, read func(io.Reader) error) (code int, err error) {
	return t.send(ctx, timeout, name, method, path, nil, read)
}

// send is call with a body in JSON, which may be nil.
func (t *Testbed) send(ctx context.Context, timeout time.Duration, name, method, path string, body io.Reader, read func(io.Reader) error) (code int, err error) {
	if t.nodes[name] == nil {
		return 0, fmt.Errorf("unknown node %q", name)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, t.URL(name)+path, body)
	if err != nil {
		return 0, err
	}
	if !t.runsEtcd() { // etcd rejects a token that it does not know
		request.Header.Set("Authorization", "Bearer "+t.token)
	}
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := t.nodes[name].monitor.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	code = response.StatusCode
	if code < 300 && read != nil {
		err = read(response.Body)
	}
	rest, _ := io.ReadAll(io.LimitReader(response.Body, maxAnswer)) // also lets the connection be used again
	if code >= 300 {
		err = fmt.Errorf("%d: %s", code, bytes.TrimSpace(rest))
	}
	if err != nil {
		return code, fmt.Errorf("%s %s at %s: %w", method, path, name, err)
	}
	return code, nil
}

// into returns a function for call that decodes JSON.
func into(answer any) func(io.Reader) error {
	return func(body io.Reader) error { return json.NewDecoder(io.LimitReader(body, maxAnswer)).Decode(answer) }
}
