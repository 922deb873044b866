//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/resp"
)

type counters struct {
	rounds, faults, writes, lost int
	migrations, migrated         int           // slot migrations that a source accepted, and that it reported as successful
	healthy                      int           // HEALTHY results of vedette status that were verified
	slowest                      time.Duration // longest time from healing to recovery

	backup backupStats

	// Mode Redis only: rounds in which an operator accepted a loss, the writes lost in them, and failed requests.
	acceptances, acceptedLost, clientErrors int

	// Mode Proxy only, except that mode Redis also counts failovers.
	failovers                               int // changes of the server that acknowledges writes
	messages, repeatedMessages, messageGaps int
	// Client operations, and replies that a proxy recovered from a server after reconnecting.
	operations, recovered        int
	keyOperations, brokenTunnels int
	// Attempts that clients abandoned after a timeout, and those of them that ran.
	timeouts, additional int
	longestWait          time.Duration // longest time that a client waited for a reply
	pauses               []judge.Pause // of single faults
}

// result is the outcome of running one seed's faults on its own deployment.
type result struct {
	counters
	violations []judge.Violation
	report     string // empty unless the directory was kept
}

func (r *result) failed() bool { return len(r.violations) > 0 }

func (r *result) summary() string {
	if !r.failed() {
		return "ok\n"
	}
	text := fmt.Sprintf("FAILED in round %d\n", r.rounds)
	for _, v := range r.violations {
		text += "  " + v.Name + ": " + v.Detail + "\n"
	}
	return text
}

// totals sums up the results of all seeds in one mode.
type totals struct {
	mu sync.Mutex
	counters
	began                 time.Time
	planned, done, failed int
	violations            map[string]int
}

// add counts the result of one seed and prints its progress line.
func (t *totals) add(plan schedule.Plan, r result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.done++
	t.rounds += r.rounds
	t.faults += r.faults
	t.writes += r.writes
	t.lost += r.lost
	t.migrations += r.migrations
	t.migrated += r.migrated
	t.failovers += r.failovers
	t.acceptances += r.acceptances
	t.acceptedLost += r.acceptedLost
	t.clientErrors += r.clientErrors
	t.operations += r.operations
	t.messages += r.messages
	t.repeatedMessages += r.repeatedMessages
	t.messageGaps += r.messageGaps
	t.keyOperations += r.keyOperations
	t.brokenTunnels += r.brokenTunnels
	t.recovered += r.recovered
	t.timeouts += r.timeouts
	t.additional += r.additional
	t.longestWait = max(t.longestWait, r.longestWait)
	t.pauses = append(t.pauses, r.pauses...)
	t.backup.add(r.backup)
	t.healthy += r.healthy
	t.slowest = max(t.slowest, r.slowest)
	if r.failed() {
		t.failed++
	}
	for _, v := range r.violations {
		t.violations[v.Name]++
	}
	_, variations := plan.Deployment()
	fmt.Printf("[%v, %d/%d worlds, %d faults] %s seed %d (%s): %s%s", time.Since(t.began).Round(time.Second),
		t.done, t.planned, t.faults, plan.Mode, plan.Seed, strings.Join(variations, ", "), r.summary(), r.report)
}

