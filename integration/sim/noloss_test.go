package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// With no-loss operation on, what clients see is linearizable whatever happens, and once the
// faults are over writes are answered again, if a copy that has everything is left.
func TestNoLossSeeds(t *testing.T) {
	eachSeed(t, *noLossSeeds, func(t *testing.T, n uint64) { liveWithoutLoss(t, n, draw(n)).judge(t) })
}

// A master that is cut off answers neither writes nor reads.
func TestCutOffMasterIsSilent(t *testing.T) {
	inUnchecked(t, 1, func(c *cluster) {
		way{noLoss: true}.prepare(c)
		_, err := c.ask.do(context.Background(), c.nodes[0].addr(), "CONFIG", "SET", "repl-ping-replica-period", "3600")
		c.must(err) // else a read may wait for the acknowledgement of a PING
		c.do("part n1")
		for _, line := range []string{"GET k", "SET k v", "GET k"} {
			words := strings.Fields(line)
			args := make([]any, len(words))
			for i, w := range words {
				args[i] = w
			}
			if v, err := c.ask.do(context.Background(), c.nodes[0].addr(), args...); err == nil {
				t.Errorf("%s is answered: %q", line, v.Text())
			}
		}
	})
}

// A master is cut off together with a sentinel. Another one answers writes within down-after and half
// a second, also if a Raft leader has to be elected first.
func TestNoLossOutageOfAPartition(t *testing.T) {
	for _, tt := range []struct {
		with    string
		stopped bool
	}{{"followers", false}, {"l", false}, {"l", true}} {
		inCluster(t, 1, func(c *cluster) {
			way{noLoss: true}.prepare(c)
			time.Sleep(quiet)
			sentinel, _, _ := strings.Cut(c.called(tt.with), ",")
			cut := time.Now()
			if tt.stopped {
				c.do("pause n1")
			}
			c.do("part n1 " + sentinel)
			c.await(10*time.Second, "write", func() string {
				for _, n := range c.nodes[1:] {
					if _, err := c.ask.do(context.Background(), n.addr(), "INCR", "probe"); err == nil {
						return ""
					}
				}
				return "none was answered"
			})
			c.within(1500*time.Millisecond, fmt.Sprintf("%+v: a write was answered", tt), cut)
			c.calm()
		})
	}
}

// liveWithoutLoss lives through faults with no-loss operation on and returns what clients saw.
func liveWithoutLoss(t *testing.T, n uint64, faults []fault) *history {
	h := &history{}
	inUnchecked(t, n, func(c *cluster) {
		v, err := c.ask.doWithin(context.Background(), 5*time.Second, c.sens[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
		if err != nil {
			t.Fatalf("switch it on: %v %v", v, err)
		}
		if n%2 == 0 { // the other way to confirm reads
			_, err := c.ask.doWithin(context.Background(), 5*time.Second, c.sens[0].addr(), "SENTINEL", "SET", "m", "no-loss-reads", "lease")
			c.must(err)
		}
		c.seldom(time.Second) // nobody judges what the others see
		ctx, stop := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		h.begun = time.Now()
		for i, ip := range []string{clientIP, "10.0.3.2", "10.0.3.3"} { // only the first is ever cut off
			p := &player{c: c, h: h, id: i, host: c.net.Host(ip), r: rand.New(rand.NewPCG(n, uint64(i)))}
			wg.Go(func() { p.run(ctx) })
		}
		for i := range faults { // an empty start waits for others, which may wait for ever here
			faults[i].line = strings.TrimSuffix(faults[i].line, " empty")
		}
		c.run(faults)
		c.awaitAnswers(h)
		h.report = c.report()
		stop()
		wg.Wait()
		for _, ip := range []string{"10.0.3.2", "10.0.3.3"} {
			c.net.Host(ip).Kill()
		}
	})
	return h
}

// awaitAnswers waits until a write is answered after the faults, if that can be.
func (c *cluster) awaitAnswers(h *history) {
	c.t.Helper()
	healed := time.Now()
	c.await(settleTime, "answered write", func() string {
		if h.answeredSince(healed, "") || !strings.Contains(c.moreConf, "appendfsync always") && c.nobodyHasAll() {
			return ""
		}
		return "no write is answered, and a copy that has everything lives"
	})
}

// nobodyHasAll reports whether no copy of the set lives, as the sentinels and the data servers
// say.
func (c *cluster) nobodyHasAll() bool {
	m, err := c.master(c.sens[0])
	if err != nil || m["no-loss-state"] == "" || m["no-loss-state"] == "starting" {
		return false
	}
	for _, n := range c.nodes {
		v, err := c.ask.do(context.Background(), n.addr(), "INFO", "replication")
		if err != nil {
			return false
		}
		_, id, _ := strings.Cut(v.Text(), "noloss_copy:")
		if id, _, _ = strings.Cut(id, "\r\n"); id == "" || strings.Contains(m["no-loss-copies"], "="+id) {
			return false
		}
	}
	return true
}

// history is what clients asked for and were told.
type history struct {
	begun time.Time

	mu       sync.Mutex // guards what follows
	ops      []porcupine.Operation
	answered map[string]time.Time // when a write to a key was last answered
	unknown  int
	report   string // of the cluster, for a history that is wrong
}

// answeredSince reports whether a write was answered whose key ends so.
func (h *history) answeredSince(t time.Time, suffix string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, at := range h.answered {
		if strings.HasSuffix(key, suffix) && at.After(t) {
			return true
		}
	}
	return false
}

// written are the keys that must be there.
func (h *history) written() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.answered))
}

