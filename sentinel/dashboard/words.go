package dashboard

import (
	"cmp"
	"fmt"
	"html/template"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// helpers are the functions of the templates. Each returns plain text: the templates escape it.
func helpers() template.FuncMap {
	return template.FuncMap{
		"path":     url.PathEscape,
		"bytes":    bytesText,
		"seconds":  secondsText,
		"count":    countText,
		"health":   healthText,
		"down":     downText,
		"stamp":    func(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) },
		"clock":    func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") },
		"millis":   func(t time.Time) string { return t.UTC().Format("15:04:05.000") },
		"after":    afterText,
		"newest":   newest,
		"lanes":    lanes,
		"outcome":  outcomeText,
		"rescue":   func() string { return diagnosis.RescueAdvice },
		"reason":   reasonText,
		"headline": headlineOf,
		"meaning":  diagnosis.DescribeEvent,
		"parts":    partsOf,
		"step":     stepText,
		"meanWrite": func(w overview.Writes) string {
			if w.Count == 0 {
				return "–"
			}
			return fmt.Sprintf("%.1f ms", 1000*w.Seconds/float64(w.Count))
		},
		"troubled": troubled,
		"sentence": sentence,
		"plural":   plural.CountForm,
	}
}

// part is a piece of a sentence: a time if At is one, else Text.
type part struct {
	Text string
	At   time.Time
}

// utc is a time as sentences of SENTINEL WHY have it.
var utc = regexp.MustCompile(`\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`)

// partsOf takes the times out of a sentence: the browser tells them its own way.
func partsOf(sentence string) (parts []part) {
	rest := 0
	for _, at := range utc.FindAllStringIndex(sentence, -1) {
		if t, err := time.Parse(time.RFC3339, sentence[at[0]:at[1]]); err == nil {
			parts = append(parts, part{Text: sentence[rest:at[0]]}, part{At: t})
			rest = at[1]
		}
	}
	return append(parts, part{Text: sentence[rest:]})
}

func bytesText(n int64) string {
	switch {
	case n < 0:
		return "unknown"
	case n < 1<<10:
		return fmt.Sprintf("%d B", n)
	}
	f := float64(n)
	for _, unit := range []string{"KiB", "MiB", "GiB"} {
		if f /= 1 << 10; f < 1<<10 {
			return fmt.Sprintf("%.1f %s", f, unit)
		}
	}
	return fmt.Sprintf("%.1f TiB", f/(1<<10))
}

func secondsText(s float64) string {
	switch {
	case s < 0:
		return "unknown"
	case s < 10:
		return fmt.Sprintf("%.1f s", s)
	}
	return (time.Duration(s) * time.Second).String()
}

func countText(n int64) string {
	switch {
	case n < 0:
		return "–"
	case n < 10000:
		return fmt.Sprint(n)
	case n < 1e6:
		return fmt.Sprintf("%.1f k", float64(n)/1e3)
	}
	return fmt.Sprintf("%.1f M", float64(n)/1e6)
}

// healthText is the word of `vedette status`.
func healthText(h diagnosis.Health) string {
	text := h.String()
	return strings.ToUpper(text[:1]) + text[1:]
}

// downText says why a master counts as down. It may still respond.
func downText(trouble string) string {
	switch trouble {
	case "stale", "empty":
		return diagnosis.FaultDescriptions()[trouble]
	case "loading":
		return "is loading its data"
	}
	return "does not answer"
}

// stepText says what happened in a step of a failover.
func stepText(what string) string { return cmp.Or(diagnosis.DescribeStep(what), sentence(what)) }

// afterText is how long after a moment another one was.
func afterText(from, to time.Time) string {
	if from.IsZero() || to.IsZero() {
		return ""
	}
	d := to.Sub(from)
	if d < 0 {
		return "−" + spanText(-d)
	}
	return "+" + spanText(d)
}

func spanText(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < time.Minute:
		return fmt.Sprintf("%.2f s", d.Seconds())
	}
	return d.Round(time.Second).String()
}

// newest turns a list of events around: people read the last first.
func newest(events []overview.Event) []overview.Event {
	events = slices.Clone(events)
	slices.Reverse(events)
	return events
}

