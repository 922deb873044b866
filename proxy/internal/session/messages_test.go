package session

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resume"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// startPair returns a master and its replica, on which a proxy has been used.
func startPair(t *testing.T, directives ...string) (master, replica *node) {
	master, replica = startVedette(t, directives...), startVedette(t, directives...)
	replica.follow(master)
	replica.await("INFO replication", "master_link_status:up")
	drive(t, master, Config{}).want("PING", "PONG")
	replica.catchUp(master)
	return master, replica
}

func (n *node) catchUp(master *node) { n.await("GET barrier", `"`+master.do("INCR barrier")+`"`) }

// receiveUntil returns the client's frames before the one that contains end.
func (d *driver) receiveUntil(end string) (frames []string) {
	for {
		frame := redistest.InOneLine(d.receive())
		if strings.Contains(frame, end) {
			return frames
		}
		frames = append(frames, frame)
	}
}

// A subscriber whose connection breaks at random bytes gets exactly what an undisturbed one gets. On the read port,
// it also alternates between the master and the replica.
func TestSubscriberMissesAndRepeatsNothing(t *testing.T) {
	a, b := startPair(t, "notify-keyspace-events K$")
	publisher := drive(t, a, Config{})
	for seed := range uint64(12) {
		r, readOnly := rand.New(rand.NewPCG(seed, 0)), seed%3 == 0
		calm, d := drive(t, a, Config{}), drive(t, a, Config{ReadOnly: readOnly})
		for _, s := range []*driver{calm, d} {
			s.want(fmt.Sprint("HELLO ", 2+seed%2, "; PSUBSCRIBE a* ?; SUBSCRIBE a end; SSUBSCRIBE a"), "proto; 1; 2; 3; 4; 1")
			if !readOnly {
				s.want("PSUBSCRIBE __key*:n", "5")
			}
		}
		for round := range 4 {
			for range 10 {
				line := fmt.Sprint([]string{"PUBLISH a", "PUBLISH ab", "PUBLISH other", "SPUBLISH a",
					`EVAL "redis.call('PUBLISH','a',ARGV[1]) redis.call('PUBLISH','b',ARGV[1])" 0`}[r.IntN(5)], " ", r.IntN(3))
				switch r.IntN(3) {
				case 0:
					a.do(line)
				case 1:
					publisher.want(line+"; "+line, "; ")
				default:
					publisher.want(fmt.Sprint("SELECT ", r.IntN(2), "; MULTI; ", line, "; INCR n; ", line, "; EXEC"), "OK; OK; Q; Q; Q; [")
				}
			}
			a.do("PUBLISH end last")
			for !bytes.Contains(d.ToClient.Bytes(), []byte("last")) && d.Phase() != Closed {
				reads := 0
				d.buf = d.buf[:1+r.IntN(100)]
				d.until(func() bool { reads++; return reads > 20 || bytes.Contains(d.ToClient.Bytes(), []byte("last")) })
				d.conn.Close()
				if d.TunnelFailed(); readOnly {
					d.target = []*node{a, b}[r.IntN(2)]
				}
			}
			if got, want := d.receiveUntil("last"), calm.receiveUntil("last"); !slices.Equal(got, want) {
				t.Fatalf("seed %d, round %d:\ngot  %v\nwant %v", seed, round, got, want)
			}
			b.catchUp(a)
			for _, s := range []*driver{calm, d} {
				s.want([]string{"SUBSCRIBE other", "UNSUBSCRIBE other"}[round%2], `subscribe" "other"`)
			}
		}
	}
}

// The old master's last messages are not in the new master's stream, where others have their offsets.
func TestReplayBeginsAtTheForkPoint(t *testing.T) {
	a, b := startPair(t, "notify-keyspace-events K$")
	counted, checkpointed := drive(t, a, Config{}), drive(t, a, Config{})
	subscribers := []*driver{counted, checkpointed}
	for _, d := range subscribers {
		d.want("SUBSCRIBE c __keyspace@0__:k", "1; 2")
	}
	a.do("PUBLISH c shared")
	b.catchUp(a)
	b.want("REPLICAOF NO ONE", "OK")
	a.do("PUBLISH c unreplicated-" + strings.Repeat("x", 200))
	b.do("PUBLISH c new")
	counted.want("", "shared; unreplicated")
	checkpointed.want("SUBSCRIBE d", "shared; unreplicated; 3")
	for _, d := range subscribers {
		d.moveTo(b)
		d.want("PING", "new; pong")
	}

	b.do("SET k v") // notifications are counted separately
	counted.want("", "set")
	counted.moveTo(b)
	b.do("PUBLISH c later")
	counted.want("PING", "later; pong")
}

func TestRewindDiscardsMessages(t *testing.T) {
	a, b := startPair(t)
	d := drive(t, a, Config{ReadOnly: true})
	d.want("SUBSCRIBE c", "1")
	d.conn.Close()
	d.TunnelFailed()
	a.do("PUBLISH c shared")
	b.catchUp(a)
	b.want("REPLICAOF NO ONE", "OK")
	a.do("PUBLISH c discarded")
	b.do("PUBLISH c new")
	a.follow(b)
	a.catchUp(b)
	d.want("PING", "shared; new; pong")
}

