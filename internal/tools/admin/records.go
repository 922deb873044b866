package admin

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
)

// records reads the answer to SENTINEL HISTORY; names are those of sentinels by their ids.
func records(v resp.Value, names map[string]string) []Failover {
	list := make([]Failover, 0, len(v.Array))
	for _, e := range v.Array {
		list = append(list, record(e, names))
	}
	return list
}

func record(v resp.Value, names map[string]string) Failover {
	f := pairs(v) // lists come out as ""
	r := Failover{
		ID: f.int("id"), Master: f["name"], Kind: f["kind"], Outcome: f["outcome"], Old: f["old"], New: f["new"],
		By: named(names, f["claimant"]), Epoch: f.int("epoch"), Trouble: f["trouble"],
		DownSince: f.time("down-since"), Started: f.time("started"), Selected: f.time("selected"),
		Switched: f.time("switched"), Ended: f.time("ended"),
		Takeovers: f.int("takeovers"), Repeats: f.int("repeats"), Lost: f.known("lost-bytes"),
	}
	candidates, _ := v.Lookup("candidates")
	for _, c := range maps(candidates) {
		r.Candidates = append(r.Candidates, Candidate{Addr: c["addr"], Priority: c.int("priority"), Lag: c.known("lag"), Excluded: c["excluded"]})
	}
	steps, _ := v.Lookup("steps")
	for _, s := range maps(steps) {
		r.Steps = append(r.Steps, Step{At: s.time("at"), What: s["what"], By: named(names, s["by"]), Detail: s["detail"]})
	}
	return r
}

// time reads Unix milliseconds; 0 stands for an event that did not happen.
func (f fields) time(name string) time.Time {
	if ms := f.int(name); ms > 0 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}

// named returns the address of a sentinel, or its id if the address is not known any more.
func named(names map[string]string, id string) string {
	if addr := names[id]; addr != "" {
		return addr
	}
	return id
}

// TroubleText is what was wrong with the old master, such as "refused connections"; "" if nothing
// is known.
func (f *Failover) TroubleText() string {
	if was := diagnosis.FaultDescriptions()[f.Trouble]; was != "" || f.Trouble == "" {
		return was
	}
	return "was in trouble: " + Printable(strings.ReplaceAll(f.Trouble, "_", " "))
}
