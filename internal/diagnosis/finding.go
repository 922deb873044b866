package diagnosis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Health is how bad things are. Its number is the exit status of `vedette status`.
type Health int

// The grades of [Health].
const (
	Healthy  Health = iota // a finding of this grade is a hint
	Degraded               // clients are served, but something needs repair
	Down                   // a master does not answer, or no sentinel does
	CutOff                 // the sentinel that was asked does not reach the others: ask another one
)

func (h Health) String() string { return [...]string{"healthy", "degraded", "down", "cut off"}[h] }

// MarshalText makes JSON readable.
func (h Health) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (h *Health) UnmarshalText(text []byte) error {
	for *h = Healthy; *h <= CutOff; *h++ {
		if h.String() == string(text) {
			return nil
		}
	}
	return fmt.Errorf("%q is no health", text)
}

// Finding is one thing that is wrong.
type Finding struct {
	Kind   string `json:"kind"`   // a row of [Kinds]
	Health Health `json:"health"` // what it means for the whole; Healthy: a hint
	Master string `json:"master"` // the name of the set; empty: it is about the sentinels
	About  string `json:"about"`  // host:port of a server or sentinel, or empty
	// Text is what is wrong, and what follows from that: sentences.
	Text        string `json:"text"`
	Cause       string `json:"cause"`
	Consequence string `json:"consequence"`
	// Advice is what helps, with the Commands. Each of them can be typed into a shell as it
	// stands, but for words such as PASSWORD.
	Advice   string   `json:"advice"`
	Commands []string `json:"commands,omitempty"`
	// Code says that it keeps the master from being replaced: the first word of CKQUORUM's error.
	Code string `json:"code,omitempty"`

	away []string // of the kind machine: what is silent there
}

// Line returns the whole finding as one line.
func (f *Finding) Line() string { return strings.TrimSpace(f.Text + " " + f.Advice) }

// Steady returns the text without the numbers of seconds, which change all the time.
func (f *Finding) Steady() string {
	words := strings.Split(f.Text, " ")
	for i := 1; i < len(words); i++ {
		unit := strings.TrimRight(words[i], ".,:;")
		if _, err := strconv.Atoi(words[i-1]); err == nil && (unit == "s" || unit == "ms") {
			words[i-1], words[i] = "some", "seconds"+words[i][len(unit):]
		}
	}
	return strings.Join(words, " ")
}

// finish sets Text and Advice from their parts.
func (f *Finding) finish() {
	f.Text = strings.TrimSpace(f.Cause + " " + f.Consequence)
	if len(f.Commands) > 0 {
		f.Advice = strings.TrimRight(f.Advice, ".:") + ": " + strings.Join(f.Commands, "; ")
	}
}

// Unite sorts findings about several sets, and makes one of those about the same machine.
func Unite(found []Finding) []Finding {
	united := make([]Finding, 0, len(found)) // JSON has [], not null
	first := map[string]int{}                // by machine
	for _, f := range found {
		host := hostOf(f.About)
		i, known := first[host]
		switch {
		case f.Kind != "machine" || len(f.away) == 0:
		case known:
			united[i].with(&f)
			continue
		default:
			first[host] = len(united)
		}
		united = append(united, f)
	}
	away := map[string]bool{}
	for i := range united {
		for _, addr := range united[i].away {
			away[addr] = true
		}
	}
	united = slices.DeleteFunc(united, func(f Finding) bool { return f.Kind == "sentinel-silent" && away[f.About] }) // of a set with nothing else there
	Sort(united)
	return united
}

// with adds a finding of another set about the same machine.
func (f *Finding) with(g *Finding) {
	f.Consequence = strings.TrimSpace(f.ofSet() + " " + g.ofSet())
	f.Master, f.Health = "", max(f.Health, g.Health)
	f.away = slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.away, g.away))))
	f.Cause = machineAway(hostOf(f.About), f.away)
	f.Text = strings.TrimSpace(f.Cause + " " + f.Consequence)
}

// ofSet returns the consequence with the name of the set that it is about.
func (f *Finding) ofSet() string {
	if f.Consequence == "" || f.Master == "" {
		return f.Consequence
	}
	return f.Master + ": " + f.Consequence
}
