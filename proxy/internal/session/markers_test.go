package session

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// markedSet is a Redis master with a replica.
type markedSet struct{ master, replica *node }

func startMarkedSet(t *testing.T) markedSet {
	start := func() *node {
		return newNode(t, redistest.Start(t, "--repl-diskless-sync-delay", "0", "--notify-keyspace-events", "E$"))
	}
	set := markedSet{start(), start()}
	set.replica.follow(set.master)
	set.replica.await("INFO replication", "master_link_status:up")
	set.master.want("SET synced yes", "OK")
	set.replica.await("GET synced", "yes")
	return set
}

// markedDriver drives a session in no-loss mode. The test decides when it gets the replica's messages.
type markedDriver struct {
	*driver
	witness    Member
	feed       *node // subscribed on the replica
	increments int   // keyspace notifications of INCR that the feed has had
}

func (set markedSet) drive(t *testing.T, mode MarkerMode) *markedDriver {
	d := &markedDriver{driver: drive(t, set.master, Config{}), feed: newNode(t, set.replica.addr)}
	d.witness = Member{set.replica.addr, set.replica.runID()}
	d.shared.Now, d.shared.Markers, d.shared.Members = time.Second, mode, []Member{d.witness}
	d.feed.do("SUBSCRIBE __keyevent@0__:incrby")
	d.feed.do("SUBSCRIBE " + d.shared.MarkerChannel())
	return d
}

// nextMarker returns the next marker that the replica delivers.
func (d *markedDriver) nextMarker() []byte {
	for {
		must(d.t, d.feed.conn.NetConn().SetDeadline(time.Now().Add(testTimeout)))
		v, err := resp.NewReader(d.feed.conn.Reader(), resp.DefaultReaderLimits()).Read()
		must(d.t, err)
		if v.Array[1].Text() != d.shared.MarkerChannel() {
			d.increments++
		} else if len(v.Array[2].Str) > 0 {
			return v.Array[2].Str
		}
	}
}

// hold sends commands, and returns once the session holds a reply.
func (d *markedDriver) hold(commands string) {
	d.t.Helper()
	d.FromClient(encode(commands))
	d.until(d.AwaitsMarker)
	if !d.AwaitsMarker() {
		d.t.Fatalf("%.100s: the session closed (%s) with output %.200q", commands, d.Reason(), d.ToClient.Bytes())
	}
	d.flush()
}

func (d *markedDriver) release() {
	for d.AwaitsMarker() {
		d.flush()
		d.shared.DeliverMarker(d.witness, d.nextMarker())
	}
}

// confirmed is like want, but delivers markers.
func (d *markedDriver) confirmed(commands, replies string) {
	d.t.Helper()
	d.FromClient(encode(commands))
	d.until(func() bool { d.release(); return len(d.pending()) == 0 })
	d.want("", replies)
}

func (d *markedDriver) wantOutput(want string) {
	d.t.Helper()
	if got := string(d.ToClient.Bytes()); got != want {
		d.t.Fatalf("the client has %.200q, want %q", got, want)
	}
}

const counterScript = "return redis.call('INCR','n')"

// randomMarkedProgram returns requests in which every reply of the form 7000001 is a value of the counter n.
func randomMarkedProgram(r *rand.Rand) []byte {
	some := func() (s string) {
		for range 1 + r.IntN(4) {
			s += pick(r, "INCR n", "INCR n", "GET s", "PING", "LPOP n", "NOSUCH", "GET", "PUBLISH news m", "PUBSUB CHANNELS __v*",
				"RPUSH q e; BLPOP q 0", `EVAL "`+counterScript+`" 0`, fmt.Sprintf("EVALSHA %x 0", sha1.Sum([]byte(counterScript))),
				`EVAL "return {err='LOADING '..redis.call('INCR','n')}" 0`, `EVAL "return {ok='QUEUED '..redis.call('INCR','n')}" 0`) + ";"
		}
		return s
	}
	b := encode(`SCRIPT LOAD "` + counterScript + `"`)
	for range 25 {
		b = append(b, encode(pick(r, some(), some(), some()+"WAIT 0 1", "WATCH w", "MULTI;"+some()+pick(r, "EXEC", "EXEC", "DISCARD", "RESET"),
			"MULTI extra;"+some()+"EXEC", "MULTI; INCR n; DISCARD extra; INCR n; DISCARD",
			"HELLO 3; CLIENT TRACKING ON OPTIN; INCR n; CLIENT CACHING YES; GET cached; CLIENT TRACKING OFF",
			pick(r, "AUTH ann pw", "AUTH ann bad", "HELLO 3", "HELLO 2", "RESET"),
			"PSUBSCRIBE __v*; PING; INCR n; INCR n; PUNSUBSCRIBE"))...)
		if r.IntN(60) == 0 {
			b = append(b, encode("INCR n; GETSET big "+strings.Repeat("v", window*3/4)+"; INCR n")...)
		}
	}
	return append(b, encode("QUIT")...)
}

