package drill

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// Format is the version of [Report] as JSON. Fields may come; a later format may lack some.
const Format = 1

// Report is all that is left of a drill, and its form as JSON.
type Report struct {
	Format   int       `json:"format"`
	Passed   bool      `json:"passed"`
	Problems []string  `json:"problems"` // why it did not pass
	Scenario string    `json:"scenario"` // as asked for: one of [Scenarios], or full
	Master   string    `json:"master"`   // its name
	Began    time.Time `json:"began"`
	Took     Millis    `json:"took_ms"`
	By       string    `json:"by"`      // user@host that ran it
	Version  string    `json:"version"` // of this program
	Set      []Member  `json:"set"`     // before the drill
	Plan     Plan      `json:"preflight"`
	Rounds   []Round   `json:"rounds"`
	Probe    Probe     `json:"probe"`
	// Interrupted is why the drill ended early, or "".
	Interrupted string       `json:"interrupted,omitempty"`
	Unrestored  []Unrestored `json:"unrestored"` // what the drill could not put back
}

// Objectives are what the set has to keep to.
type Objectives struct {
	MaxOutage Millis `json:"max_outage_ms"`
	MaxLost   int    `json:"max_lost"`
}

// What the sentinels need on top of down-after-milliseconds on a machine that is not
// overloaded: ours milliseconds, Redis's an election and some polling.
const (
	oursNeed      = 2 * time.Second
	redisNeed     = 6 * time.Second
	hardlyNoticed = 2 * time.Second
	oursTakeover  = 2 * time.Second // until another one goes on with what a dead sentinel began
)

// Usual is the longest outage that a scenario may cause if nobody says anything else.
func Usual(s Scenario, name string, p *admin.Snapshot) Millis {
	m := p.Master(name)
	need := redisNeed
	if ours(p) {
		need = oursNeed
	}
	switch {
	case !s.Fails && ours(p):
		return Millis(hardlyNoticed)
	case !s.Fails:
		return Millis(need)
	case s.Name == "kill-leader-mid-failover" && !ours(p):
		need += 2 * time.Duration(m.Timeout)
	case s.Name == "kill-leader-mid-failover":
		need += oursTakeover
	}
	return Millis(time.Duration(m.DownAfter) + need)
}

// Members lists who belongs to a master, and the sentinels.
func Members(p *admin.Snapshot, name string) (list []Member) {
	if m := p.Master(name); m != nil {
		list = append(list, Member{Addr: m.Addr, Role: "master", Version: m.Version})
		for _, r := range m.Replicas {
			list = append(list, Member{Addr: r.Addr, Role: "replica", Version: r.Version})
		}
	}
	for _, s := range p.Sentinels {
		list = append(list, Member{Addr: s.Addr, Role: "sentinel", Version: s.Version})
	}
	return list
}

// Member is a process of the deployment.
type Member struct {
	Addr    string `json:"addr"`
	Role    string `json:"role"` // master, replica or sentinel
	Version string `json:"version"`
}

// Probe is the client that wrote all along.
type Probe struct {
	Writers int    `json:"writers"`
	Every   Millis `json:"every_ms"` // the rest between two writes
	Acked   int    `json:"acknowledged"`
	Failed  int    `json:"failed"` // got an error, or no answer in time
	Reads   int    `json:"reads"`
	Stale   int    `json:"stale_reads"` // of a writer that did not see its own last write
}

// Round is one scenario that was carried out.
type Round struct {
	Scenario   string     `json:"scenario"`
	Title      string     `json:"title"`
	Old        string     `json:"old_master"`
	New        string     `json:"new_master"`
	Failure    string     `json:"failure,omitempty"` // why it did not come to its end
	Objectives Objectives `json:"objectives"`
	Problems   []string   `json:"problems"` // why it did not pass
	Figures    Figures    `json:"figures"`
	Writes     Writes     `json:"writes"`
	Timeline   []Line     `json:"timeline"`
	States     []State    `json:"states"`
	Samples    []Sample   `json:"samples"`
	SampleSpan Millis     `json:"sample_span_ms"`
}

// Figures are times from the blow. None is a time that did not come.
type Figures struct {
	Detected Millis `json:"detected_ms"` // the first sentinel takes the master for down
	Agreed   Millis `json:"agreed_ms"`   // a sentinel begins the failover
	Switched Millis `json:"switched_ms"` // the first sentinel tells clients of the new master
	Named    Millis `json:"named_ms"`    // the last sentinel does
	Whole    Millis `json:"whole_ms"`    // everybody is back in place
	Outage   Millis `json:"outage_ms"`   // the longest time a writer got no write through
	Reads    Millis `json:"read_outage_ms"`
	// Gap is when the longest outage began.
	Gap Millis `json:"outage_began_ms"`
}

// Writes are the acknowledged writes of a round, looked up one by one afterwards.
type Writes struct {
	Checked int    `json:"checked"`
	Lost    int    `json:"lost"`
	Missing []Lost `json:"missing"` // the first of them
	Error   string `json:"error,omitempty"`
}

// Lost is an acknowledged write that is not there.
type Lost struct {
	Key  string `json:"key"`
	MS   Millis `json:"ms"`   // when it was acknowledged
	Node string `json:"node"` // by whom
}

// Line is one event of the timeline.
type Line struct {
	MS   Millis `json:"ms"`
	Who  string `json:"who"`  // host:port, or a writer
	Role string `json:"role"` // sentinel, node, writer or drill
	What string `json:"what"` // an event of Sentinel, or a word of ours
	Text string `json:"text,omitempty"`
}