// request is what a client does with one key. Each value is written once.
type request struct {
	key, verb, value string
	at               string // the server it was sent to
}

// words is the command.
func (r request) words() []any {
	words := []any{r.verb, r.key}
	switch r.verb {
	case "SET", "RPUSH":
		words = append(words, r.value)
	case "LRANGE":
		words = append(words, 0, -1)
	}
	return words
}

func (r request) writes() bool { return r.verb != "GET" && r.verb != "LRANGE" }

// read is the answer as the model has it.
func (r request) read(v resp.Value) (answer string) {
	if r.verb == "LRANGE" {
		for _, x := range v.Array {
			answer += x.Text() + " "
		}
		return answer
	}
	if n, ok := v.Int64(); ok {
		return strconv.FormatInt(n, 10)
	}
	return v.Text()
}

// never is the time of an answer that did not come: its request may take effect at any time.
const never = int64(1) << 60

// note adds a request and its answer. One that was refused did nothing, one without an answer
// may have or not.
func (h *history) note(client int, r request, began, ended time.Time, answer string, known bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	op := porcupine.Operation{ClientId: client, Input: r, Call: int64(began.Sub(h.begun)), Output: answer, Return: int64(ended.Sub(h.begun))}
	switch {
	case !known && !r.writes():
		return
	case !known:
		h.unknown++
		op.Output, op.Return = "?", never+int64(len(h.ops))
	case r.writes():
		if h.answered == nil {
			h.answered = map[string]time.Time{}
		}
		h.answered[r.key] = ended
	}
	h.ops = append(h.ops, op)
}

// judge asks porcupine whether the history is that of one server that never fails.
func (h *history) judge(t *testing.T) {
	t.Helper()
	switch porcupine.CheckOperationsTimeout(model(), narrow(h.ops), 2*time.Minute) {
	case porcupine.Illegal:
		t.Error("not linearizable")
		for _, ops := range model().Partition(h.ops) {
			if porcupine.CheckOperationsTimeout(model(), narrow(ops), 10*time.Second) == porcupine.Illegal {
				t.Logf("this is not:\n%s", describe(ops))
			}
		}
		t.Log(h.report)
	case porcupine.Unknown:
		t.Log("porcupine did not come to an end")
	}
	t.Logf("%d requests, %d of them without an answer", len(h.ops), h.unknown)
}

