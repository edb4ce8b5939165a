package check

// Verdict is the result of a judgement. The constants go from best to worst.
type Verdict string

const (
	Unseen  Verdict = "not looked at" // of one checker: the history has nothing that it judges
	Pass    Verdict = "pass"
	Invalid Verdict = "invalid" // the run proves nothing: its faults had no effect, or its traffic was too small
	Unknown Verdict = "unknown" // the checker could not decide
	Broken  Verdict = "fail"    // a guarantee was broken
)

// Finding is one violation, or one reason why the run could not be judged.
type Finding struct {
	Guarantee string  `json:"guarantee"` // its code, such as V1 or D5
	Verdict   Verdict `json:"verdict"`   // Broken, Unknown or Invalid
	// Sentence says what was promised and what happened instead, with the names of operations, nodes and times. It is for readers who do
	// not know the project.
	Sentence string `json:"sentence"`
	Time     int64  `json:"time"` // nanoseconds into the history
	// Lines are the indexes of the history lines that prove it, the most important first.
	Lines  []int64  `json:"lines,omitempty"`
	Keys   []string `json:"keys,omitempty"`   // objects concerned
	Faults []string `json:"faults,omitempty"` // names of the faults that were active at Time
}

// Result is the result of one checker.
type Result struct {
	Checker  string    `json:"checker"`
	Judges   []string  `json:"judges"` // guarantees
	Verdict  Verdict   `json:"verdict"`
	Checked  int       `json:"checked"`            // operations, events or samples judged
	Unseen   []string  `json:"unseen,omitempty"`   // the guarantees of Judges for which the run lacked the operations or the faults
	Findings []Finding `json:"findings,omitempty"` // the first ones, by time
	More     int       `json:"more,omitempty"`     // findings left out
	Seconds  float64   `json:"seconds"`            // time it took
	Note     string    `json:"note,omitempty"`
}

// Report is the result of all checkers.
type Report struct {
	Verdict  Verdict        `json:"verdict"`
	Sentence string         `json:"sentence"` // the most important finding, or a summary if there is none
	Results  []Result       `json:"results"`
	Counts   map[string]int `json:"counts"` // operations by outcome, faults by kind, elections, snapshots...
	// Losses has a row for each kind of fault. Only JudgeHolders sets it.
	Losses Losses `json:"losses,omitempty"`
}