// State is how a process was for a while, as far as looks at it can tell.
type State struct {
	Who  string `json:"who"`  // host:port
	Role string `json:"role"` // sentinel or node
	Is   string `json:"is"`   // master, replica, watching or away
	From Millis `json:"from_ms"`
	To   Millis `json:"to_ms"`
}

// Sample is how writing went for a short while.
type Sample struct {
	MS     Millis `json:"ms"` // its begin
	Acked  int    `json:"acked"`
	Failed int    `json:"failed,omitempty"`
	Median Millis `json:"median_ms"`
	Worst  Millis `json:"worst_ms"`
}

// statesMost bounds the states of a round that is drawn, which compares them with each other. A
// real one has a handful for each process.
const statesMost = 5000

// Sound is an error if a drawing is not possible: a time is missing, or there is too much.
func (r *Round) Sound() error {
	if len(r.States) > statesMost {
		return fmt.Errorf("the scenario %q has more than %d states", r.Scenario, statesMost)
	}
	missing := r.SampleSpan < 0 || r.Figures.Outage != None && r.Figures.Gap == None
	for _, s := range r.Samples {
		missing = missing || s.MS == None
	}
	for _, l := range r.Timeline {
		missing = missing || l.MS == None
	}
	for _, s := range r.States {
		missing = missing || s.From == None || s.To == None
	}
	if missing {
		return fmt.Errorf("the scenario %q has events without a time", r.Scenario)
	}
	return nil
}

// Judge completes a report: what is wrong with each round, and with all of it.
func (r *Report) Judge() {
	r.Problems = []string{}
	for i := range r.Rounds {
		round := &r.Rounds[i]
		round.Problems = round.judge(r.Interrupted != "")
		for _, p := range round.Problems {
			if len(r.Rounds) > 1 {
				p = round.Title + ": " + p
			}
			r.Problems = append(r.Problems, p)
		}
	}
	if r.Interrupted != "" {
		r.Problems = append(r.Problems, "The drill was interrupted: "+r.Interrupted+".")
	}
	for _, u := range r.Unrestored {
		r.Problems = append(r.Problems, "Not put back: "+u.What+". "+u.Help)
	}
	r.Passed = len(r.Problems) == 0 && len(r.Rounds) > 0
}

func (r *Round) judge(interrupted bool) []string {
	problems, o := []string{}, r.Objectives
	if r.Failure != "" && !interrupted {
		problems = append(problems, "It did not come to its end: "+r.Failure+".")
	}
	if n := r.switches(); n > 1 {
		problems = append(problems, fmt.Sprintf("The sentinels replaced the master %d times.", n))
	}
	if r.Figures.Outage > o.MaxOutage {
		problems = append(problems, fmt.Sprintf("A client could not write for %v; the objective is %v.", r.Figures.Outage.Words(), o.MaxOutage.Words()))
	}
	if r.Writes.Lost > o.MaxLost {
		problems = append(problems, fmt.Sprintf("%s lost; the objective is %d.", plural.CountForm(r.Writes.Lost, "acknowledged write is", "acknowledged writes are"), o.MaxLost))
	}
	if r.Writes.Error != "" {
		problems = append(problems, "The writes could not be looked up: "+r.Writes.Error+".")
	}
	return problems
}

// switches is how many new masters a sentinel has told of: the most of any.
func (r *Round) switches() (most int) {
	told := map[string]int{}
	for _, l := range r.Timeline {
		if l.What == "+switch-master" {
			told[l.Who]++
			most = max(most, told[l.Who])
		}
	}
	return most
}

// Millis is a duration that people read in milliseconds. None is the one that is not there.
type Millis time.Duration

// None is no duration.
const None Millis = -1 << 63

// String has whole milliseconds from 10 on, tenths below, and a dash for none.
func (m Millis) String() string {
	f := m.float()
	switch {
	case m == None:
		return "-"
	case f > -9.95 && f < 9.95:
		return strconv.FormatFloat(f, 'f', 1, 64)
	}
	return strconv.FormatFloat(f, 'f', 0, 64)
}

// Words is for sentences: with a unit, in seconds from one on.
func (m Millis) Words() string {
	switch {
	case m == None:
		return "no time"
	case m.float() >= 1000:
		return strconv.FormatFloat(m.float()/1000, 'f', 2, 64) + " s"
	}
	return m.String() + " ms"
}

func (m Millis) float() float64 { return float64(m) / float64(time.Millisecond) }

// MarshalJSON is a number with a tenth, or null.
func (m Millis) MarshalJSON() ([]byte, error) {
	if m == None {
		return []byte("null"), nil
	}
	return strconv.AppendFloat(nil, m.float(), 'f', 1, 64), nil
}

// longestMillis bounds what is read, so that times can be added up: 30 years.
const longestMillis = 1e12

// UnmarshalJSON reads what MarshalJSON wrote.
func (m *Millis) UnmarshalJSON(text []byte) error {
	var f *float64
	if err := json.Unmarshal(text, &f); err != nil {
		return err
	}
	if f != nil && (*f > longestMillis || *f < -longestMillis) {
		return fmt.Errorf("a time of %g ms", *f)
	}
	if *m = None; f != nil {
		*m = Millis(*f * float64(time.Millisecond))
	}
	return nil
}