// Markers change no reply, and no value of a counter reaches the client before the replica has announced it. Requests,
// replies and markers arrive in random pieces and order.
func TestRandomProgramsWithMarkers(t *testing.T) {
	set := startMarkedSet(t)
	set.master.want("ACL SETUSER ann on >pw ~* &* +@all", "OK")
	counter, clientID := regexp.MustCompile(`\b70\d{5}\b`), regexp.MustCompile(`id\r\n:\d+`)
	reset := func() {
		set.master.want("FLUSHALL", "OK")
		set.master.want("SET n 7000000", "OK")
		set.replica.await("GET n", "7000000")
	}
	for seed := range 2 * *programs {
		r := rand.New(rand.NewPCG(seed, 2))
		program := randomMarkedProgram(r)
		reset()
		direct := set.master.dial()
		go func() { _, _ = direct.Write(program) }() // a failure shows in the replies
		want, err := io.ReadAll(direct)
		must(t, err)
		set.replica.await("GET n", set.master.do("GET n"))
		reset()
		d := set.drive(t, MarkerMode{On: true, Reads: seed%2 == 0})
		var got []byte
		for rest := program; d.Phase() != Closed; {
			d.buf = d.buf[:1+r.IntN(100)]
			d.connect()
			if len(rest) > 0 && (len(d.pending()) == 0 || r.IntN(3) == 0) {
				n := min(len(rest), 1+r.IntN(60+len(rest)/4))
				d.FromClient(rest[:n])
				rest = rest[n:]
			} else if d.AwaitsMarker() && (d.streamed == 0 || len(d.link.markers.sent) > 0) {
				d.flush()
				d.shared.DeliverMarker(d.witness, d.nextMarker())
			} else if !d.AwaitsMarker() {
				d.flush()
				d.buf = d.buf[:len(d.buf)*(1+r.IntN(600))]
				n, err := d.conn.Read(d.buf)
				must(t, err)
				d.FromServer(d.buf[:n])
			}
			for _, value := range counter.FindAll(d.ToClient.Bytes(), -1) {
				if n, _ := strconv.Atoi(string(value)); n > 7000000+d.increments {
					t.Fatalf("seed %d: the client got %d after %d increments on the replica", seed, n, d.increments)
				}
			}
			got = append(got, d.ToClient.Bytes()...)
			d.ToClient.Discard(d.ToClient.Len())
		}
		if got, want = clientID.ReplaceAll(got, nil), clientID.ReplaceAll(want, nil); !bytes.Equal(got, want) {
			i := 0
			for i < min(len(got), len(want)) && got[i] == want[i] {
				i++
			}
			t.Fatalf("seed %d (%s): after %q, got %.200q, want %.200q", seed, d.Reason(), got[max(i-100, 0):i], got[i:], want[i:])
		}
		if n := len(d.shared.tokens.owners); n > 0 {
			t.Fatalf("seed %d: %d tokens are left", seed, n)
		}
		d.feed.conn.Close()
		set.replica.await("GET n", set.master.do("GET n"))
	}
}

func TestOnlyAnotherProcessConfirms(t *testing.T) {
	set := startMarkedSet(t)
	d := set.drive(t, MarkerMode{On: true})
	d.hold("PING; SET k v")
	token := d.nextMarker()
	d.shared.DeliverMarker(Member{"alias:1", set.master.runID()}, token)
	d.shared.DeliverMarker(Member{d.link.Addr, "its successor"}, token)
	d.shared.DeliverMarker(d.witness, []byte("0000000000000001"))
	d.shared.DeliverMarker(d.witness, []byte("not a token"))
	d.wantOutput("+PONG\r\n")
	if !DelaysDrain(d.Session) || d.CanMove() {
		t.Error("the held write does not count as in flight")
	}
	d.shared.DeliverMarker(d.witness, token)
	d.wantOutput("+PONG\r\n+OK\r\n")
}

func TestReadsWaitOnlyIfConfirmed(t *testing.T) {
	set := startMarkedSet(t)
	set.drive(t, MarkerMode{On: true}).want("GET synced; MULTI; GET synced; EXEC", "yes; OK; QUEUED; yes")
	d := set.drive(t, MarkerMode{On: true, Reads: true})
	d.hold("GET synced")
	stale := d.nextMarker()
	d.moveTo(set.master)
	d.closedBy = ""
	d.hold("")
	d.shared.DeliverMarker(d.witness, stale)
	if d.ToClient.Len() > 0 {
		t.Fatal("a marker of the previous connection has released the reply")
	}
	d.confirmed("", "yes")
}

