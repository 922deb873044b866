package diagnosis

import (
	"fmt"
	"slices"
	"strings"
)

// Lines is the answer of SENTINEL WHY: what is wrong, a line each, the most important first; then
// recent losses, the state of the set, advice, and what happened last.
func Lines(f *Facts) []string {
	found := Judge(f)
	var lines, losses, hints []string
	health := Healthy
	for i := range found {
		health = max(health, found[i].Health)
		switch line := found[i].Line(); {
		case found[i].Health > Healthy:
			lines = append(lines, line)
		case found[i].IsLoss():
			losses = append(losses, line)
		default:
			hints = append(hints, line)
		}
	}
	if len(lines) == 0 {
		lines = append(lines, healthy(f))
	}
	lines = append(lines, losses...)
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
		ill := slices.DeleteFunc(Judge(f), func(one Finding) bool { return one.Health == Healthy && !one.IsLoss() })
		if len(ill) == 0 || ill[0].Health == Healthy {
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
	if r.SwitchedAt.IsZero() {
		return fmt.Sprintf("Last attempt to replace %s %s: %s.", r.Old, no, r.Outcome)
	}
	return fmt.Sprintf("Last failover %s: from %s to %s, %s, %s.", no, r.Old, r.New, r.Outcome, Loss(r.Lost))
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
		"stale":           "had older data than another server",
		"stranger":        "was a server of another set",
	}
}
