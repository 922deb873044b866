package drill

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// Format is the version of the [Report] JSON format. Fields may be added within a version; a later
// version may remove some.
const Format = 1

// Report is the result of a drill. It is stored as JSON.
type Report struct {
	Format   int       `json:"format"`
	Passed   bool      `json:"passed"`
	Problems []string  `json:"problems"` // why the drill did not pass
	Scenario string    `json:"scenario"` // a name from [Scenarios], "full" or "restore"
	Master   string    `json:"master"`   // master name
	Began    time.Time `json:"began"`
	Took     Millis    `json:"took_ms"`
	By       string    `json:"by"`      // user@host that ran the drill
	Version  string    `json:"version"` // Vedette version
	Set      []Member  `json:"set"`     // the deployment before the drill
	Plan     Plan      `json:"preflight"`
	Rounds   []Round   `json:"rounds"`
	Probe    Probe     `json:"probe"`
	// Interrupted is why the drill ended early, or "".
	Interrupted string       `json:"interrupted,omitempty"`
	Unrestored  []Unrestored `json:"unrestored"` // changes that could not be undone
	// Restore is set for a restore drill, which has no Set, Rounds or Probe.
	Restore *Restore `json:"restore,omitempty"`
}

// Objectives are the pass criteria of a round.
type Objectives struct {
	MaxOutage Millis `json:"max_outage_ms"`
	MaxLost   int    `json:"max_lost"`
	// ClientTimeout is the applications' timeout, or 0. It is a criterion only if it is required.
	ClientTimeout         Millis `json:"client_timeout_ms,omitempty"`
	ClientTimeoutRequired bool   `json:"client_timeout_required,omitempty"`
	// ProxyNoLoss is set if the round verifies no-loss mode over Redis. No write behind the proxy may then be lost,
	// whatever MaxLost is.
	ProxyNoLoss bool `json:"proxy_no_loss,omitempty"`
	// IgnoresDirectLoss exempts the Sentinel-aware clients, which that mode does not cover, from MaxLost.
	IgnoresDirectLoss bool `json:"ignores_direct_loss,omitempty"`
}

// Default outage budgets for hosts that are not overloaded. The failover budgets are added to
// down-after-milliseconds. Redis Sentinel needs more because of its election and polling.
const (
	vedetteFailoverBudget = 2 * time.Second
	redisFailoverBudget   = 6 * time.Second
	plannedOutageBudget   = 2 * time.Second
	takeoverBudget        = 2 * time.Second // for another sentinel to resume a crashed leader's failover
)

// DefaultMaxOutage returns the default outage objective for s.
func DefaultMaxOutage(s Scenario, name string, p *admin.Snapshot) Millis {
	m := p.Master(name)
	budget := redisFailoverBudget
	if allVedette(p) {
		budget = vedetteFailoverBudget
	}
	switch {
	case !s.FailsMaster && allVedette(p):
		return Millis(plannedOutageBudget)
	case !s.FailsMaster:
		return Millis(budget)
	case s.Name == "kill-leader-mid-failover" && !allVedette(p):
		budget += 2 * time.Duration(m.Timeout)
	case s.Name == "kill-leader-mid-failover":
		budget += takeoverBudget
	}
	return Millis(time.Duration(m.DownAfter) + budget)
}

// Members lists the named master, its replicas and the sentinels.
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

// Probe summarizes the Sentinel-aware traffic generated during the drill.
type Probe struct {
	Writers int    `json:"writers"`
	Every   Millis `json:"every_ms"` // delay between a writer's writes
	Acked   int    `json:"acknowledged"`
	Failed  int    `json:"failed"` // writes that returned an error or timed out
	Reads   int    `json:"reads"`
	Stale   int    `json:"stale_reads"` // reads that missed the latest acknowledged write
}