func TestLargeReplyIsHeldFromItsStart(t *testing.T) {
	set := startMarkedSet(t)
	set.master.do("SETRANGE big 5000000 x")
	d := set.drive(t, MarkerMode{On: true})
	d.hold("GETDEL big")
	d.wantOutput("")
	d.confirmed("", "x")
}

// Requests that are in flight when the mode changes follow the new mode.
func TestModeChangesWithRequestsInFlight(t *testing.T) {
	set := startMarkedSet(t)
	set.master.do("SETRANGE big 9000000 x")
	d := set.drive(t, MarkerMode{})
	setMode := func(on bool) {
		d.shared.Markers.On = on
		d.ReviewMarkers()
		if d.NeedsProcess() {
			d.Identify(Process{RunID: set.master.runID()})
		}
	}
	d.send("GETDEL big")
	d.until(func() bool { return d.ToClient.Len() > 0 })
	setMode(true)
	d.hold("")
	if d.ToClient.Len() > 9000000 {
		t.Fatal("the client has the end of the reply")
	}
	d.confirmed("", "x")
	setMode(false)
	d.want("MULTI; INCR n", "OK; QUEUED")
	setMode(true)
	d.hold("EXEC")
	d.wantOutput("")
	setMode(false)
	d.want("PING; MONITOR", "[1]; PONG; OK")
	setMode(true)
	if d.Reason() != StateLost {
		t.Errorf("a connection that is passed through has the reason %q", d.Reason())
	}
}

func TestOverdueMarkerIsRepeated(t *testing.T) {
	d := startMarkedSet(t).drive(t, MarkerMode{On: true})
	d.hold("INCR n; MULTI")
	d.nextMarker() // lost
	d.shared.Now = d.WakeAt()
	d.Wake()
	d.confirmed("INCR n; EXEC", "1; OK; QUEUED; [2]")
}

func TestBrokenConnectionWithHeldReply(t *testing.T) {
	set := startMarkedSet(t)
	for _, delivered := range []bool{true, false} {
		d := set.drive(t, MarkerMode{On: true})
		d.hold("SET k v")
		if !d.Linger() || d.LingerEnded() {
			t.Fatal("the session does not wait for the marker")
		}
		d.FromClient(encode("INCR later"))
		if delivered {
			d.release()
		} else {
			d.shared.Now = d.WakeAt()
		}
		if !d.LingerEnded() || d.ToServer.Len() > 0 {
			t.Fatalf("the session still uses its connection, and sends %q", d.ToServer.Bytes())
		}
		d.conn.Close()
		d.TunnelFailed()
		if delivered {
			d.confirmed("", "OK; 1")
		} else {
			d.wantClosed(UnknownOutcome)
		}
	}
}

func TestWriteWaitsForASubscription(t *testing.T) {
	set := startMarkedSet(t)
	d := set.drive(t, MarkerMode{On: true})
	d.shared.Members = []Member{{"alias:1", set.master.runID()}}
	d.FromClient(encode("SET k v"))
	d.until(func() bool { return d.HeldFor() > time.Second })
	set.master.want("EXISTS k", "0")
	d.shared.Members = append(d.shared.Members, d.witness)
	d.confirmed("", "OK")
}

func TestUserWithoutMarkerPermission(t *testing.T) {
	const refusal = "+publish &__vedette__:*"
	set := startMarkedSet(t)
	set.master.want("ACL SETUSER ann on >pw ~* resetchannels +@all", "OK")
	d := set.drive(t, MarkerMode{On: true})
	d.confirmed("SET mine v", "OK")
	d.want("AUTH ann pw; SET k v; GET mine; BLPOP k 0; EVAL 'return 1' 0", "OK; "+refusal+"; v; "+refusal+"; "+refusal)
	d.want("MULTI; GET mine; EXEC; MULTI; SET k v; EXEC", "OK; QUEUED; v; OK; "+refusal+"; EXECABORT")
	set.master.want("ACL SETUSER ann &__vedette__:*", "OK")
	d.confirmed("SETNX k v", "1")

	set.master.want("ACL SETUSER ann -publish", "OK") // too late for the probe
	d.hold("SET k w")
	d.until(func() bool { return d.peekMarkerReply() != nil })
	d.shared.Now = d.WakeAt()
	d.Wake()
	d.wantClosed(UnknownOutcome)

	d = set.drive(t, MarkerMode{On: true})
	large := encode("SET large " + strings.Repeat("v", window))
	d.want("AUTH ann pw; PING", "OK; PONG")
	d.FromClient(large[:len(large)-10])
	d.until(func() bool { return d.streamed > 0 })
	d.FromClient(large[len(large)-10:])
	d.want("", refusal)
	set.master.want("EXISTS large", "0")
}

