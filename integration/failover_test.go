package integration

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Three Vedette sentinels handle a master crash, the old master's return, a planned failover and their
// own crashes, with any mix of Redis and Vedette data servers.
func TestFailover(t *testing.T) {
	t.Parallel()
	for _, mix := range []struct {
		name  string
		redis []bool // which of the data servers are Redis
	}{
		{"vedette", []bool{false, false, false}},
		{"redis", []bool{true, true, true}},
		{"mixed", []bool{true, false, true}},
	} {
		t.Run(mix.name, func(t *testing.T) {
			t.Parallel()
			programs := []string{vedette, vedette, vedette}
			for i, redis := range mix.redis {
				if redis {
					programs[i] = need(t, "redis-server")
				}
			}
			s := newSet(t, programs...)
			s.addSentinels(vedette, 3)
			killAndRestartMaster(t, s)
			checkPlannedFailover(t, s)
			killSentinels(t, s)
		})
	}
}

// killAndRestartMaster kills the master, checks the failover and its events, and restarts the old
// master.
func killAndRestartMaster(t *testing.T, s *replicaSet) {
	t.Helper()
	old := s.data[0]
	var recorders []*eventRecorder
	for _, p := range s.sentinels {
		recorders = append(recorders, recordEvents(t, p))
	}
	s.writeKeys(old, "before")
	old.Kill()
	master := s.awaitMaster(old)
	s.checkKeys(master, "before")
	checkFailoverEvents(t, s, recorders, old, master)

	old.restart()
	eventually(t, func() error { return s.checkTopology(master) })
	s.checkKeys(old, "before")
	s.awaitSettled()
	replica := fmt.Sprintf(" slave 127.0.0.1:%d 127.0.0.1 %d @ %s 127.0.0.1 %d", old.Port, old.Port, setName, master.Port)
	converted := 0
	for _, w := range recorders {
		w.await(t, []string{"-sdown" + replica})
		converted += w.count("+convert-to-slave")
		if n := w.count("+switch-master"); n != 1 {
			t.Errorf("%d +switch-master events for one crash:\n%s", n, strings.Join(w.seen(), "\n"))
		}
	}
	if converted == 0 {
		t.Error("no sentinel published +convert-to-slave")
	}
}

