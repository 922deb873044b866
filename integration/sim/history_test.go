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

	"github.com/vedette-ha/vedette/integration/internal/invariant"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// history records client requests and replies for the linearizability check.
type history struct {
	begun time.Time

	mu      sync.Mutex // guards the fields below
	ops     []porcupine.Operation
	acked   map[string]time.Time // time of the last acknowledged write, by key
	unknown int
	report  string // cluster report, logged if the check fails
}

// ackedSince reports whether a write to a key with the given suffix was acknowledged after t.
func (h *history) ackedSince(t time.Time, suffix string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, at := range h.acked {
		if strings.HasSuffix(key, suffix) && at.After(t) {
			return true
		}
	}
	return false
}

// written returns the keys with at least one acknowledged write.
func (h *history) written() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.acked))
}

// request is a client operation on one key. Written values are unique.
type request struct {
	key, verb, value string
	addr             string // the server it was sent to
}

// args returns the command and its arguments.
func (r request) args() []any {
	args := []any{r.verb, r.key}
	switch r.verb {
	case "SET", "RPUSH":
		args = append(args, r.value)
	case "LRANGE":
		args = append(args, 0, -1)
	}
	return args
}

func (r request) writes() bool { return r.verb != "GET" && r.verb != "LRANGE" }

// output converts a reply to the model's output format.
func (r request) output(v resp.Value) (reply string) {
	if r.verb == "LRANGE" {
		for _, x := range v.Array {
			reply += x.Text() + " "
		}
		return reply
	}
	if n, ok := v.Int64(); ok {
		return strconv.FormatInt(n, 10)
	}
	return v.Text()
}

// size returns the counter's value or the list's length, according to a reply.
func (r request) size(v resp.Value) int64 {
	switch {
	case strings.HasPrefix(r.key, "register"):
		return invariant.NoSize
	case r.verb == "LRANGE":
		return int64(len(v.Array))
	}
	n, _ := strconv.ParseInt(r.output(v), 10, 64) // a missing counter is 0
	return n
}

// never is the return time of a request without a reply, which may take effect at any later time.
const never = int64(1) << 60

// record adds an operation. If known is false, no reply arrived and a write may or may not have taken
// effect. Callers omit rejected requests.
func (h *history) record(client int, r request, began, ended time.Time, reply string, known bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	op := porcupine.Operation{ClientId: client, Input: r, Call: int64(began.Sub(h.begun)), Output: reply, Return: int64(ended.Sub(h.begun))}
	switch {
	case !known && !r.writes():
		return
	case !known:
		h.unknown++
		op.Output, op.Return = "?", never+int64(len(h.ops))
	case r.writes():
		if h.acked == nil {
			h.acked = map[string]time.Time{}
		}
		h.acked[r.key] = ended
	}
	h.ops = append(h.ops, op)
}

// checkLinearizable checks the history with Porcupine.
func (h *history) checkLinearizable(t *testing.T) {
	t.Helper()
	switch porcupine.CheckOperationsTimeout(model(), narrow(h.ops), 2*time.Minute) {
	case porcupine.Illegal:
		t.Error("not linearizable")
		for _, ops := range model().Partition(h.ops) {
			if porcupine.CheckOperationsTimeout(model(), narrow(ops), 10*time.Second) == porcupine.Illegal {
				t.Logf("offending operations:\n%s", describe(ops))
			}
		}
		t.Log(h.report)
	case porcupine.Unknown:
		t.Log("the linearizability check timed out")
	}
	t.Logf("%d requests, %d without a reply", len(h.ops), h.unknown)
}

// narrow returns a history that is linearizable if and only if ops is, but is faster to check. Values
// are unique, so reads reveal when an unacknowledged write took effect, and at which list position.
func narrow(ops []porcupine.Operation) (all []porcupine.Operation) {
	seen, last := firstReads(ops)
	unread := map[string]bool{} // lists with an acknowledged value that no client read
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
				o.Output = strconv.Itoa(first.position)
			}
		case !unread[r.key]:
			continue // the write can be linearized last
		default: // lists only grow, so the write followed the last read
			o.Call = max(o.Call, last[r.key])
		}
		all = append(all, o)
	}
	return all
}

