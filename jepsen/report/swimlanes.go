package report

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"

	"github.com/leasehold/leasehold/jepsen/history"
)

const (
	swimLeft    = 150
	swimRight   = 1100
	mostClients = 12
	mostFaults  = 40
	labelHeight = 17.0
)

// swim is the picture of a few operations. Clients and nodes are lanes, with the active faults behind them.
type swim struct {
	canvas
	instants []int64   // times of steps and faults, ascending
	places   []float64 // x of each
	clientY  map[string]float64
	nodeY    map[string]float64
}

// swimlanes draws steps, and context beside them. Long pauses between steps are drawn shorter than they were.
func swimlanes(h *history.History, all, context []step, active []string, nodes []string) []byte {
	if len(all) == 0 {
		return nil
	}
	s := &swim{clientY: make(map[string]float64), nodeY: make(map[string]float64)}
	s.canvas = canvas{left: swimLeft, right: swimRight, end: max(h.End, 1), x: s.interpolate}
	from, to := timeRange(all, s.end)
	windows := slices.DeleteFunc(slices.Clone(h.Windows), func(w history.Window) bool {
		return !slices.Contains(active, w.Name) && (w.Start > to || w.Stop < from)
	})
	windows = windows[:min(len(windows), mostFaults)]
	s.scale(all, windows, active)

	top := s.drawLanes(lanes(windows), 8) + 10
	y := top
	for _, client := range clientsOf(all, context) {
		y = s.drawClient(y, client, all)
	}
	y += 6
	samples := statuses(h)
	for _, node := range nodes {
		y = s.drawNode(y, node, windows, samples[node])
	}
	s.drawTints(windows, top-4, y)
	for _, one := range slices.Concat(context, all) {
		s.drawStep(one)
	}
	s.drawTimes(top, y)
	return s.bytes("swim", "timeline of the operations involved, with clients above and nodes below", y+34)
}

// timeRange returns the time that a picture of steps shows. Watches and faults may last long, so their start and end do not count, unless
// there are no other steps.
func timeRange(all []step, end int64) (from, to int64) {
	from, to = history.Never, 0
	for _, one := range all {
		if one.Class != "stream" && one.Class != "fault" {
			from, to = min(from, one.From), max(to, one.From)
			if one.To != history.Never {
				to = max(to, min(one.To, end))
			}
		}
	}
	if from == history.Never {
		return all[0].From, max(all[0].From, min(all[0].To, end))
	}
	return from, to
}

// scale chooses the instants and their coordinates. A pause that is a thousand times as long is drawn about six times as wide.
func (s *swim) scale(all []step, windows []history.Window, active []string) {
	from, to := timeRange(all, s.end)
	for _, one := range all {
		for _, t := range []int64{one.From, one.To} {
			if t >= from && t <= to {
				s.instants = append(s.instants, t)
			}
		}
	}
	slices.Sort(s.instants)
	last := s.instants[len(s.instants)-1]
	for i := range windows {
		w := &windows[i]
		if slices.Contains(active, w.Name) {
			s.instants = append(s.instants, w.Start)
		}
		if w.Stop > s.instants[0] && w.Stop < last {
			s.instants = append(s.instants, w.Stop)
		}
	}
	slices.Sort(s.instants)
	s.instants = slices.Compact(s.instants)

	const left, right = swimLeft + 26, swimRight - 70
	weights := make([]float64, len(s.instants))
	total := 0.0
	for i := 1; i < len(s.instants); i++ {
		weights[i] = 1 + math.Pow(float64(s.instants[i]-s.instants[i-1]), 0.27)
		total += weights[i]
	}
	floor := min(16, (right-left)/float64(2*len(s.instants))) // the least width between two instants
	room := (right - left) - floor*float64(len(s.instants)-1)
	s.places = make([]float64, len(s.instants))
	s.places[0] = left
	for i := 1; i < len(s.instants); i++ {
		s.places[i] = s.places[i-1] + floor + room*weights[i]/total
	}
}

// interpolate returns the coordinate of a time. Times outside the picture are at its edges.
func (s *swim) interpolate(t int64) float64 {
	n := len(s.instants)
	switch i := sort.Search(n, func(i int) bool { return s.instants[i] >= t }); {
	case i == n:
		return swimRight
	case s.instants[i] == t:
		return s.places[i]
	case i == 0:
		return swimLeft
	default:
		share := float64(t-s.instants[i-1]) / float64(s.instants[i]-s.instants[i-1])
		return s.places[i-1] + share*(s.places[i]-s.places[i-1])
	}
}

