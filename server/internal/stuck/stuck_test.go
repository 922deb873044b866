package stuck

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/server/command"
)

// scriptSHA is the SHA-1 of the script "body".
const scriptSHA = "02083f4579e08a612425c0c1a17ee47add783b94"

type calls []Call

func (c calls) Len() int      { return len(c) }
func (c calls) At(i int) Call { return c[i] }

type address string

func (a address) RemoteAddr() string { return string(a) }

// parse returns the request "command argument ...", or the transaction "command; command".
func parse(text string) Request {
	var queued calls
	for line := range strings.SplitSeq(text, "; ") {
		var args [][]byte
		for word := range strings.FieldsSeq(line) {
			args = append(args, []byte(word))
		}
		cmd := &command.Command{}
		cmd.Name, cmd.Full = strings.ToUpper(string(args[0])), strings.ToLower(string(args[0]))
		cmd.Script = strings.HasPrefix(cmd.Name, "EVAL") || strings.HasPrefix(cmd.Name, "FCALL")
		cmd.Slots.First, cmd.Slots.Last, cmd.Slots.Step = 1, 1, 1
		if cmd.Script {
			cmd.Slots.First, cmd.Slots.Last = 3, 3
		}
		queued = append(queued, Call{cmd, args})
	}
	r := Request{Call: queued[0], User: "shop", Conn: address("10.0.0.9:4000")}
	if len(queued) > 1 {
		r.Queued = queued
	}
	return r
}

// fixture is a tracker with its own clocks.
type fixture struct {
	Tracker
	filter       Filter
	now, cpuTime time.Duration
}

func newFixture(t *testing.T, key string, rules ...quarantine.Rule) *fixture {
	f := &fixture{}
	f.Tracker = Tracker{RunID: "run", Filter: &f.filter, Now: func() time.Duration { return f.now }, CPUTime: func() time.Duration { return f.cpuTime }}
	if err := f.filter.Update([]byte((&quarantine.List{Tag: "t", Key: key, Rules: rules}).Encode()), 0); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fixture) begin(text string) {
	*f.Next() = parse(text)
	f.Next().Began = f.now
	f.Begin()
}

// run lets d pass in steps of one heartbeat, in which the process gets a percentage of a core.
func (f *fixture) run(d time.Duration, percent int) (r info.RunningRequest) {
	for range d / heartbeat.Interval {
		f.now += heartbeat.Interval
		f.cpuTime += heartbeat.Interval * time.Duration(percent) / 100
		r = f.Running()
	}
	return r
}

func TestOnlyTheRequestsOwnTimeCounts(t *testing.T) {
	f := newFixture(t, "key")
	f.begin("KEYS *")
	if r := f.run(100*time.Millisecond, 100); r.ID != "" {
		t.Errorf("a short request is named: %+v", r)
	}
	if r := f.run(1900*time.Millisecond, 100); r.Elapsed != 2*time.Second || !r.UsedItsTime() || r.Job != "keys" || r.Client != "10.0.0.9:4000" {
		t.Errorf("a computing request: %+v", r)
	}
	f.now += time.Minute // the process was stopped
	if r := f.Running(); r.Elapsed != 2500*time.Millisecond {
		t.Errorf("after a stall of the process: %v", r.Elapsed)
	}
	f.End()
	if r := f.Running(); r.ID != "" {
		t.Errorf("a finished request is named: %+v", r)
	}
	f.begin("KEYS *")
	if r := f.run(5*time.Second, 10); r.Elapsed != 5*time.Second || r.UsedItsTime() {
		t.Errorf("a request on a starved host: %+v", r)
	}
}

func TestTransactionsAreNamedAfterTheirSlowCommand(t *testing.T) {
	for want, durations := range map[string][]time.Duration{
		"zunionstore":              {time.Second, 4 * time.Second},
		"exec:set+zunionstore+del": {2 * time.Second, 2 * time.Second, time.Second},
	} {
		f := newFixture(t, "key")
		f.begin("SET a 1; ZUNIONSTORE b 1 c; DEL a")
		var r info.RunningRequest
		for i, d := range durations {
			f.Step(f.request.Queued.At(i), f.now)
			r = f.run(d, 100)
		}
		if r.Job != want || r.Elapsed != 5*time.Second {
			t.Errorf("%v: %+v, want the job %s", durations, r, want)
		}
	}
}

