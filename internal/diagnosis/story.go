package diagnosis

import (
	"fmt"
	"slices"
	"strings"
)

// Lines is the answer of SENTINEL WHY: what is wrong, a line each, the most important first; then
// the state of the set, advice, and what happened last.
func Lines(f *Facts) []string {
	found := Judge(f)
	var lines, hints []string
	health := Healthy
	for i := range found {
		health = max(health, found[i].Health)
		if line := found[i].Line(); found[i].Health > Healthy {
			lines = append(lines, line)
		} else {
			hints = append(hints, line)
		}
	}
	if len(lines) == 0 {
		lines = append(lines, healthy(f))
	}
	state := ""
	if health > Healthy {
		state = health.String() + ". Its master is "
	}
	lines = append(append(lines, fmt.Sprintf("%s is %s%s, config-epoch %d.", f.Name, state, f.Master.Addr, f.Epoch)), hints...)
	if f.Unrecorded {
		return lines
	}
	return append(lines, last(f))
}

// ClusterLines is the answer for a cluster that sentinels lead: what is wrong with any of its shards, the most
// important first, and how many are healthy.
func ClusterLines(name string, shards []*Facts) (lines []string) {
	var found []Finding
	well := 0
	for _, f := range shards {
		ill := slices.DeleteFunc(Judge(f), func(one Finding) bool { return one.Health == Healthy })
		if len(ill) == 0 {
			well++
		}
		found = append(found, ill...)
	}
	for _, one := range Unite(found) {
		line := one.Line()
		if !strings.Contains(line, one.Master) {
			line = one.Master + ": " + line
		}
		if !slices.Contains(lines, line) { // what is true of a sentinel is found for each shard
			lines = append(lines, line)
		}
	}
	return append(lines, fmt.Sprintf("%d of the %d shards of %s are healthy.", well, len(shards), name))
}

func healthy(f *Facts) string {
	if f.Next == "" {
		return f.Name + " is healthy."
	}
	return fmt.Sprintf("%s is healthy: %s is the master, and %s would take its place.", f.Name, f.Master.Addr, f.Next)
}

// last is the last failover in a sentence.
func last(f *Facts) string {
	r := f.Last
	if r == nil {
		return "There was no failover yet."
	}
	no := fmt.Sprintf("(no. %d, %s)", r.ID, stamp(r.EndedAt))
	if r.New == "" {
		return fmt.Sprintf("Last attempt to replace %s %s: %s.", r.Old, no, r.Outcome)
	}
	return strings.TrimSpace(fmt.Sprintf("Last failover %s: from %s to %s, %s, %s. %s", no, r.Old, r.New, r.Outcome, Loss(r.Lost, r.Old), Kept(r.Lost, r.Old)))
}

// Kept says where writes are that a failover lost; empty: it lost none that somebody has.
func Kept(bytes int64, old string) string {
	if bytes <= 0 {
		return ""
	}
	return "If " + old + " is a Vedette, it keeps them once it is back: vedette rdb json dump.rdb.alone-DATE-TIME, in its dir."
}

// Loss says how many bytes of writes a failover lost; below 0: unknown.
func Loss(bytes int64, old string) string {
	switch {
	case bytes < 0:
		return "loss unknown"
	case bytes == 0:
		return "nothing lost"
	}
	return fmt.Sprintf("%s, which only %s had, are lost", Size(bytes), old)
}

// Troubles are the kinds of trouble that sentinels tell apart, with how each is told afterwards:
// "the old master refused connections".
func Troubles() map[string]string {
	return map[string]string{
		"refused":         "refused connections",
		"silent":          "did not answer",
		"loading":         "was loading its data",
		"busy":            "was busy with a script",
		"disk_error":      "could not write to its disk",
		"denied":          "refused the sentinels' password or user",
		"renamed_command": "did not know PING or INFO",
		"unresolved":      "was away, and its name did not resolve",
		"wrong_role":      "was no master any more",
		"certificate":     "had trouble with a TLS certificate",
		"empty":           "came back without its data",
		"stranger":        "was a server of another set",
	}
}