// Round is the result of one scenario.
type Round struct {
	Scenario   string     `json:"scenario"`
	Title      string     `json:"title"`
	Variant    string     `json:"variant,omitempty"` // distinguishes rounds of the same scenario
	Old        string     `json:"old_master"`
	New        string     `json:"new_master"`
	Failure    string     `json:"failure,omitempty"` // why the scenario did not complete
	Objectives Objectives `json:"objectives"`
	Problems   []string   `json:"problems"` // why the round did not pass
	Figures    Figures    `json:"figures"`
	Writes     Writes     `json:"writes"`
	Timeline   []Line     `json:"timeline"`
	States     []State    `json:"states"`
	Samples    []Sample   `json:"samples"`
	SampleSpan Millis     `json:"sample_span_ms"`
	// Clients is nil without a proxy. The other measurements cover only the Sentinel-aware writers.
	Clients *Clients `json:"clients,omitempty"`
	// Pause is nil if the round has no client timeout, as in reports of earlier releases.
	Pause *Pause `json:"pause,omitempty"`
}

// Figures holds a round's timings. Event times are relative to the fault injection, and None if the
// event did not occur.
type Figures struct {
	Detected Millis `json:"detected_ms"` // first +sdown of the master
	Agreed   Millis `json:"agreed_ms"`   // first +elected-leader
	Switched Millis `json:"switched_ms"` // first +switch-master
	Named    Millis `json:"named_ms"`    // +switch-master from the last sentinel
	Whole    Millis `json:"whole_ms"`    // the replica set has fully recovered
	Outage   Millis `json:"outage_ms"`   // longest gap between one writer's acknowledgments
	Reads    Millis `json:"read_outage_ms"`
	// Gap is when the longest outage began.
	Gap Millis `json:"outage_began_ms"`
}

// Writes is the result of verifying every acknowledged write of a round.
type Writes struct {
	Checked int    `json:"checked"`
	Lost    int    `json:"lost"`
	Missing []Lost `json:"missing"` // the first few lost writes
	Error   string `json:"error,omitempty"`
}

// Lost is an acknowledged write that is missing from the master.
type Lost struct {
	Key  string `json:"key"`
	MS   Millis `json:"ms"`   // when it was acknowledged
	Node string `json:"node"` // the server that acknowledged it
}

// Line is one event of the timeline.
type Line struct {
	MS   Millis `json:"ms"`
	Who  string `json:"who"`  // host:port, or a writer
	Role string `json:"role"` // sentinel, node, writer or drill
	What string `json:"what"` // Sentinel event name, or one defined by the drill
	Text string `json:"text,omitempty"`
}

// State is the observed state of a process during a time interval.
type State struct {
	Who  string `json:"who"`  // host:port
	Role string `json:"role"` // sentinel or node
	Is   string `json:"is"`   // master, replica, watching or away
	From Millis `json:"from_ms"`
	To   Millis `json:"to_ms"`
}

// Sample holds the write statistics of one time bucket.
type Sample struct {
	MS     Millis `json:"ms"` // start of the bucket
	Acked  int    `json:"acked"`
	Failed int    `json:"failed,omitempty"`
	Median Millis `json:"median_ms"`
	Worst  Millis `json:"worst_ms"`
}

// maxStates bounds the quadratic cost of charting a round. A real round has only a few states per
// process.
const maxStates = 5000

