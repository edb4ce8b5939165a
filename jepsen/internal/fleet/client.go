package fleet

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
)

// Client controls a fleet, and records what each fault does to it. It is not safe for concurrent use.
type Client struct {
	requests *json.Encoder
	replies  *json.Decoder
	turn     *Turn     // from a fault's first Strike until Settle
	struck   time.Time // that Strike

	// Turns has an element for each fault.
	Turns []Turn
}

// Turn is the effect of one fault on the fleet, until the fleet has recovered.
type Turn struct {
	Fault string `json:"fault"`
	// Affected counts the connections that the fault's nodes had when it struck them.
	Affected int `json:"affected"`
	// Outage means that all nodes were down together, so that nothing but recovery is promised.
	Outage bool `json:"outage,omitempty"`
	// Recovery is the time from the start of the fault until the last late renewal was acknowledged, or 0 if none was late.
	Recovery time.Duration `json:"recovery,omitempty"`
	// Unrecovered means that the run gave up waiting for that.
	Unrecovered bool `json:"unrecovered,omitempty"`
	Counts
}

// Start starts the hosts of the Serve at the other end of conn.
func Start(conn io.ReadWriter, options Options) (*Client, error) {
	c := &Client{requests: json.NewEncoder(conn), replies: json.NewDecoder(conn)}
	return c, c.requests.Encode(options)
}

// Strike must be called just before a fault strikes nodes. A fault may strike several times.
func (c *Client) Strike(fault string, nodes []string, outage bool) error {
	r, err := c.ask(askCensus)
	if c.turn == nil {
		c.turn, c.struck = &Turn{Fault: fault, Outage: outage}, time.Now()
	}
	for _, node := range nodes {
		c.turn.Affected += r.Connections[node]
	}
	return err
}

// Settle waits until the fleet has recovered, and ends the current turn.
func (c *Client) Settle() error {
	r, err := c.ask(askSettle)
	if c.turn != nil {
		c.turn.Counts, c.turn.Recovery, c.turn.Unrecovered = r.Counts, max(0, r.Counts.LastLate.Sub(c.struck)), err != nil
		c.Turns, c.turn = append(c.Turns, *c.turn), nil
	}
	return err
}

// Spread spreads the hosts evenly over the nodes, for the next turn.
func (c *Client) Spread() error {
	if _, err := c.ask(askSpread); err != nil {
		return err
	}
	r, err := c.ask(askSettle)
	if err == nil && r.Counts.Expired > 0 {
		err = fmt.Errorf("%d Leases expired although no fault was active", r.Counts.Expired)
	}
	return err
}

func (c *Client) ask(request string) (r reply, err error) {
	if err = c.requests.Encode(request); err == nil {
		err = c.replies.Decode(&r)
	}
	if err == nil && r.Error != "" {
		err = errors.New(r.Error)
	}
	if err != nil {
		err = fmt.Errorf("fleet: %w", err)
	}
	return r, err
}