// clientsOf returns the steps' clients by their first appearance, then those of the context while there is room.
func clientsOf(all, context []step) []string {
	var clients []string
	for _, one := range slices.Concat(all, context) {
		if one.Class == "fault" || one.Class == "sample" || one.Client == "" || slices.Contains(clients, one.Client) {
			continue
		}
		if clients = append(clients, one.Client); len(clients) == mostClients {
			break
		}
	}
	return clients
}

// drawClient draws a client's lane with the labels of its steps, and returns the y below it. Each label takes the first row with room.
func (s *swim) drawClient(top float64, client string, all []step) float64 {
	var free []float64 // the x from which each row is free
	for _, one := range all {
		if one.Client != client {
			continue
		}
		width := textWidth(one.Short, 11) + 24
		x := min(s.x(one.From), swimRight-width)
		row := slices.IndexFunc(free, func(from float64) bool { return from <= x })
		if row < 0 {
			row, free = len(free), append(free, 0)
		}
		free[row] = x + width
		y := top + 11 + labelHeight*float64(row)
		s.put(`<circle class="%v" cx="%v" cy="%v" r="7"/>`, one.mark("badge"), x+7, y)
		s.text("number mid", x+7, y+3.5, strconv.Itoa(one.Number))
		s.text(one.mark("tag"), x+18, y+4, one.Short)
	}
	y := top + 10 + labelHeight*float64(len(free))
	s.clientY[client] = y
	if client[0] >= '0' && client[0] <= '9' {
		client = "client " + client
	}
	return s.drawLane(top, y, client)
}

// drawNode draws a node's lane with its faults and the terms in which it led, and returns the y below it.
func (s *swim) drawNode(top float64, node string, windows []history.Window, samples []status) float64 {
	y := top + 14
	s.nodeY[node] = y
	s.line("axis", swimLeft, y, swimRight, y)
	here := slices.DeleteFunc(slices.Clone(windows), func(w history.Window) bool { return !slices.Contains(w.Nodes, node) })
	for i, w := range here {
		height := min(10, 22/float64(len(here)))
		s.drawBand(w, y-8+float64(i)*height, height)
	}
	for first, end := range phases(samples) {
		if from, to := s.x(first.at), s.x(end); first.Role == "leader" && from < to {
			s.rect("leads", from, to, y-13, 3)
			s.text("small soft end", to-4, y+12, fit(fmt.Sprintf("leader, term %d", first.Term), 10, to-from))
		}
	}
	return s.drawLane(top, y, node)
}

// drawLane shades a lane whose bars are at y, names it, and returns the y below it.
func (s *swim) drawLane(top, y float64, name string) float64 {
	s.rect("lane", 8, pictureWidth-8, top, y+14-top)
	s.text("strong end", swimLeft-10, y+4, fit(name, 11, swimLeft-24))
	return y + 20
}

// drawStep draws a step's bar or mark in its client's lane, and lines to the node and back.
func (s *swim) drawStep(one step) {
	y, known := s.clientY[one.Client]
	if !known {
		return
	}
	defer s.tooltip(fmt.Sprintf("%s: %s. %s", at(one.From), one.What, one.Answer))()
	class := one.mark("bar c-"+one.Class) + map[history.Type]string{history.Info: " unknown", history.Fail: " refused"}[one.Outcome]
	from := s.x(one.From)
	to := max(s.x(min(one.To, s.end)), from+6)
	if nodeY, known := s.nodeY[one.Node]; known && one.Number > 0 && one.Class != "stream" {
		middle := (from + to) / 2
		if one.Class == "event" {
			middle = from - 9
		} else if one.Outcome != history.Info {
			s.line(one.mark("way"), middle, nodeY, to, y)
		}
		s.line(one.mark("way"), from, y, middle, nodeY)
		s.put(`<circle class="dot" cx="%v" cy="%v" r="2.5"/>`, middle, nodeY)
	}
	switch one.Class {
	case "event":
		s.put(`<path class="%v" d="M%v %vl6 6l-6 6l-6 -6z"/>`, class, from, y-6)
	case "stream":
		s.rect(class, from, to, y-2, 4)
	default:
		s.rect(class, from, to, y-5, 10)
	}
}

// mark adds the step's importance to a CSS class.
func (s step) mark(class string) string {
	switch {
	case s.Decisive:
		return class + " decisive"
	case s.Number == 0:
		return class + " context"
	}
	return class
}

// drawTimes draws a line at each instant, and writes its time where there is room.
func (s *swim) drawTimes(top, bottom float64) {
	free := 0.0
	for i, x := range s.places {
		s.line("grid", x, top, x, bottom)
		if label := at(s.instants[i]); x >= free {
			s.text("small soft mid", x, bottom+13, label)
			free = x + textWidth(label, 10) + 6
		}
	}
	s.text("small soft", swimLeft, bottom+28, "Time since the run started; long gaps between events are compressed. Faint: other operations on the same objects. Dashed: unknown outcome.")
}
