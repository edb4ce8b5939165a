package bench

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// meter reads how much CPU the measured processes have used.
type meter struct {
	pids    []int
	nodes   []*client // asked if there are no pids
	marks   []time.Duration
	unknown error // why a node's CPU could not be read: it may have been killed on purpose
}

func (t Target) meter() (*meter, error) {
	if len(t.PIDs) > 0 {
		_, _, err := readProcesses(t.PIDs)
		return &meter{pids: t.PIDs}, err
	}
	clients, err := t.dial(len(t.URLs))
	return &meter{nodes: clients}, err
}

// mark records the CPU time that all nodes together have used until now.
func (m *meter) mark(ctx context.Context) error {
	sum, _, err := readProcesses(m.pids)
	if err != nil {
		m.unknown = err
	}
	for _, node := range m.nodes {
		seconds, err := node.metric(ctx, "process_cpu_seconds_total")
		if err != nil {
			m.unknown = fmt.Errorf("failed to read the CPU usage of %s: %w", node.base.Host, err)
		}
		sum += time.Duration(seconds * float64(time.Second))
	}
	m.marks = append(m.marks, sum)
	return ctx.Err()
}

// between returns the CPU time used between the last two marks, or 0 if it is unknown for a node. A node that restarted in between
// counts from 0 again.
func (m *meter) between() time.Duration {
	if len(m.marks) < 2 || m.unknown != nil {
		return 0
	}
	return max(0, m.marks[len(m.marks)-1]-m.marks[len(m.marks)-2])
}

func (m *meter) close() { hangUp(m.nodes) }

// resident returns the resident bytes of each node.
func (t Target) resident(ctx context.Context) (sizes []int64, err error) {
	nodes, err := t.dial(len(t.URLs))
	if err != nil {
		return nil, err
	}
	defer hangUp(nodes)
	for _, node := range nodes {
		size, err := node.metric(ctx, "process_resident_memory_bytes")
		if err != nil {
			return nil, fmt.Errorf("failed to read the memory usage of %s: %w", node.base.Host, err)
		}
		sizes = append(sizes, int64(size))
	}
	return sizes, nil
}

func (c *client) metric(ctx context.Context, name string) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var reply bytes.Buffer
	if err := c.prepare("GET", "/metrics", "", "text/plain").send(ctx, nil, &reply); err != nil {
		return 0, err
	}
	return findMetric(reply.String(), name)
}

// findMetric finds a metric without labels in Prometheus' text form.
func findMetric(metrics, name string) (float64, error) {
	for line := range strings.Lines(metrics) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return 0, fmt.Errorf("the server has no metric %s", name)
}