func TestRefusalsNeedNoMarker(t *testing.T) {
	set := startMarkedSet(t)
	set.master.want("CONFIG SET maxmemory 1", "OK")
	set.drive(t, MarkerMode{On: true}).want("SET k v", "OOM")
	set.master.want("CONFIG SET maxmemory 0 requirepass pw", "OK")
	d := set.drive(t, MarkerMode{On: true})
	d.want("SET k v; EVAL 'return 1' 0; AUTH pw; PING", "NOAUTH; NOAUTH; OK; PONG")

	d.confirmed("INCR n", "1")
	set.master.want("REPLICAOF 127.0.0.1 0", "OK")
	set.replica.want("REPLICAOF NO ONE", "OK")
	set.replica.want("CONFIG SET requirepass pw", "OK")
	d.FromClient(encode("INCR n; GET n"))
	d.until(func() bool { return d.Cause() == causeNotMaster })
	d.target = set.replica
	d.shared.Markers = MarkerMode{}
	d.want("", "2; 2")
}

func TestUntrackedConnectionsCannotWrite(t *testing.T) {
	set := startMarkedSet(t)
	for commands, replies := range map[string]string{
		"CLIENT REPLY OFF; SET k v":         "cannot confirm",
		"MULTI; SET k v; SUBSCRIBE c; EXEC": "OK; QUEUED; cannot confirm",
		"SCRIPT DEBUG SYNC; SET k v":        "cannot confirm",
		"MONITOR; SET k v":                  "cannot confirm",
	} {
		d := set.drive(t, MarkerMode{On: true})
		d.want(commands, replies)
		d.flush()
		d.wantClosed(ServerClosed)
		set.master.want("EXISTS k", "0")
	}
}

// A write that is queued while the mode is off could be executed after it has begun again.
func TestGuardOutlastsTheMode(t *testing.T) {
	d := startMarkedSet(t).drive(t, MarkerMode{On: true})
	d.want("MONITOR", "OK")
	d.shared.Markers = MarkerMode{}
	d.ReviewMarkers()
	d.want("RESET; MULTI; SET k v", "cannot confirm")
}

func TestApplicationsSeeNoMarkers(t *testing.T) {
	set := startMarkedSet(t)
	writer, monitor := set.drive(t, MarkerMode{On: true}), set.drive(t, MarkerMode{On: true})
	monitor.want("MONITOR", "OK")
	// These have not heard of the mode, and use another channel.
	resp2, resp3 := drive(t, set.replica, Config{ReadOnly: true}), drive(t, set.master, Config{})
	resp2.want("PUBSUB CHANNELS *m:*; MULTI; PING; PUBSUB CHANNELS *m:*; EXEC; PSUBSCRIBE *[sm]:*", "[]; OK; QUEUED; QUEUED; [PONG []]; psubscribe")
	resp3.want("HELLO 3; PSUBSCRIBE *[sm]:*", "proto; psubscribe")
	writer.confirmed("DEL k; PUBLISH news:1 '"+channelPrefix+"'", "0; 1")
	resp2.want("", "news:1")
	resp3.want("", "news:1")
	for line := ""; !strings.Contains(line, "news:1"); {
		if line = monitor.receive().Text(); strings.Contains(line, writer.shared.MarkerChannel()) {
			t.Fatalf("MONITOR shows %s", line)
		}
	}
}

func TestSubscriberRepeatsNoMarker(t *testing.T) {
	d := startMarkedSet(t).drive(t, MarkerMode{On: true})
	d.want("HELLO 3; SUBSCRIBE news", "proto; subscribe")
	for d.hold("INCR n"); d.Phase() != Closed; d.Wake() {
		d.shared.Now = d.WakeAt()
		if d.ToServer.Len() > 0 {
			t.Fatalf("the session sends %q", d.ToServer.Bytes())
		}
	}
	d.wantClosed(UnknownOutcome)
}

// A proxy that has missed two failovers may find its master's process again, but with other members.
func TestOutdatedMembersAreNotUsed(t *testing.T) {
	set := startMarkedSet(t)
	d := set.drive(t, MarkerMode{On: true})
	d.shared.Master = Master{RunIDs: []string{set.master.runID()}, ReplIDs: []string{"an earlier one"}}
	d.FromClient(encode("SET k v"))
	d.until(func() bool { return d.Cause() == CauseUnconfirmed || d.AwaitsMarker() })
	set.master.want("EXISTS k", "0")
	v, err := set.master.conn.Do(t.Context(), "INFO")
	must(t, err)
	d.shared.Master.ReplIDs = []string{ParseProcess(v.Text()).ReplID}
	d.confirmed("", "OK")
}
