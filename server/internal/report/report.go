// Package report assembles the reply to INFO. Each component appends its own fields. This package selects the
// sections, and writes those that describe the process, the commands and the databases.
package report

import (
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Section is one section of INFO. Its name is the title in lower case.
type Section struct {
	Title  string
	Append func(b []byte) []byte
	// Extra excludes it from the default sections. Hidden also excludes it from "all" and "everything".
	Extra, Hidden bool
}

// Render returns the requested sections, or the default ones if none is named.
func Render(sections []Section, requested [][]byte) (b []byte) {
	want := make(map[string]bool)
	for _, name := range requested {
		want[strings.ToLower(string(name))] = true
	}
	defaults, all := len(want) == 0 || want["default"], want["all"] || want["everything"]
	for _, s := range sections {
		if want[strings.ToLower(s.Title)] || all && !s.Hidden || defaults && !s.Extra {
			b = s.Append(BeginSection(b, s.Title))
		}
	}
	return b
}

// BeginSection appends the heading of a section.
func BeginSection(b []byte, title string) []byte {
	if len(b) > 0 {
		b = append(b, "\r\n"...)
	}
	return append(b, "# "+title+"\r\n"...)
}

// CommandStats appends INFO commandstats.
func CommandStats(b []byte, table *command.Table) []byte {
	table.Each(func(cmd *command.Command) {
		st := &cmd.Stats
		if st.Calls == 0 && st.Rejected == 0 && st.Failed == 0 {
			return
		}
		per := 0.0
		if st.Calls > 0 {
			per = float64(st.Usec) / float64(st.Calls)
		}
		b = fmt.Appendf(b, "cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d\r\n",
			cmd.Full, st.Calls, st.Usec, per, st.Rejected, st.Failed)
	})
	return b
}

// LatencyStats appends INFO latencystats.
func LatencyStats(b []byte, table *command.Table, percentiles []float64) []byte {
	table.Each(func(cmd *command.Command) {
		if !cmd.Stats.Tracked() {
			return
		}
		b = fmt.Appendf(b, "latency_percentiles_usec_%s:", cmd.Full)
		for i, p := range percentiles {
			if i > 0 {
				b = append(b, ',')
			}
			b = fmt.Appendf(b, "p%v=%.3f", p, float64(cmd.Stats.Percentile(p))/1000)
		}
		b = append(b, "\r\n"...)
	})
	return b
}

// Keyspace appends INFO keyspace. Only a subexpiry of 0 is ever omitted, because the migration tools rely on it.
func Keyspace(b []byte, space *keyspace.Space, v replyversion.Version) []byte {
	for i := range space.Databases() {
		if db := space.DB(i); db.Len() > 0 {
			b = fmt.Appendf(b, "db%d:keys=%d,expires=%d,avg_ttl=%d", i, db.Len(), db.Volatile(), db.AvgTTL())
			if n := db.Perishing(); n > 0 || v.Has(replyversion.Redis74) {
				b = fmt.Appendf(b, ",subexpiry=%d", n)
			}
			b = append(b, "\r\n"...)
		}
	}
	return b
}
