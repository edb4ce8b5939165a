package admin

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

// SnapshotSource returns the named context itself, or else a node that is ready, if there is one.
func (c *Client) SnapshotSource(ctx context.Context) (kubeconfig.Context, error) {
	if c.Kubeconfig.Context == "" {
		contexts, err := c.readyFirst(ctx)
		if err != nil {
			return kubeconfig.Context{}, err
		}
		return contexts[0], nil
	}
	config, err := c.Kubeconfig.Load()
	if err != nil {
		return kubeconfig.Context{}, err
	}
	return config.Context(c.Kubeconfig.Context)
}

// FetchSnapshot writes a node's snapshot to w. A truncated answer is an error here, or is detected when the file is read.
func FetchSnapshot(ctx context.Context, at kubeconfig.Context, w io.Writer) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.URL+SnapshotPath, nil)
	if err != nil {
		return err
	}
	way, err := at.Transport(&http.Transport{DisableKeepAlives: true, DisableCompression: true})
	if err != nil {
		return err
	}
	response, err := (&http.Client{Transport: way}).Do(request)
	if err != nil {
		return explainTrust(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		said, _ := io.ReadAll(io.LimitReader(response.Body, 4<<10)) // it only explains
		return fmt.Errorf("%s responded with %s: %s", at.URL, response.Status, nodeAnswer{response.StatusCode, said}.message())
	}
	_, err = io.Copy(w, response.Body)
	return err
}