// checkFailoverEvents compares each sentinel's events with the expected failover sequence.
func checkFailoverEvents(t *testing.T, s *replicaSet, recorders []*eventRecorder, old, master *process) {
	t.Helper()
	leader := -1
	eventually(t, func() error {
		leader = slices.IndexFunc(recorders, func(w *eventRecorder) bool { return w.count("+failover-end") > 0 })
		if leader < 0 {
			return fmt.Errorf("no +failover-end")
		}
		return nil
	})
	id, err := query(s.sentinels[leader], "SENTINEL", "MYID")
	if err != nil {
		t.Fatal(err)
	}
	oldMaster := fmt.Sprintf(" master %s 127.0.0.1 %d", setName, old.Port)
	chosen := fmt.Sprintf(" slave 127.0.0.1:%d 127.0.0.1 %d @ %s 127.0.0.1 %d", master.Port, master.Port, setName, old.Port)
	other := s.third(old, master)
	follower := fmt.Sprintf(" slave 127.0.0.1:%d 127.0.0.1 %d @ %s 127.0.0.1 %d", other.Port, other.Port, setName, old.Port)
	vote := "+vote-for-leader " + id.text + " 1"
	switched := fmt.Sprintf("+switch-master %s 127.0.0.1 %d 127.0.0.1 %d", setName, old.Port, master.Port)
	now := func(p *process) string {
		return fmt.Sprintf(" slave 127.0.0.1:%d 127.0.0.1 %d @ %s 127.0.0.1 %d", p.Port, p.Port, setName, master.Port)
	}
	for _, w := range recorders {
		w.await(t, []string{"+new-epoch 1", vote})
		w.await(t, []string{switched, "+slave" + now(old)})
		w.await(t, []string{switched, "+slave" + now(other)})
		w.await(t, []string{switched, "+sdown" + now(old)})
	}
	// If the failover leader stalls for a second, another sentinel can take over at any step.
	if recorders[leader].count("+vote-for-leader") > 1 {
		t.Log("the failover leader changed; not checking which sentinel published each step")
		recorders[leader].await(t, []string{vote, "+elected-leader" + oldMaster, "+failover-end" + oldMaster})
		down, agreed, claims := 0, 0, 0
		for _, w := range recorders {
			down, agreed, claims = down+w.count("+sdown master"), agreed+w.count("+odown"), claims+w.count("+try-failover")
		}
		if down < 2 || agreed == 0 || claims != 1 {
			t.Errorf("%d +sdown of the master, %d +odown and %d +try-failover", down, agreed, claims)
		}
		return
	}

	recorders[leader].await(t, []string{
		"+sdown" + oldMaster, "+new-epoch 1", "+try-failover" + oldMaster, vote, "+elected-leader" + oldMaster,
		"+failover-state-select-slave" + oldMaster, "+selected-slave" + chosen,
		"+failover-state-send-slaveof-noone" + chosen, "+failover-state-wait-promotion" + chosen,
		"+promoted-slave" + chosen, "+failover-state-reconf-slaves" + oldMaster, switched,
		"+slave-reconf-sent" + follower, "+slave-reconf-done" + follower, "+failover-end" + oldMaster,
	})
	sentinel := fmt.Sprintf(" sentinel %s 127.0.0.1 %d @ %s 127.0.0.1 %d", id.text, s.sentinels[leader].Port, setName, old.Port)
	odown := regexp.MustCompile(`(?m)^\+odown` + regexp.QuoteMeta(oldMaster) + ` #quorum [23]/2$`)
	// Count the other sentinels that reported +sdown. A stalled one may learn of the switch before it
	// detects the failure.
	agreed := 0
	for i, w := range recorders {
		if i != leader {
			w.await(t, []string{"+new-epoch 1", vote, "+config-update-from" + sentinel, switched})
			if w.count("+sdown master") > 0 {
				w.await(t, []string{"+sdown" + oldMaster, switched})
				agreed++
			}
			if n := w.count("+try-failover") + w.count("+elected-leader"); n > 0 {
				t.Errorf("sentinel %d also started a failover", i)
			}
		} else if !odown.MatchString(strings.Join(w.seen(), "\n")) {
			t.Errorf("no +odown among\n%s", strings.Join(w.seen(), "\n"))
		}
	}
	if agreed == 0 {
		t.Error("only the failover leader reported the master down")
	}
}

// third returns the data server that is neither a nor b.
func (s *replicaSet) third(a, b *process) *process {
	i := slices.IndexFunc(s.data, func(p *process) bool { return p != a && p != b })
	return s.data[i]
}

// checkPlannedFailover runs a planned failover under write load and verifies every acknowledged write.
func checkPlannedFailover(t *testing.T, s *replicaSet) {
	t.Helper()
	var writers []*keyWriter
	for i := range 3 {
		writers = append(writers, s.startWriter(fmt.Sprintf("w%d", i)))
	}
	for _, w := range writers {
		w.awaitMore(t, 20)
	}
	master := s.failOver(s.sentinels[1])
	c := dial(t, master)
	for _, w := range writers {
		w.awaitMore(t, 20)
		for _, key := range w.end() {
			if r := c.do("GET", key); r.text != "v" {
				t.Errorf("%s was acknowledged, and the new master says %q", key, r.raw)
			}
		}
	}
	s.awaitSettled()
}

// failOver sends SENTINEL FAILOVER to Vedette sentinel p and returns the new master. It retries on
// NOQUORUM (a stalled host can leave Raft without a leader), INPROG and the error codes in retryCodes.
func (s *replicaSet) failOver(p *process, retryCodes ...string) *process {
	s.t.Helper()
	old, err := s.agreedMaster()
	if err != nil {
		s.t.Fatal(err)
	}
	retryable := regexp.MustCompile(": (" + strings.Join(append(retryCodes, "NOQUORUM", "INPROG"), "|") + ") ")
	eventually(s.t, func() error {
		if now, err := s.agreedMaster(); err == nil && now != old {
			return nil // an earlier attempt succeeded despite its error
		}
		_, err := query(p, "SENTINEL", "FAILOVER", setName)
		if err != nil && !retryable.MatchString(err.Error()) {
			s.t.Fatal(err)
		}
		return err
	})
	return s.awaitMaster(old)
}