// narrow returns a history that is linearizable if and only if ops is, and is judged sooner: each value is
// written once, so what was read says when a write without an answer took effect, and where in a list.
func narrow(ops []porcupine.Operation) (all []porcupine.Operation) {
	seen, last := readings(ops)
	unread := map[string]bool{} // lists with an answered value that nobody has read
	for _, o := range ops {
		r := o.Input.(request)
		if _, read := seen[r.value]; r.verb == "RPUSH" && o.Output != "?" && !read {
			unread[r.key] = true
		}
	}
	for _, o := range ops {
		r := o.Input.(request)
		first, read := seen[r.value]
		switch {
		case o.Output != "?" || r.verb == "INCR":
		case read:
			o.Return = max(o.Call, first.ended)
			if r.verb == "RPUSH" {
				o.Output = strconv.Itoa(first.place)
			}
		case !unread[r.key]:
			continue // it may as well come last of all
		default: // a list keeps what it was given
			o.Call = max(o.Call, last[r.key])
		}
		all = append(all, o)
	}
	return all
}

// reading is the first one of a value to end.
type reading struct {
	ended int64
	place int // of the value in the list, from 1
}

// readings returns that of each value, and when the last one of each list began.
func readings(ops []porcupine.Operation) (seen map[string]reading, last map[string]int64) {
	seen, last = map[string]reading{}, map[string]int64{}
	for _, o := range ops {
		r := o.Input.(request)
		if r.writes() {
			continue
		}
		if r.verb == "LRANGE" {
			last[r.key] = max(last[r.key], o.Call)
		}
		for i, value := range strings.Fields(o.Output.(string)) {
			if first, ok := seen[value]; !ok || o.Return < first.ended {
				seen[value] = reading{o.Return, i + 1}
			}
		}
	}
	return seen, last
}

// A narrowed history is judged like the whole one.
func TestNarrow(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	verdicts := map[bool]int{}
	for range 20000 {
		var ops []porcupine.Operation
		written := map[string][]string{"a": {""}, "b": {""}}
		write, read := "SET", "GET"
		if r.IntN(2) == 0 {
			write, read = "RPUSH", "LRANGE"
		}
		for i := range 2 + r.IntN(5) {
			key := []string{"a", "a", "b"}[r.IntN(3)]
			call := r.Int64N(40)
			o := porcupine.Operation{ClientId: i, Call: call, Return: call + 1 + r.Int64N(20)}
			if r.IntN(2) == 0 {
				value := fmt.Sprint("v", i)
				o.Input = request{key: key, verb: write, value: value}
				if o.Output = "OK"; write == "RPUSH" {
					o.Output = fmt.Sprint(1 + r.IntN(3))
					value = written[key][r.IntN(len(written[key]))] + value + " "
				}
				if r.IntN(3) > 0 {
					o.Output, o.Return = "?", never+int64(i)
				}
				written[key] = append(written[key], value)
			} else {
				o.Input, o.Output = request{key: key, verb: read}, written[key][r.IntN(len(written[key]))]
			}
			ops = append(ops, o)
		}
		whole := porcupine.CheckOperations(model(), ops)
		if porcupine.CheckOperations(model(), narrow(ops)) != whole {
			t.Fatalf("the whole is linearizable: %v\n%s", whole, describe(ops))
		}
		verdicts[whole]++
	}
	if verdicts[true] < 1000 || verdicts[false] < 1000 {
		t.Errorf("one-sided: %v", verdicts)
	}
}

func describe(ops []porcupine.Operation) string {
	slices.SortFunc(ops, func(a, b porcupine.Operation) int { return int(a.Call - b.Call) })
	var b strings.Builder
	for _, o := range ops[max(0, len(ops)-60):] {
		fmt.Fprintf(&b, "%9.3fs client %d %v: %v after %v\n", time.Duration(o.Call).Seconds(), o.ClientId, o.Input, o.Output, time.Duration(o.Return-o.Call))
	}
	return b.String()
}

