package failover

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// beating drives one sentinel of an asynchronous replica set with fast-detection yes.
type beating struct {
	*fixture
	masterAt time.Time // when the master sent its last heartbeat
}

func newBeating(t *testing.T) *beating {
	b := &beating{fixture: newFixture(t, nil)}
	form := formCommand("m", addr1, addr2, addr3)
	form.Masters[0].Settings.DownAfter, form.Masters[0].Settings.FastDetection = 5*time.Second, "yes"
	b.commit(form)
	for _, addr := range []Addr{addr1, addr2, addr3} {
		node, in := Node{Master: "m", Addr: addr}, Info{RunID: addr.Host, Role: RoleSlave, MasterAddr: addr1, MasterLinkUp: true}
		if addr == addr1 {
			in = Info{RunID: addr.Host, Role: RoleMaster}
		}
		b.step(LinkUp{At: b.now, Node: node})
		b.step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
		b.step(InfoReply{At: b.now, Node: node, Info: in})
	}
	b.masterBeats(addr1.Host)
	return b
}

func (b *beating) masterBeats(runID string) {
	b.masterAt = b.now
	b.step(Heartbeat{At: b.now, Node: Node{Master: "m", Addr: addr1}, Beat: info.Beat{RunID: runID}})
}

// untilDown lets the master be silent, and returns how long it takes to be SDOWN. Each letter of replicas
// says what one of them reports: that it is Deaf, Hears the master, has No subscription to it, or is deaf to
// an Other master. Or it Refuses heartbeats, or is Unreachable.
func (b *beating) untilDown(replicas string) time.Duration {
	start := b.now
	for master := b.m.watch("m").Master; b.now.Sub(start) < time.Minute; {
		b.now = b.now.Add(25 * time.Millisecond)
		if b.step(Tick{At: b.now}); master.SDown.Down {
			return master.SDown.Since.Sub(start)
		}
		for i, letter := range replicas {
			ev := Heartbeat{At: b.now, Node: Node{Master: "m", Addr: []Addr{addr2, addr3}[i]},
				Beat: info.Beat{RunID: "r", Replica: true, Master: addr1.String(), MasterBeats: true, MasterSilence: b.now.Sub(b.masterAt)}}
			switch letter {
			case 'U':
				continue
			case 'H':
				ev.Beat.MasterSilence = 0
			case 'N':
				ev.Beat.MasterBeats = false
			case 'O':
				ev.Beat.Master = "10.9.9.9:6379"
			case 'R':
				ev.Refusal = "sends none"
			}
			b.step(ev)
			b.step(PingReply{At: b.now, Node: ev.Node, Reply: ReplyPong})
		}
	}
	return time.Minute
}

// The master is silent if a replica confirms it, and no reachable one disagrees or cannot tell.
func TestSilentVerdict(t *testing.T) {
	for _, first := range "DHNORU" {
		for _, second := range "DHNORU" {
			replicas := string(first) + string(second)
			want, slack, verdict := 5*time.Second, 500*time.Millisecond, topology.VerdictUnresponsive // from the next PING
			if strings.Trim(replicas, "U") != "" && strings.Trim(replicas, "DU") == "" {
				want, slack, verdict = 500*time.Millisecond, 0, topology.VerdictSilent
			}
			b := newBeating(t)
			if got, v := b.untilDown(replicas), b.m.watch("m").Master.SDown.Verdict; got < want || got > want+slack || v != verdict {
				t.Errorf("%s: %s after %v, want %s after %v", replicas, v, got, verdict, want)
			}
		}
	}
}

// A master that has announced a pause may be silent for that much longer, but not beyond down-after.
func TestAnnouncedPauseExtendsTheWait(t *testing.T) {
	for pause, want := range map[time.Duration]time.Duration{time.Second: 1500, 3 * time.Second: 3500, time.Hour: 5000} {
		b := newBeating(t)
		announce := func() {
			b.step(Heartbeat{At: b.now, Node: Node{Master: "m", Addr: addr1}, Beat: info.Beat{RunID: addr1.Host, MayPause: pause}})
		}
		announce()
		if got := b.untilDown("DD"); got != want*time.Millisecond {
			t.Errorf("SDOWN %v after announcing %v, want %d ms", got, pause, want)
		}
		b = newBeating(t)
		announce()
		b.masterBeats(addr1.Host)
		if got := b.untilDown("DD"); got != 500*time.Millisecond {
			t.Errorf("SDOWN %v after the announcement has ended", got)
		}
	}
}

func TestStallIsNotSilence(t *testing.T) {
	b := newBeating(t)
	b.m.clock.Expect(b.now)
	b.now = b.now.Add(150 * time.Millisecond)
	b.step(Tick{At: b.now})
	if got := b.untilDown("DD"); got != 500*time.Millisecond {
		t.Errorf("SDOWN %v after the stall, want the whole wait", got)
	}
}

func TestOlderSentinelDisablesFastVerdicts(t *testing.T) {
	b := newBeating(t)
	b.step(Quorum{At: b.now, Formed: true, PreDetection: true})
	if d := b.m.Facts(b.now, "m").Detection; d.Fast() || !strings.Contains(d.Fallback, "older version") {
		t.Errorf("%+v", d)
	}
	if got := b.untilDown("DD"); got < 5*time.Second {
		t.Errorf("SDOWN after %v", got)
	}
}

// The wait doubles up to down-after, and only if the same process returns.
func TestFalseVerdictsDoubleTheWait(t *testing.T) {
	b := newBeating(t)
	for i, want := range []time.Duration{500, 500, 1000, 2000, 4000} {
		if got := b.untilDown("DD"); got != want*time.Millisecond {
			t.Fatalf("verdict %d after %v, want %d ms", i, got, want)
		}
		b.now = b.now.Add(time.Millisecond)
		b.masterBeats("restarted")
		b.step(PingReply{At: b.now, Node: Node{Master: "m", Addr: addr1}, Reply: ReplyPong})
	}
	if got := b.m.watch("m").SilentWait(); got != 5*time.Second {
		t.Errorf("the wait has become %v", got)
	}
	b.step(Quorum{At: b.now, Formed: true, PreDetection: true})
	if d := b.m.Facts(b.now, "m").Detection; d.FalseVerdicts != 4 {
		t.Errorf("while fast detection is suspended: %+v", d)
	}
}

// With many masters, the heartbeats of healthy servers must not cause work.
func TestHealthyHeartbeatsCauseNoActions(t *testing.T) {
	b := newBeating(t)
	b.now = b.m.NextDeadline() // a reconciliation would send PING
	if b.masterBeats(addr1.Host); len(b.got) > 0 {
		t.Errorf("%+v", b.got)
	}
	off := newFixture(t, nil).commit(formCommand("m", addr1, addr2))
	for _, a := range off.all {
		if c, ok := a.(Connect); ok && c.Heartbeats {
			t.Errorf("subscribed without fast-detection: %+v", c)
		}
	}
}
