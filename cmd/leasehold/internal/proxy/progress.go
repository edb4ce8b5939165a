package proxy

import (
	"fmt"
	"time"
)

// checkSlack is how much later than planned a health check may begin on a busy machine.
const checkSlack = 5 * time.Second

// progress is the check for systemd's watchdog. A balancer is stuck if its health checks have stopped, or if the locks that each new
// connection needs stay taken. Nodes that are down are no reason for a restart.
func (s *backends) progress() (status string, stuck error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle.Load() {
		return "idle", nil
	}
	for _, b := range s.all() {
		if asked := b.asked.Load(); asked != nil && time.Since(*asked) > s.config.Timeout+s.config.Interval+checkSlack {
			return "", fmt.Errorf("no health check of backend %s has run for %s", b.address, time.Since(*asked).Round(time.Second))
		}
	}
	return fmt.Sprintf("%d of %d nodes ready", len(s.all())-len(s.away()), len(s.all())), nil
}