func TestSubscriberWaitsForALaggingReplica(t *testing.T) {
	a, b := startPair(t)
	d := drive(t, a, Config{ReadOnly: true})
	d.want("SUBSCRIBE c", "1")
	b.want("CLIENT PAUSE 1000000 WRITE", "OK")
	a.do("PUBLISH c first")
	d.want("", "first")
	d.moveTo(b)
	d.want("PING", "pong")
	a.do("PUBLISH c second")
	b.want("CLIENT UNPAUSE", "OK")
	d.want("", "second")
}

func TestGapClosesSubscriber(t *testing.T) {
	publish := func(times, megabytes int) string {
		return fmt.Sprintf(`EVAL "for i=1,%d do redis.call('PUBLISH','other',string.rep('x',%d)) end" 0`, times, megabytes<<20)
	}
	const notify = `EVAL "for i=1,9 do redis.call('SET',string.rep('k',2^20),1) end" 0`
	a, _ := startPair(t, "notify-keyspace-events E$")
	for _, cause := range []string{notify, publish(17, 1), publish(1, 17), "DEBUG CHANGE-REPL-ID"} {
		strict, lenient := drive(t, a, Config{}), drive(t, a, Config{})
		for _, d := range []*driver{strict, lenient} {
			d.want("SUBSCRIBE c __keyevent@0__:set", "1; 2")
			d.moveTo(a)
		}
		strict.state.position.Strict = true // as in no-loss mode
		a.do(cause)
		strict.wantClosed(MessageGap)
		lenient.want("PING", "pong")
	}
	a.await("INFO replication", "proxy_message_gaps:8")
}

func TestFullSyncIsAGap(t *testing.T) {
	_, b := startPair(t)
	d := drive(t, b, Config{ReadOnly: true, CloseSubscribers: true})
	d.want("SUBSCRIBE c", "1")
	other := startVedette(t)
	other.do("SET k v")
	b.follow(other)
	d.wantClosed(MessageGap)
}

func TestReplayNeedsThePermission(t *testing.T) {
	a, _ := startPair(t)
	a.want("ACL SETUSER ann on >pw &c +subscribe", "OK")
	d := drive(t, a, Config{})
	d.want("AUTH ann pw; SUBSCRIBE c", "OK; 1")
	d.moveTo(a)
	a.await("PUBSUB NUMSUB c", "0")
	a.want("ACL SETUSER ann resetchannels", "OK")
	a.do("PUBLISH c secret")
	d.wantClosed(StateLost)
}

func TestPublishInFlightIsNotRepeated(t *testing.T) {
	a := startVedette(t)
	subscriber, d := drive(t, a, Config{}), drive(t, a, Config{})
	subscriber.want("SUBSCRIBE c", "1")
	for _, line := range []string{"PUBLISH c once", `EVAL "return redis.call('PUBLISH','c','once')" 0`} {
		d.send(line)
		subscriber.want("", "once")
		d.moveTo(a)
		d.want("", "1")
		subscriber.want("PING", "pong")
	}
}

func TestDrainThatTimedOutClosesSubscribers(t *testing.T) {
	a := startVedette(t)
	for _, closes := range []bool{false, true} {
		d := drive(t, a, Config{CloseSubscribers: closes})
		d.want("SUBSCRIBE c", "1")
		d.Leave(true)
		d.want("PING", "pong")
		if DrainTimedOut(d.Session); (d.Phase() == Closed) != closes {
			t.Errorf("CloseSubscribers is %t, and the phase is %d", closes, d.Phase())
		}
	}
}

func TestPassedThroughClientGetsNoNotes(t *testing.T) {
	a, _ := startPair(t)
	d := drive(t, a, Config{})
	d.want("SUBSCRIBE c", "1")
	a.do("PUBLISH c first")
	d.Shed()
	d.want("SUBSCRIBE d", "first; 2")
	a.do("PUBLISH d second")
	d.want("", "second")
}

// However the output is split, the filter removes the notes and leaves the same bytes within values.
func FuzzNoteFilter(f *testing.F) {
	f.Add("@\r\n", uint8(0))
	f.Add("\r\n@=a:1:2:0\r\n", uint8(6))
	f.Fuzz(func(t *testing.T, text string, size uint8) {
		frame := fmt.Sprintf(">3\r\n+@\r\n$%d\r\n%s\r\n*0\r\n", len(text), text)
		position, _ := resume.ParsePosition([]byte(text))
		position.ReplID, position.Process = "id", "process"
		var filter noteFilter
		var got Buffer
		for chunk := range slices.Chunk([]byte(resume.NoteCounted+frame+position.Checkpoint()+frame), int(size)+1) {
			filter.copy(&got, chunk)
		}
		if string(got.Bytes()) != frame+frame {
			t.Errorf("got %q, want %q twice", got.Bytes(), frame)
		}
		filter.copy(&got, []byte(text))
	})
}