// keyWriter discovers the master through the sentinels, writes unique keys to it, and records the
// acknowledged ones.
type keyWriter struct {
	set   *replicaSet
	name  string
	stop  chan struct{} // closed by end
	keys  chan string   // acknowledged keys; closed when the writer exits
	acked []string

	// write returns the command that writes key, and the expected reply prefix.
	write func(key string) (args []string, wantPrefix string)
}

// maxPendingKeys is the capacity of keyWriter.keys. The writer blocks when the channel is full.
const maxPendingKeys = 1 << 20

func (s *replicaSet) startWriter(name string) *keyWriter {
	return s.startWriting(name, func(key string) ([]string, string) { return []string{"SET", key, "v"}, "+OK" })
}

func (s *replicaSet) startWriting(name string, write func(key string) ([]string, string)) *keyWriter {
	l := &keyWriter{set: s, name: name, stop: make(chan struct{}), keys: make(chan string, maxPendingKeys), write: write}
	go l.run()
	s.t.Cleanup(func() {
		l.end()
	})
	return l
}

func (l *keyWriter) run() {
	defer close(l.keys)
	var conn *peer
	defer func() {
		if conn != nil {
			conn.c.Close()
		}
	}()
	for n := 0; ; {
		select {
		case <-l.stop:
			return
		default:
		}
		if conn == nil {
			time.Sleep(2 * time.Millisecond)
			master := l.lookupMaster(n)
			if master == nil {
				continue
			}
			if conn = tryDial(l.set.t, master); conn == nil {
				continue
			}
		}
		key := fmt.Sprintf("%s:%d", l.name, n)
		if err := conn.try(l.write(key)); err != nil {
			conn.c.Close()
			conn = nil
			continue
		}
		select {
		case l.keys <- key:
			n++
		case <-l.stop:
			return
		}
	}
}