// Sound returns an error if r cannot be charted, because it lacks timestamps or has too many states.
func (r *Round) Sound() error {
	if len(r.States) > maxStates {
		return fmt.Errorf("the scenario %q has more than %d states", r.Scenario, maxStates)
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

// Judge checks each round against its objectives, and sets Pause, Problems and Passed.
func (r *Report) Judge() {
	r.Problems = []string{}
	for i := range r.Rounds {
		round := &r.Rounds[i]
		round.Pause = round.pause()
		round.Problems = round.evaluate(r.Interrupted != "")
		for _, p := range round.Problems {
			if len(r.Rounds) > 1 {
				p = round.Title + ": " + p
			}
			r.Problems = append(r.Problems, p)
		}
	}
	if r.Restore != nil {
		r.Problems = append(r.Problems, r.Restore.evaluate()...)
	}
	if r.Interrupted != "" {
		r.Problems = append(r.Problems, "The drill was interrupted: "+r.Interrupted+".")
	}
	for _, u := range r.Unrestored {
		r.Problems = append(r.Problems, "Not restored: "+u.What+". "+u.Help)
	}
	r.Passed = len(r.Problems) == 0 && (len(r.Rounds) > 0 || r.Restore != nil && r.Restore.RecoveryTime != None)
}

func (r *Round) evaluate(interrupted bool) []string {
	problems, o := []string{}, r.Objectives
	if r.Failure != "" && !interrupted {
		problems = append(problems, "The scenario did not complete: "+r.Failure+".")
	}
	scenario, _ := ScenarioByName(r.Scenario)
	if n := r.switches(); n > 1+bit.Of(scenario.SwitchesSites) {
		problems = append(problems, fmt.Sprintf("The sentinels replaced the master %d times.", n))
	}
	if r.Figures.Outage > o.MaxOutage {
		problems = append(problems, fmt.Sprintf("A client could not write for %v; the objective is %v.", r.Figures.Outage.Words(), o.MaxOutage.Words()))
	}
	if p := r.Pause; p != nil && p.Required && p.Exceeded {
		problems = append(problems, p.Words())
	}
	if r.LostTooMany() {
		problems = append(problems, fmt.Sprintf("%s lost; the objective is %d.", plural.CountForm(r.Writes.Lost, "acknowledged write is", "acknowledged writes are"), o.MaxLost))
	}
	if r.Writes.Error != "" {
		problems = append(problems, "The writes could not be verified: "+r.Writes.Error+".")
	}
	if r.Clients != nil {
		problems = append(problems, r.Clients.evaluate(o)...)
	}
	return problems
}

// LostTooMany reports whether the Sentinel-aware clients have lost more writes than the objectives allow.
func (r *Round) LostTooMany() bool {
	return r.Writes.Lost > r.Objectives.MaxLost && !r.Objectives.IgnoresDirectLoss
}

// switches returns the highest number of +switch-master events from any one sentinel.
func (r *Round) switches() (n int) {
	counts := map[string]int{}
	for _, l := range r.Timeline {
		if l.What == "+switch-master" {
			counts[l.Who]++
			n = max(n, counts[l.Who])
		}
	}
	return n
}

// Millis is a duration that is displayed and encoded in milliseconds.
type Millis time.Duration

// None represents a missing duration.
const None Millis = -1 << 63

// String formats m in milliseconds, with one decimal below 10, or as "-" for None.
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

// Words formats m with a unit: ms below one second, s otherwise.
func (m Millis) Words() string {
	switch {
	case m == None:
		return "n/a"
	case m.float() >= 1000:
		return strconv.FormatFloat(m.float()/1000, 'f', 2, 64) + " s"
	}
	return m.String() + " ms"
}

func (m Millis) float() float64 { return float64(m) / float64(time.Millisecond) }

// MarshalJSON encodes m as milliseconds with one decimal, or as null for None.
func (m Millis) MarshalJSON() ([]byte, error) {
	if m == None {
		return []byte("null"), nil
	}
	return strconv.AppendFloat(nil, m.float(), 'f', 1, 64), nil
}

// maxMillis limits decoded values to about 30 years, so that sums cannot overflow.
const maxMillis = 1e12

// UnmarshalJSON reads what MarshalJSON wrote.
func (m *Millis) UnmarshalJSON(text []byte) error {
	var f *float64
	if err := json.Unmarshal(text, &f); err != nil {
		return err
	}
	if f != nil && (*f > maxMillis || *f < -maxMillis) {
		return fmt.Errorf("duration out of range: %g ms", *f)
	}
	if *m = None; f != nil {
		*m = Millis(*f * float64(time.Millisecond))
	}
	return nil
}
