package console

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// History lists failovers, the newest first, with the steps of each if details is set.
func History(now time.Time, records []admin.Failover, details bool, s Style) (lines []string) {
	if len(records) == 0 {
		return []string{"No failover has been recorded."}
	}
	several := false
	for i := range records {
		several = several || records[i].Master != records[0].Master
	}
	for i := range records {
		f := &records[i]
		if i > 0 {
			lines = append(lines, "")
		}
		title := fmt.Sprintf("%s  history record %d, %s", s.formatTime(now, startTime(f)), f.ID, f.Kind)
		if several {
			title += ", " + admin.Printable(f.Master)
		}
		lines = append(lines, s.paint(bold, title))
		lines = append(lines, s.rows(gap, [][]cell{{{summary(f), outcomeColor(f)}}})...)
		if details {
			lines = append(lines, s.steps(f)...)
		}
	}
	return lines
}

// startTime returns when a failover started, falling back to when it ended or when the master went
// down.
func startTime(f *admin.Failover) time.Time {
	for _, t := range []time.Time{f.Started, f.Ended} {
		if !t.IsZero() {
			return t
		}
	}
	return f.DownSince
}

func outcomeColor(f *admin.Failover) color {
	if f.Lost == 0 && (f.Succeeded() || f.Outcome == "running") {
		return plain
	}
	return yellow
}

// summary describes a record in one sentence. If writes were lost, it adds where to find the rescue
// file.
func summary(f *admin.Failover) string {
	end := "."
	if f.Lost > 0 {
		end += " " + diagnosis.RescueAdvice(f.OverRedis)
	}
	if topology.KeepsMaster(f.Outcome) {
		return diagnosis.Rollback(f.Outcome, f.Old) + ", " + diagnosis.RecordLoss(f.Outcome, f.Lost) + end
	}
	var parts []string
	outcome := admin.Printable(diagnosis.DescribeOutcome(f.Outcome))
	switch {
	case f.Succeeded():
		if f.Old == f.New && f.OverRedis {
			parts = append(parts, fmt.Sprintf("Promoted %s again", f.New))
		} else {
			parts = append(parts, fmt.Sprintf("From %s to %s", f.Old, f.New))
		}
		if !f.Started.IsZero() && f.Switched.After(f.Started) {
			parts = append(parts, fmt.Sprintf("in %s", admin.Span(f.Switched.Sub(f.Started))))
		}
		parts = append(parts, f.LossText())
		if f.Outcome != "done" {
			parts = append(parts, outcome)
		}
	case f.Old != "":
		parts = append(parts, fmt.Sprintf("Failover of %s: %s", f.Old, outcome))
	default:
		parts = append(parts, "Failover: "+outcome)
	}
	sentences := []string{strings.Join(parts, ", ")}
	if fault := f.FaultText(); fault != "" {
		text := "The master " + fault
		if f.Succeeded() {
			text = "The old master " + fault
		}
		if wait := f.Started.Sub(f.DownSince); !f.DownSince.IsZero() && wait >= time.Second {
			text += fmt.Sprintf(" for %s", admin.Span(wait))
		}
		sentences = append(sentences, text)
	}
	if f.Verdict.FromHeartbeats() {
		sentences = append(sentences, fmt.Sprintf("Heartbeats showed that after %s", f.VerdictWait))
	}
	if f.Repeats > 0 {
		sentences = append(sentences, fmt.Sprintf("Repeated %d more times", f.Repeats))
	}
	return strings.Join(sentences, ". ") + end
}

// steps renders two tables: the failover's steps, timed from its start, and the promotion candidates.
func (s Style) steps(f *admin.Failover) (lines []string) {
	var table [][]cell
	for _, x := range f.Steps {
		table = append(table, []cell{{fmt.Sprintf("%+6d ms", x.At.Sub(f.Started).Milliseconds()), dim}, {StepText(x), plain}})
	}
	lines = s.rows(gap+gap, table)
	table = nil
	for _, c := range f.Candidates {
		text := "eligible"
		switch {
		case c.Addr == f.New:
			text = "selected"
		case c.Excluded != "":
			text = "excluded: " + diagnosis.DescribeExclusion(c.Excluded)
		}
		if c.Lag > 0 {
			text += ", " + human.Size(c.Lag) + " behind"
		}
		table = append(table, []cell{{c.Addr, plain}, {text, plain}})
	}
	return append(lines, s.rows(gap+gap, table)...)
}

// StepText formats one failover step.
func StepText(x admin.Step) string {
	subject := "a sentinel"
	if x.By != "" {
		subject = "sentinel " + x.By
	}
	return admin.Printable(subject + " " + diagnosis.DescribeStep(x.What, x.Detail))
}

// utcTimestamp matches the timestamps in findings and SENTINEL WHY replies.
var utcTimestamp = regexp.MustCompile(`\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`)

// localizeTimes rewrites the UTC timestamps in text in the style's time zone.
func (s Style) localizeTimes(now time.Time, text string) string {
	return utcTimestamp.ReplaceAllStringFunc(text, func(stamp string) string {
		t, err := time.Parse(time.RFC3339, stamp)
		if err != nil {
			return stamp
		}
		return s.formatTime(now, t)
	})
}

// Sentences renders messages from a sentinel as a bulleted list, with timestamps in local time.
func Sentences(now time.Time, sentences []string, s Style) (lines []string) {
	for _, text := range sentences {
		text = s.localizeTimes(now, admin.Printable(text))
		lines = append(lines, s.rows("", [][]cell{{{"-", dim}, {text, plain}}})...)
	}
	return lines
}