// lookupMaster asks one of the sentinels for the master. It returns nil on failure.
func (l *keyWriter) lookupMaster(n int) *process {
	r, err := query(l.set.sentinels[n%len(l.set.sentinels)], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", setName)
	if err != nil {
		return nil
	}
	return l.set.nodeAt(r.strings())
}

// tryDial connects, or returns nil.
func tryDial(t *testing.T, p *process) *peer {
	c, err := net.DialTimeout("tcp", p.Addr(), time.Second)
	if err != nil {
		return nil
	}
	return &peer{t, c, bufio.NewReader(c)}
}

// try sends one command and returns an error unless the reply starts with wantPrefix.
func (p *peer) try(args []string, wantPrefix string) error {
	_ = p.c.SetDeadline(time.Now().Add(2 * time.Second))
	if _, err := p.c.Write(encode(args)); err != nil {
		return err
	}
	r, err := readReply(p.br)
	if err == nil && !strings.HasPrefix(r.raw, wantPrefix) {
		err = fmt.Errorf("%s: %s", args[0], r.text)
	}
	return err
}

// awaitMore waits for n more acknowledged writes.
func (l *keyWriter) awaitMore(t *testing.T, n int) {
	t.Helper()
	for len(l.keys) > 0 {
		l.acked = append(l.acked, <-l.keys)
	}
	timeout := time.After(waitTimeout)
	for range n {
		select {
		case key := <-l.keys:
			l.acked = append(l.acked, key)
		case <-timeout:
			t.Fatalf("%s cannot write", l.name)
		}
	}
}

// end stops the writer and returns the keys of all acknowledged writes.
func (l *keyWriter) end() []string {
	select {
	case <-l.stop:
	default:
		close(l.stop)
	}
	for key := range l.keys {
		l.acked = append(l.acked, key)
	}
	return l.acked
}

// killSentinels kills all sentinels together and checks that they report the same master after a
// restart. It also checks that Redis Sentinel can load their rewritten sentinel.conf.
func killSentinels(t *testing.T, s *replicaSet) {
	t.Helper()
	master, err := s.agreedMaster()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range s.sentinels {
		eventually(t, func() error { return checkRewrittenConf(s, p, master) })
	}
	for _, p := range s.sentinels {
		p.Kill()
	}
	for _, p := range s.sentinels {
		if err := checkRewrittenConf(s, p, master); err != nil {
			t.Error(err)
		}
	}
	if redis, err := exec.LookPath("redis-server"); err == nil {
		checkRedisLoadsConf(t, redis, s.sentinels[0], master)
	} else {
		t.Log("redis-server is not installed; skipping the sentinel.conf compatibility check")
	}
	var recorders []*eventRecorder
	for _, p := range s.sentinels {
		p.restart()
		r, err := query(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", setName)
		if err != nil || s.nodeAt(r.strings()) != master {
			t.Errorf("after its restart, %s reports master %q, %v", p.name, r.strings(), err)
		}
		recorders = append(recorders, recordEvents(t, p))
	}
	s.awaitSettled()
	if now, err := s.agreedMaster(); now != master {
		t.Errorf("the master was %s, and is %v (%v)", master.name, now, err)
	}
	for _, w := range recorders {
		if n := w.count("+switch-master"); n > 0 {
			t.Errorf("unexpected +switch-master after a restart: %q", w.seen())
		}
	}
}

// checkRewrittenConf checks that p's sentinel.conf reflects the state after two failovers.
func checkRewrittenConf(s *replicaSet, p, master *process) error {
	b, err := os.ReadFile(filepath.Join(p.Dir, "sentinel.conf"))
	if err != nil {
		return err
	}
	text := string(b)
	want := []string{fmt.Sprintf("sentinel monitor %s 127.0.0.1 %d %d", setName, master.Port, s.quorum),
		"sentinel current-epoch 2", "sentinel config-epoch " + setName + " 2"}
	for _, d := range s.data {
		if d != master {
			want = append(want, fmt.Sprintf("sentinel known-replica %s 127.0.0.1 %d", setName, d.Port))
		}
	}
	for _, o := range s.sentinels {
		if o != p {
			want = append(want, fmt.Sprintf("sentinel known-sentinel %s 127.0.0.1 %d ", setName, o.Port))
		}
	}
	for _, line := range want {
		if strings.Count(text, "\n"+line) != 1 {
			return fmt.Errorf("%s: want exactly one line %q in\n%s", p.name, line, text)
		}
	}
	return nil
}

// checkRedisLoadsConf starts Redis Sentinel with a copy of p's sentinel.conf and checks the loaded
// state.
func checkRedisLoadsConf(t *testing.T, program string, p, master *process) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(p.Dir, "sentinel.conf"))
	if err != nil {
		t.Fatal(err)
	}
	dir, port := t.TempDir(), freePort(t)
	text := strings.ReplaceAll(string(b), p.Dir, dir)
	text = strings.Replace(text, "port "+strconv.Itoa(p.Port), "port "+strconv.Itoa(port), 1)
	file := filepath.Join(dir, "sentinel.conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	redis := launch(t, program, port, dir, file, "--sentinel")
	redis.waitReady()
	m, err := queryMap(redis, "SENTINEL", "MASTER", setName)
	if err != nil {
		t.Fatal(err)
	}
	redis.Kill()
	for field, want := range map[string]string{"port": strconv.Itoa(master.Port), "config-epoch": "2",
		"num-slaves": "2", "num-other-sentinels": "2", "quorum": "2",
		"down-after-milliseconds": strconv.FormatInt(downAfter.Milliseconds(), 10)} {
		if m[field] != want {
			t.Errorf("Redis Sentinel reads %s %q, not %q, from\n%s", field, m[field], want, text)
		}
	}
}