// lane is a phase of a failover, drawn to scale.
type lane struct {
	Name, Took string
	X, W       float64 // per cent of the whole
	Class      string
}

// lanes are the phases of a failover that has switched; none for another one.
func lanes(f overview.Failover) (out []lane) {
	begin, end := f.DownSince, f.Ended
	if begin.IsZero() {
		begin = f.Started
	}
	if end.IsZero() || f.Switched.IsZero() || !end.After(begin) || diagnosis.KeepsMaster(f.Outcome) {
		return nil
	}
	whole := end.Sub(begin).Seconds()
	at := begin
	for _, p := range []struct {
		name, class string
		until       time.Time
	}{{"agree", "p1", f.Started}, {"choose", "p2", f.Selected}, {"promote", "p3", f.Switched}, {"repoint", "p4", f.Ended}} {
		if !p.until.After(at) {
			continue
		}
		out = append(out, lane{Name: p.name, Took: spanText(p.until.Sub(at)), Class: p.class,
			X: 100 * at.Sub(begin).Seconds() / whole, W: 100 * p.until.Sub(at).Seconds() / whole})
		at = p.until
	}
	return out
}

// outcomeText is the kind of a record, how it ended and what it lost, in a few words.
func outcomeText(f overview.Failover) string {
	text := f.Kind
	switch {
	case f.Running:
		text += ", running"
	case f.Outcome == "done":
		text += ", succeeded"
	case f.Outcome != f.Kind:
		text += ", " + f.Outcome
	}
	if !f.Switched.IsZero() {
		text += ", " + diagnosis.Loss(f.Lost)
	}
	return text
}

// reasonText is why a failover began.
func reasonText(f overview.Failover) string {
	down := 0
	for _, w := range f.Witnesses {
		if w.Down {
			down++
		}
	}
	switch {
	case diagnosis.KeepsMaster(f.Outcome):
		return diagnosis.Rollback(f.Outcome, f.Old) + ". This was not a failover."
	case f.Kind == "manual":
		return "An operator asked for it."
	case f.Kind == "adopted":
		return "The address changed without these sentinels; they follow it."
	case f.Kind == "removed", f.Kind == "refused":
		return sentence(f.Outcome)
	}
	what := diagnosis.FaultDescriptions()[f.Trouble]
	if what == "" {
		what = "was down"
	}
	return fmt.Sprintf("%s %s; %d of %s said so.", f.Old, what, down, plural.Count(len(f.Witnesses), "sentinel"))
}

// headline is the most important thing there is to say: it is read out when it changes. Master is
// the set whose page says more, empty if all are meant.
type headline struct{ Text, Master string }

func headlineOf(st *overview.State) headline {
	var found []diagnosis.Finding
	for i := range st.Masters {
		for _, f := range st.Masters[i].Findings {
			if f.Master = st.Masters[i].Name; f.Health > diagnosis.Healthy || f.IsLoss() {
				found = append(found, f)
			}
		}
	}
	diagnosis.Sort(found)
	page := "" // that says more
	if len(found) > 0 {
		page = found[0].Master
	}
	found = diagnosis.Merge(found)
	switch {
	case len(st.Masters) == 0:
		return headline{Text: "No master is monitored."}
	case len(found) == 0 && len(st.Masters) == 1:
		return headline{Text: st.Masters[0].Name + " is healthy, at " + st.Masters[0].Addr + "."}
	case len(found) == 0:
		return headline{Text: fmt.Sprintf("All %d masters are healthy.", len(st.Masters))}
	case len(st.Masters) == 1 || found[0].Master == "":
		return headline{found[0].Text, page}
	}
	return headline{found[0].Master + ": " + found[0].Text, page}
}

// troubled lists the masters that are not well first; the others keep their order.
func troubled(ms []overview.Master) []overview.Master {
	rank := []overview.Status{overview.StatusDown, overview.StatusFailover, overview.StatusAtRisk, overview.StatusDegraded, overview.StatusOK}
	ms = slices.Clone(ms)
	slices.SortStableFunc(ms, func(a, b overview.Master) int { return slices.Index(rank, a.Status) - slices.Index(rank, b.Status) })
	return ms
}