// model is what the three kinds of keys do: a register, a counter and a list.
func model() porcupine.Model {
	return porcupine.Model{
		Partition: func(ops []porcupine.Operation) [][]porcupine.Operation {
			byKey := map[string][]porcupine.Operation{}
			var keys []string
			for _, o := range ops {
				k := o.Input.(request).key
				if byKey[k] == nil {
					keys = append(keys, k)
				}
				byKey[k] = append(byKey[k], o)
			}
			var parts [][]porcupine.Operation
			for _, k := range keys {
				parts = append(parts, byKey[k])
			}
			return parts
		},
		Init: func() any { return "" },
		Step: func(state, input, output any) (bool, any) {
			is, r := state.(string), input.(request)
			next, answer := is, is
			switch r.verb {
			case "SET":
				next, answer = r.value, "OK"
			case "INCR":
				n, _ := strconv.Atoi(is)
				next = strconv.Itoa(n + 1)
				answer = next
			case "RPUSH":
				next = is + r.value + " "
				answer = strconv.Itoa(strings.Count(next, " "))
			}
			return output == "?" || output == answer, next
		},
	}
}

// player is a client that plays with a few keys.
type player struct {
	c    *cluster
	h    *history
	id   int
	host *memnet.Host
	r    *rand.Rand
	conn *client.Conn
	at   string // where conn leads
	made int
}

func (p *player) run(ctx context.Context) {
	defer p.hangUp()
	for ctx.Err() == nil {
		p.play(ctx)
		select {
		case <-time.After(time.Duration(p.r.Int64N(int64(60 * time.Millisecond)))):
		case <-ctx.Done():
		}
	}
}

func (p *player) hangUp() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// play does one request, with the server that a sentinel calls the master.
func (p *player) play(ctx context.Context) {
	if p.conn == nil && !p.connect(ctx) {
		return
	}
	p.made++
	r := drawRequest(p.r, fmt.Sprintf("%d.%d", p.id, p.made))
	r.at = p.at
	began := time.Now()
	doCtx, cancel := context.WithTimeout(ctx, patience)
	v, err := p.conn.Do(doCtx, r.words()...)
	cancel()
	switch {
	case v.Err() != nil: // refused: nothing was done
		if !strings.HasPrefix(v.Err().Error(), "NOREPLICAS") {
			p.hangUp()
		}
	case err != nil:
		p.h.note(p.id, r, began, time.Now(), "", false)
		p.hangUp()
	default:
		p.h.note(p.id, r, began, time.Now(), r.read(v), true)
	}
}

// connect asks a sentinel, and then the server whether it is a master, as clients of sentinels
// must: a sentinel that has just started may name one that is a replica by now, whose reads are
// old.
func (p *player) connect(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	a := &asker{host: p.host}
	s := p.c.sens[p.r.IntN(len(p.c.sens))]
	defer a.drop(s.addr())
	v, err := a.do(ctx, s.addr(), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m")
	if err != nil || len(v.Array) != 2 {
		return false
	}
	p.at = v.Array[0].Text() + ":" + v.Array[1].Text()
	p.conn, err = client.Dial(ctx, "tcp", p.at, client.Options{Dial: p.host.Dial, Hurry: true})
	if err != nil {
		p.conn = nil
		return false
	}
	if v, err := p.conn.Do(ctx, "ROLE"); err != nil || len(v.Array) == 0 || v.Array[0].Text() != "master" {
		p.hangUp()
		return false
	}
	return true
}

func drawRequest(r *rand.Rand, value string) request {
	switch r.IntN(6) {
	case 0:
		return request{key: "register", verb: "SET", value: value}
	case 1:
		return request{key: "register", verb: "GET"}
	case 2:
		return request{key: "counter", verb: "INCR"}
	case 3:
		return request{key: "counter", verb: "GET"}
	case 4:
		return request{key: "list", verb: "RPUSH", value: value}
	}
	return request{key: "list", verb: "LRANGE"}
}
