package check

import "github.com/leasehold/leasehold/jepsen/history"

// PorcupineAlone returns the result of porcupine without the other checkers, and whether it judged an object and its lists.
func PorcupineAlone(h *history.History, key string) (result Result, judged bool) {
	l, _ := buildLog(h, Options{}.withDefaults())
	if o := l.objects[key]; o != nil {
		judged = fitsModel(o) && searchable(l.linearOperationsOf(o, l.snapshotSightings([]*object{o})[o]))
	}
	return judgeLinear(l, nil), judged
}
