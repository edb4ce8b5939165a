package commandtest

import (
	"strings"
	"sync"
)

// Text is a text that one goroutine writes while another reads it.
type Text struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *Text) Write(data []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(data)
}

func (s *Text) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}
