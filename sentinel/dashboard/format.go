package dashboard

import (
	"fmt"
	"html/template"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// templateFuncs returns the template functions. None returns HTML, so the templates escape all output.
func templateFuncs() template.FuncMap {
	return template.FuncMap{
		"path":     url.PathEscape,
		"shard":    path.Base,
		"bytes":    bytesText,
		"seconds":  secondsText,
		"duration": human.Duration,
		"count":    countText,
		"health":   healthText,
		"stamp":    func(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) },
		"clock":    func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") },
		"millis":   func(t time.Time) string { return t.UTC().Format("15:04:05.000") },
		"after":    afterText,
		"newest":   newestFirst,
		"lanes":    phaseBars,
		"outcome":  outcomeText,
		"rescue":   diagnosis.RescueAdvice,
		"reason":   reasonText,
		"diagram":  diagramOf,
		"tiles":    tilesOf,
		"title":    titleOf,
		"tone":     toneOf,
		"severity": severityOf,
		"badge":    badgeOf,
		"words":    commandWords,
		"lag":      lagText,
		"latency":  latencyText,
		"tabs":     tabs,
		"ranges":   chartRanges,
		"uniform":  uniform,
		"percent":  func(share float64) string { return fmt.Sprintf("%.1f", 100*share) },
		"inventory": func(servers []string, rows []desired.InventoryRow) inventoryTable {
			return inventoryTable{servers, rows}
		},
		"describe":  func(c topology.Change) string { return c.Describe() },
		"meaning":   diagnosis.DescribeEvent,
		"parts":     splitTimestamps,
		"step":      diagnosis.DescribeStep,
		"exclusion": diagnosis.DescribeExclusion,
		"meanWrite": func(w overview.Writes) string {
			if w.Count == 0 {
				return "–"
			}
			return fmt.Sprintf("%.1f ms", 1000*w.Seconds/float64(w.Count))
		},
		"sentence": sentence,
		"plural":   plural.CountForm,
	}
}

// textPart is a fragment of a sentence: a timestamp if At is non-zero, otherwise Text.
type textPart struct {
	Text string
	At   time.Time
}

// timestampPattern matches the UTC timestamps in SENTINEL WHY output.
var timestampPattern = regexp.MustCompile(`\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`)

// splitTimestamps splits a sentence around its timestamps, so that the browser can show them as
// relative or local times.
func splitTimestamps(sentence string) (parts []textPart) {
	rest := 0
	for _, at := range timestampPattern.FindAllStringIndex(sentence, -1) {
		if t, err := time.Parse(time.RFC3339, sentence[at[0]:at[1]]); err == nil {
			parts = append(parts, textPart{Text: sentence[rest:at[0]]}, textPart{At: t})
			rest = at[1]
		}
	}
	return append(parts, textPart{Text: sentence[rest:]})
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

// healthText returns the capitalized name of h.
func healthText(h diagnosis.Health) string {
	if h == diagnosis.Partitioned {
		return "Partitioned"
	}
	text := h.String()
	return strings.ToUpper(text[:1]) + text[1:]
}

// downText describes why a master is considered down. Such a master may still respond.
func downText(trouble string) string {
	switch trouble {
	case "stale", "empty":
		return diagnosis.FaultDescriptions()[trouble]
	case "loading":
		return "is loading its data"
	case "no_connections":
		return "accepts no new connections"
	}
	return "does not respond"
}

// afterText formats the signed duration between from and to, or returns "" if either is zero.
func afterText(from, to time.Time) string {
	if from.IsZero() || to.IsZero() {
		return ""
	}
	d := to.Sub(from)
	if d < 0 {
		return "−" + durationText(-d)
	}
	return "+" + durationText(d)
}

func durationText(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < time.Minute:
		return fmt.Sprintf("%.2f s", d.Seconds())
	}
	return d.Round(time.Second).String()
}

// newestFirst returns a reversed copy of events.
func newestFirst(events []overview.Event) []overview.Event {
	events = slices.Clone(events)
	slices.Reverse(events)
	return events
}

// phaseBar is one segment of a failover's timeline chart.
type phaseBar struct {
	Name, Took string
	X, W       float64 // offset and width in percent
	Class      string
}

// phaseBars returns the timeline of a finished failover, or nil if it did not switch masters.
func phaseBars(f overview.Failover) (out []phaseBar) {
	begin, end := f.DownSince, f.Ended
	if begin.IsZero() {
		begin = f.Started
	}
	if end.IsZero() || f.Switched.IsZero() || !end.After(begin) || topology.KeepsMaster(f.Outcome) {
		return nil
	}
	whole := end.Sub(begin).Seconds()
	at := begin
	for _, p := range []struct {
		name, class string
		until       time.Time
	}{
		{"Reaching quorum", "p1", f.Started},
		{"Selecting a replica", "p2", f.Selected},
		{"Promoting the replica", "p3", f.Switched},
		{"Reconfiguring replicas", "p4", f.Ended},
	} {
		if !p.until.After(at) {
			continue
		}
		out = append(out, phaseBar{Name: p.name, Took: durationText(p.until.Sub(at)), Class: p.class,
			X: 100 * at.Sub(begin).Seconds() / whole, W: 100 * p.until.Sub(at).Seconds() / whole})
		at = p.until
	}
	return out
}

// outcomeText summarizes a history record's kind, outcome and data loss.
func outcomeText(f overview.Failover) string {
	text := f.Kind
	switch {
	case f.Running:
		text += ", running"
	case strings.HasPrefix(f.Outcome, f.Kind):
		text = diagnosis.DescribeOutcome(f.Outcome)
	default:
		text += ", " + diagnosis.DescribeOutcome(f.Outcome)
	}
	if !f.Switched.IsZero() {
		text += ", " + diagnosis.RecordLoss(f.Outcome, f.Lost)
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
	case topology.KeepsMaster(f.Outcome):
		return diagnosis.Rollback(f.Outcome, f.Old) + ". This was not a failover."
	case f.Kind == "manual":
		return "Requested by an operator."
	case f.Kind == "adopted":
		return "The master was changed externally, and the sentinels adopted the new address."
	case f.Kind == "removed", f.Kind == "refused":
		return sentence(diagnosis.DescribeOutcome(f.Outcome))
	}
	what := diagnosis.DescribeFailure(f.Trouble, f.Verdict)
	if what == "" {
		what = "was down"
	}
	return fmt.Sprintf("%s %s; %d of %s reported it down.", f.Old, what, down, plural.Count(len(f.Witnesses), "sentinel"))
}

// sortBySeverity returns a copy of ms, stably sorted with the worst status first.
func sortBySeverity(ms []overview.Master) []overview.Master {
	rank := []overview.Status{overview.StatusDown, overview.StatusFailover, overview.StatusAtRisk, overview.StatusDegraded, overview.StatusOK}
	ms = slices.Clone(ms)
	slices.SortStableFunc(ms, func(a, b overview.Master) int { return slices.Index(rank, a.Status) - slices.Index(rank, b.Status) })
	return ms
}