func (t *totals) print(mode schedule.Mode) {
	specific := fmt.Sprintf("%d HEALTHY results checked", t.healthy)
	if mode.Sharded() {
		specific = fmt.Sprintf("%d migrations started, %d succeeded", t.migrations, t.migrated)
	}
	if mode == schedule.Proxy || mode == schedule.Accidents {
		specific = fmt.Sprintf("%d master changes, %d tunnels broken; %d operations through proxies and %d on key groups, %d replies recovered from receipts, slowest reply %.1fs; "+
			"%d attempts timed out, %d of them ran",
			t.failovers, t.brokenTunnels, t.operations, t.keyOperations, t.recovered, t.longestWait.Seconds(), t.timeouts, t.additional)
		specific += fmt.Sprintf("; %d messages published, %d repeated, %d subscribers closed for a gap", t.messages, t.repeatedMessages, t.messageGaps)
	}
	if mode == schedule.Redis {
		specific = fmt.Sprintf("%d master changes, %d failed requests; %d rounds left too few voters, and --accept-data-loss lost another %d writes; %s",
			t.failovers, t.clientErrors, t.acceptances, t.acceptedLost, specific)
	}
	fmt.Printf("%s: %d of %d worlds failed; %d faults in %d rounds; %d of %d acknowledged writes lost; %s; slowest recovery %.1fs\n",
		mode, t.failed, t.done, t.faults, t.rounds, t.lost, t.writes, specific, t.slowest.Seconds())
	fmt.Print(describePauses(t.pauses))
	t.backup.print()
	for _, name := range slices.Sorted(maps.Keys(t.violations)) {
		fmt.Printf("  %d %s\n", t.violations[name], name)
	}
}

// writeReport saves the recorded observations and the state of all processes in the deployment's
// directory.
func (w *world) writeReport(ctx context.Context) {
	save := func(name, text string) { w.check(os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600)) }
	header := fmt.Sprintf("  replay: make chaos MODE=%s SEED=%d BINARY=%s", w.plan.Mode, w.plan.Seed, w.options.binary)
	if w.options.kinds != "" {
		header += " KINDS=" + w.options.kinds
	}
	if len(w.olderNodes) > 0 {
		header += " OLD=" + w.options.old
	}
	if flags := w.options.replayFlags(); flags != nil {
		header += " CHAOSFLAGS='" + strings.Join(flags, " ") + "'"
	}
	if w.options.restores == 0 {
		header += " RESTORES=0"
	}
	header += "\n  files: " + w.dir + "\n"
	w.result.report = header
	for _, line := range w.timeline {
		if line[len(judge.TimeFormat)+1] != ' ' { // indented details go to the file only
			w.result.report += "    " + line + "\n"
		}
	}
	save("report.txt", w.result.summary()+header+strings.Join(w.timeline, "\n")+"\n")
	save("status.txt", w.topology.status(ctx))
	save("lost.txt", w.lostWrites())
	for _, n := range w.nodes {
		text := ""
		for _, args := range w.topology.stateCommands(n) {
			text += "> " + fmt.Sprintln(args...) + render(n.query(ctx, args...)) + "\n\n"
		}
		save(filepath.Join(n.name, "state.txt"), text)
	}
}

// replayFlags returns the flags that change a seed's world, and have no variable in the Makefile.
func (o options) replayFlags() (flags []string) {
	if o.persistence != "" {
		flags = append(flags, "-persistence="+o.persistence)
	}
	for _, name := range o.scenarios {
		flags = append(flags, "-scenario="+string(name))
	}
	if o.unparked {
		flags = append(flags, "-unparked")
	}
	return flags
}

// lostWrites lists the lost writes of the last round, and when each server was last seen with them.
func (w *world) lostWrites() string {
	var b strings.Builder
	for _, write := range w.round.Lost() {
		fmt.Fprintf(&b, "key %d sent to %s (run ID %.8s) at %s", write.Key, write.Server, write.RunID, write.Sent.Format(judge.TimeFormat))
		if w.plan.Mode.Sharded() {
			fmt.Fprintf(&b, "; slot %d", judge.Slot(write.Key))
		}
		for _, n := range w.servers() {
			for _, s := range slices.Backward(w.round.Samples[n.name]) {
				if s.Keys.Has(write.Key) {
					fmt.Fprintf(&b, "; on %v until %s", n, s.At.Format(judge.TimeFormat))
					break
				}
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// render formats a reply, with each nested array on a line of its own.
func render(v resp.Value, err error) string {
	if err != nil {
		return err.Error()
	}
	if len(v.Array) == 0 {
		return cmp.Or(v.Text(), `""`)
	}
	var parts []string
	for _, element := range v.Array {
		parts = append(parts, strings.ReplaceAll(render(element, nil), "\n", "\n  "))
	}
	return "\n[" + strings.Join(parts, " ") + "]"
}