// Another server with the same key refuses what the scope covers, and nothing else.
func TestFilterMatchesWhatTheTrackerNames(t *testing.T) {
	const culprit = "EVAL body 1 queue id1"
	f := newFixture(t, "key")
	f.begin(culprit)
	named := f.run(time.Second, 100)
	if text := string(info.Beat{RunID: "run", Request: named}.Append(nil)); strings.Contains(text, "queue") || strings.Contains(text, "id1") {
		t.Errorf("the heartbeat has data: %s", text)
	}
	named.ClientName, named.Client = "a,b=c ü", "[::1]:4000"
	if beat, err := info.ParseBeat(string(info.Beat{RunID: "run", Request: named}.Append(nil))); err != nil || beat.Request != named {
		t.Errorf("parsed %+v, %v; want %+v", beat.Request, err, named)
	}
	scopes := []quarantine.Rule{{Scope: quarantine.SameRequest, Digest: named.Digest, KeyDigest: named.KeyDigest}, {Scope: quarantine.SameKey, Digest: named.KeyDigest}, {Scope: quarantine.SameJob}}
	const never = 3
	for request, narrowest := range map[string]int{
		culprit:                                   0,
		"EVALSHA " + scriptSHA + " 1 queue id1":   0,
		"eval_ro body 1 queue id1":                0,
		"SET a 1; " + culprit:                     0,
		"EVAL body 1 queue id2":                   1,
		"EVAL body 1 other id1":                   2,
		"EVAL other 1 queue id1":                  never,
		"FCALL " + scriptSHA + " 1 queue id1":     never,
		"GET queue":                               never,
		"EVAL other 1 queue id1; SET queue value": never,
	} {
		for i, rule := range scopes {
			rule.Job, rule.User, rule.Left = named.Job, "shop", time.Minute
			next, r := newFixture(t, "key", rule), parse(request)
			if err := next.filter.Check(&r, 0); (err == ErrSuspect) != (narrowest == i+1 && narrowest != never) {
				t.Errorf("%s during the head start of the scope %s: %v", request, rule.Scope, err)
			}
			next.filter.EndHeadStart()
			if err := next.filter.Check(&r, time.Second); (err != nil) != (i >= narrowest) {
				t.Errorf("%s in the scope %s: %v", request, rule.Scope, err)
			}
			if err := next.filter.Check(&r, time.Minute); err != nil || next.filter.Active() {
				t.Errorf("%s after the refusal: %v", request, err)
			}
			r.User = "reports"
			if err := newFixture(t, "key", rule).filter.Check(&r, 0); err != nil {
				t.Errorf("%s of another user: %v", request, err)
			}
		}
	}
	other := newFixture(t, "other key")
	other.begin(culprit)
	if r := other.run(time.Second, 100); r.Digest == named.Digest || r.KeyDigest == named.KeyDigest {
		t.Error("the digests are not keyed")
	}
}

func TestALaggingSentinelUndoesNoRefusal(t *testing.T) {
	var f Filter
	refusal := []quarantine.Rule{{Scope: quarantine.SameJob, Job: "keys", Left: time.Minute}}
	for _, step := range []struct {
		list   quarantine.List
		active bool
	}{
		{quarantine.List{Cluster: "a", Index: 9, Rules: refusal}, true},
		{quarantine.List{Cluster: "a", Index: 8}, true},
		{quarantine.List{Cluster: "rebuilt", Index: 1}, false},
	} {
		step.list.Tag = "t"
		if err := f.Update([]byte(step.list.Encode()), 0); err != nil || f.Active() != step.active {
			t.Errorf("%+v: active %t, %v", step.list, f.Active(), err)
		}
	}
}

func TestTerminator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var restarts, exits atomic.Int32
		began, log := time.Now(), zerolog.Nop()
		clock := func() time.Duration { return time.Since(began) }
		tracker := &Tracker{RunID: "run", Filter: new(Filter), Now: clock, CPUTime: clock}
		x := &Terminator{Tracker: tracker, Log: &log, Grace: func() time.Duration { return Grace(0, false) },
			Exit: func(string) { exits.Add(1) }, Restart: func() error { restarts.Add(1); return nil }}
		signaled, signal := context.WithCancel(t.Context())
		go x.Run(t.Context(), signaled)
		expect := func(when string, wantRestarts int32, abort, exit bool) {
			t.Helper()
			synctest.Wait()
			if restarts.Load() != wantRestarts || x.MustAbort() != abort || (exits.Load() > 0) != exit {
				t.Fatalf("%s: %d restarts, abort %t, %d exits", when, restarts.Load(), x.MustAbort(), exits.Load())
			}
		}
		*tracker.Next() = parse("KEYS *")
		tracker.Begin()
		time.Sleep(time.Hour)
		x.RestartIn("another-request")
		expect("without a signal", 0, false, false)
		x.RestartIn(tracker.Running().ID)
		expect("after an order", 1, false, false)

		signal()
		x.SetStopping(false)
		time.Sleep(time.Hour)
		expect("after an aborted shutdown", 1, false, false)
		x.SetStopping(true)
		time.Sleep(9 * time.Second)
		x.RestartIn(tracker.Running().ID)
		expect("within the grace period", 1, false, false)
		time.Sleep(2 * time.Second)
		expect("after it", 1, true, false)

		tracker.End()
		time.Sleep(time.Hour)
		expect("during the final save", 1, false, false)
		*tracker.Next() = parse("KEYS *")
		tracker.Next().Began = clock()
		tracker.Begin()
		time.Sleep(13 * time.Second)
		expect("in a command that cannot be aborted", 1, true, true)
	})
}

func TestTransactionIsKnownByItsMostFrequentKey(t *testing.T) {
	digestOf := func(request string) string {
		return sender{key: "key"}.digestOfKey(wholeTransaction{parse(request).Queued})
	}
	first := digestOf("SET job:1 x; GET big; GET big")
	if digestOf("SET job:2 x; GET big; GET big") != first || digestOf("SET job:1 x; GET small; GET small") == first {
		t.Error("want equal digests for a retry with a new ID, and only for that")
	}
}