// firstRead describes the earliest completed read that returned a value.
type firstRead struct {
	ended    int64
	position int // 1-based position of the value in the list
}

// firstReads returns the first read of each value, and the start time of each list's last read.
func firstReads(ops []porcupine.Operation) (seen map[string]firstRead, last map[string]int64) {
	seen, last = map[string]firstRead{}, map[string]int64{}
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
				seen[value] = firstRead{o.Return, i + 1}
			}
		}
	}
	return seen, last
}

// Narrowing a history does not change whether it is linearizable.
func TestNarrow(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	results := map[bool]int{}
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
			t.Fatalf("narrowing changed the result; original linearizable: %v\n%s", whole, describe(ops))
		}
		results[whole]++
	}
	if results[true] < 1000 || results[false] < 1000 {
		t.Errorf("too few histories with one of the results: %v", results)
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

// model returns the sequential specification of the three keys: a register, a counter and a list.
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
			current, r := state.(string), input.(request)
			next, reply := current, current
			switch r.verb {
			case "SET":
				next, reply = r.value, "OK"
			case "INCR":
				n, _ := strconv.Atoi(current)
				next = strconv.Itoa(n + 1)
				reply = next
			case "RPUSH":
				next = current + r.value + " "
				reply = strconv.Itoa(strings.Count(next, " "))
			}
			return output == "?" || output == reply, next
		},
	}
}

// historyClient sends random requests and records them in a history.
type historyClient struct {
	c    *cluster
	h    *history
	id   int
	host *memnet.Host
	r    *rand.Rand
	conn *client.Conn
	addr string // remote address of conn
	seq  int
}

func (p *historyClient) run(ctx context.Context) {
	defer p.disconnect()
	for ctx.Err() == nil {
		p.step(ctx)
		select {
		case <-time.After(time.Duration(p.r.Int64N(int64(60 * time.Millisecond)))):
		case <-ctx.Done():
		}
	}
}

func (p *historyClient) disconnect() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// step sends one random request to the master reported by a sentinel.
func (p *historyClient) step(ctx context.Context) {
	if p.conn == nil && !p.connect(ctx) {
		return
	}
	p.seq++
	r := randomRequest(p.r, fmt.Sprintf("%d.%d", p.id, p.seq))
	r.addr = p.addr
	began, sent := time.Now(), p.c.invariants.Send(time.Now(), r.addr, r.key)
	doCtx, cancel := context.WithTimeout(ctx, replyTimeout)
	v, err := p.conn.Do(doCtx, r.args()...)
	cancel()
	switch {
	case v.Err() != nil: // rejected, so it had no effect
		if !strings.HasPrefix(v.Err().Error(), "NOREPLICAS") {
			p.disconnect()
		}
	case err != nil:
		p.h.record(p.id, r, began, time.Now(), "", false)
		p.disconnect()
	default:
		sent.Succeeded(r.writes(), r.size(v))
		p.h.record(p.id, r, began, time.Now(), r.output(v), true)
	}
}

// connect discovers the master and verifies it with ROLE, as Sentinel clients must. A sentinel that has
// just started may report a former master, which would serve stale reads.
func (p *historyClient) connect(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	a := &testClient{host: p.host}
	s := p.c.sentinels[p.r.IntN(len(p.c.sentinels))]
	defer a.drop(s.addr())
	v, err := a.do(ctx, s.addr(), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m")
	if err != nil || len(v.Array) != 2 {
		return false
	}
	p.addr = v.Array[0].Text() + ":" + v.Array[1].Text()
	p.conn, err = client.Dial(ctx, "tcp", p.addr, client.Options{Dial: p.host.Dial, Hurry: true})
	if err != nil {
		p.conn = nil
		return false
	}
	if v, err := p.conn.Do(ctx, "ROLE"); err != nil || len(v.Array) == 0 || v.Array[0].Text() != "master" {
		p.disconnect()
		return false
	}
	return true
}

func randomRequest(r *rand.Rand, value string) request {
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
