package command

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// hashHarness runs hash commands against a keyspace. It applies propagated commands to an optional
// replica and records keyspace events.
type hashHarness struct {
	Host    // nil; only the overridden methods are called
	t       rapid.TB
	table   *Table
	ctx     Ctx
	scratch []byte
	replica *hashHarness
	policy  keyspace.ExpirePolicy
	events  []string
}

func newHashHarness(t rapid.TB, o *Options) *hashHarness {
	w := &hashHarness{t: t, table: NewTable(HashCommands(), GenericCommands())}
	space := keyspace.New(keyspace.Options{Databases: 1, Policy: func() keyspace.ExpirePolicy { return w.policy }})
	w.ctx = Ctx{Out: &resp.Writer{}, DB: space.DB(0), Space: space, Host: w, Opt: o, Lookups: &Lookups{}, Dumps: new(Dumper)}
	w.setNow(1_000_000)
	return w
}

// withReplica attaches a replica that hides expired data but does not delete it.
func (w *hashHarness) withReplica(o *Options) *hashHarness {
	w.replica = newHashHarness(w.t, o)
	w.replica.policy = keyspace.ExpireHide
	return w
}

func (w *hashHarness) setNow(ms int64) {
	w.ctx.Now = ms
	w.ctx.Space.SetNow(ms)
	if w.replica != nil {
		w.replica.setNow(ms)
	}
}

func (w *hashHarness) Touch(int, []byte) {}

func (w *hashHarness) Notify(_ Class, event string, key []byte, _ int) {
	w.events = append(w.events, event+" "+string(key))
}

func (w *hashHarness) Effect(_ int, args ...[]byte) {
	if w.replica == nil {
		return
	}
	cloned := make([][]byte, len(args))
	for i, a := range args {
		cloned[i] = bytes.Clone(a)
	}
	w.replica.policy = keyspace.ExpireKeep
	w.replica.do(cloned...)
	w.replica.policy = keyspace.ExpireHide
}

func (w *hashHarness) do(args ...[]byte) string {
	w.t.Helper()
	cmd := w.table.Lookup(args[0])
	if cmd == nil || !cmd.ArityOK(len(args)) {
		w.t.Fatalf("%q: unknown command or wrong arity", args)
	}
	w.ctx.Out.Buf = w.ctx.Out.Buf[:0]
	w.ctx.Begin(cmd, args)
	w.ctx.Scratch = w.scratch[:0]
	err := cmd.Run(&w.ctx)
	w.scratch = w.ctx.Scratch
	if err != nil {
		if len(w.ctx.Out.Buf) > 0 {
			w.t.Fatalf("%q: handler wrote a reply and also returned an error", args)
		}
		return "-" + err.Error()
	}
	if w.replica != nil && w.ctx.Dirty() > 0 && w.ctx.Effects() == 0 {
		w.Effect(0, args...)
	}
	return string(w.ctx.Out.Buf)
}

func (w *hashHarness) run(line string) string {
	w.t.Helper()
	var args [][]byte
	for word := range strings.FieldsSeq(line) {
		args = append(args, []byte(word))
	}
	return w.do(args...)
}

// flattenReply strips the RESP framing and joins the values with spaces, as in "1 x nil".
func flattenReply(reply string) string {
	var out []string
	lines := strings.Split(strings.TrimSuffix(reply, "\r\n"), "\r\n")
	for i := 0; i < len(lines); i++ {
		switch line := lines[i]; {
		case line == "$-1" || line == "_":
			out = append(out, "nil")
		case line[0] == '$':
			i++
			out = append(out, lines[i])
		case line[0] == ':':
			out = append(out, line[1:])
		case line[0] == '-' || line[0] == '+':
			out = append(out, line)
		}
	}
	return strings.Join(out, " ")
}

func hashOptions() *Options {
	return &Options{Limits: codec.Limits{HashMaxEntries: 8, HashMaxValue: 10}, ProtoMaxBulkLen: math.MaxInt32}
}

// modelHash is the reference model of a hash.
type modelHash map[string]modelField

type modelField struct {
	val      string
	expireAt int64 // 0 means no TTL
}

// hashMachine is a rapid state machine that generates hash commands and checks their results against
// the model.
type hashMachine struct {
	w     *hashHarness
	t     *rapid.T
	model map[string]modelHash
}

func (m *hashMachine) key() string { return rapid.SampledFrom([]string{"h", "i"}).Draw(m.t, "key") }
func (m *hashMachine) field() string {
	return fmt.Sprint("f", rapid.IntRange(0, 11).Draw(m.t, "field"))
}

func (m *hashMachine) val() string {
	return rapid.SampledFrom([]string{"1", "-5", "abc", "", "a long value beyond the limit"}).Draw(m.t, "val")
}

// liveFields returns the model of the hash at key, after removing its expired fields.
func (m *hashMachine) liveFields(key string) modelHash {
	for f, v := range m.model[key] {
		if v.expireAt != 0 && v.expireAt < m.w.ctx.Now {
			delete(m.model[key], f)
		}
	}
	if m.model[key] == nil {
		m.model[key] = modelHash{}
	}
	return m.model[key]
}

func (m *hashMachine) expect(line, want string) {
	m.t.Helper()
	if got := flattenReply(m.w.run(line)); got != want {
		m.t.Fatalf("%s: %q, want %q", line, got, want)
	}
}

func (m *hashMachine) hset() {
	key, f, val := m.key(), m.field(), "v"+m.val()
	h := m.liveFields(key)
	want := "1"
	if _, ok := h[f]; ok {
		want = "0"
	}
	h[f] = modelField{val: strings.ReplaceAll(val, " ", "_")}
	m.expect(fmt.Sprintf("HSET %s %s %s", key, f, h[f].val), want)
}

func (m *hashMachine) hincrby() {
	key, f := m.key(), "n"
	h := m.liveFields(key)
	old, _ := strconv.Atoi(h[f].val)
	h[f] = modelField{val: strconv.Itoa(old + 7), expireAt: h[f].expireAt}
	m.expect(fmt.Sprintf("HINCRBY %s %s 7", key, f), h[f].val)
}

func (m *hashMachine) hdel() {
	key, f, g := m.key(), m.field(), m.field()
	h := m.liveFields(key)
	n := 0
	for _, f := range []string{f, g} {
		if _, ok := h[f]; ok {
			delete(h, f)
			n++
		}
	}
	m.expect(fmt.Sprintf("HDEL %s %s %s", key, f, g), strconv.Itoa(n))
}

func (m *hashMachine) hexpire() {
	key, f := m.key(), rapid.SampledFrom([]string{m.field(), "n"}).Draw(m.t, "which")
	ms := rapid.Int64Range(0, 100).Draw(m.t, "ms")
	h := m.liveFields(key)
	v, ok := h[f]
	want := "1"
	switch {
	case !ok:
		want = "-2"
	case ms == 0:
		want = "2"
		delete(h, f)
	default:
		h[f] = modelField{v.val, m.w.ctx.Now + ms}
	}
	m.expect(fmt.Sprintf("HPEXPIRE %s %d FIELDS 1 %s", key, ms, f), want)
}

func (m *hashMachine) hpersist() {
	key, f := m.key(), m.field()
	h := m.liveFields(key)
	v, ok := h[f]
	want := "1"
	switch {
	case !ok:
		want = "-2"
	case v.expireAt == 0:
		want = "-1"
	default:
		h[f] = modelField{val: v.val}
	}
	m.expect(fmt.Sprintf("HPERSIST %s FIELDS 1 %s", key, f), want)
}

func (m *hashMachine) hsetex() {
	key, f := m.key(), m.field()
	h := m.liveFields(key)
	option := rapid.SampledFrom([]string{"", "KEEPTTL", "PX 50", "PX 0", "FNX", "FXX EX 1"}).Draw(m.t, "option")
	want := "1"
	old, exists := h[f]
	switch {
	case option == "FNX" && exists, option == "FXX EX 1" && !exists:
		want = "0"
	case option == "KEEPTTL":
		h[f] = modelField{"x", old.expireAt}
	case option == "PX 50":
		h[f] = modelField{"x", m.w.ctx.Now + 50}
	case option == "FXX EX 1":
		h[f] = modelField{"x", m.w.ctx.Now + 1000}
	case option == "PX 0":
		delete(h, f)
	default:
		h[f] = modelField{val: "x"}
	}
	m.expect(fmt.Sprintf("HSETEX %s %s FIELDS 1 %s x", key, option, f), want)
}

func (m *hashMachine) hgetdel() {
	key, f := m.key(), m.field()
	h := m.liveFields(key)
	want := "nil"
	if v, ok := h[f]; ok {
		want = v.val
		delete(h, f)
	}
	m.expect(fmt.Sprintf("HGETDEL %s FIELDS 1 %s", key, f), want)
}

func (m *hashMachine) hgetex() {
	key, f := m.key(), m.field()
	h := m.liveFields(key)
	option := rapid.SampledFrom([]string{"", "PERSIST", "PX 50", "PX 0"}).Draw(m.t, "option")
	v, ok := h[f]
	if !ok {
		m.expect(fmt.Sprintf("HGETEX %s %s FIELDS 1 %s", key, option, f), "nil")
		return
	}
	switch option {
	case "PERSIST":
		h[f] = modelField{val: v.val}
	case "PX 50":
		h[f] = modelField{v.val, m.w.ctx.Now + 50}
	case "PX 0":
		delete(h, f)
	}
	m.expect(fmt.Sprintf("HGETEX %s %s FIELDS 1 %s", key, option, f), v.val)
}

func (m *hashMachine) read() {
	key, f := m.key(), m.field()
	h := m.liveFields(key)
	v, ok := h[f]
	val, exists, ttl := "nil", "0", "-2"
	if ok {
		val, exists, ttl = v.val, "1", "-1"
		if v.expireAt != 0 {
			ttl = strconv.FormatInt(v.expireAt-m.w.ctx.Now, 10)
		}
	}
	m.expect("HGET "+key+" "+f, val)
	m.expect("HMGET "+key+" "+f+" nofield", val+" nil")
	m.expect("HEXISTS "+key+" "+f, exists)
	m.expect("HPTTL "+key+" FIELDS 1 "+f, ttl)
	m.expect("HSTRLEN "+key+" "+f, strconv.Itoa(len(v.val)))
	m.expect("HLEN "+key, strconv.Itoa(len(h)))
}

func (m *hashMachine) random() {
	key := m.key()
	h := m.liveFields(key)
	n := rapid.IntRange(-20, 20).Draw(m.t, "count")
	args := strings.Fields(flattenReply(m.w.run(fmt.Sprintf("HRANDFIELD %s %d WITHVALUES", key, n))))
	want := min(n, len(h))
	if n < 0 && len(h) > 0 {
		want = -n
	}
	seen := map[string]bool{}
	for i := 0; i+1 < len(args); i += 2 {
		if v, ok := h[args[i]]; !ok || v.val != args[i+1] || n > 0 && seen[args[i]] {
			m.t.Fatalf("HRANDFIELD %d: %q", n, args)
		}
		seen[args[i]] = true
	}
	if len(args) != 2*max(want, 0) {
		m.t.Fatalf("HRANDFIELD %d of %d: %d fields", n, len(h), len(args)/2)
	}
}

func (m *hashMachine) copyKey() {
	m.model["i"] = maps.Clone(m.liveFields("h"))
	m.w.run("DEL i")
	m.w.run("COPY h i")
}

func (m *hashMachine) dumpAndRestore() {
	if m.model["i"] = maps.Clone(m.liveFields("h")); len(m.model["i"]) == 0 {
		m.w.run("DEL i")
		return
	}
	m.w.run("HLEN h") // deletes expired fields
	m.w.run("DUMP h")
	payload := bytes.SplitN(bytes.Clone(m.w.ctx.Out.Buf), []byte("\r\n"), 2)[1]
	payload = payload[:len(payload)-2]
	if got := m.w.do([]byte("RESTORE"), []byte("i"), []byte("0"), payload, []byte("REPLACE")); got != "+OK\r\n" {
		m.t.Fatalf("RESTORE: %q", got)
	}
}

// reap simulates the active expire cycle.
func (m *hashMachine) reap() {
	due, _ := m.w.ctx.DB.Perished(nil, 100)
	for _, key := range due {
		ReapHash(m.w, m.w.ctx.DB, key, m.w.ctx.Now, 3)
	}
}

// check compares the master and the replica with the model.
func (m *hashMachine) check(*rapid.T) {
	for _, key := range []string{"h", "i"} {
		h := m.liveFields(key)
		for _, w := range []*hashHarness{m.w, m.w.replica} {
			all := strings.Fields(strings.ReplaceAll(flattenReply(w.run("HGETALL "+key)), "  ", " _ "))
			got := modelHash{}
			for i := 0; i+1 < len(all); i += 2 {
				at, _ := strconv.ParseInt(flattenReply(w.run("HPEXPIRETIME "+key+" FIELDS 1 "+all[i])), 10, 64)
				got[all[i]] = modelField{all[i+1], max(at, 0)}
			}
			if !maps.Equal(got, h) {
				m.t.Fatalf("%s has %v, want %v", key, got, h)
			}
		}
		if exists := flattenReply(m.w.run("EXISTS " + key)); exists != strconv.Itoa(min(len(h), 1)) {
			m.t.Fatalf("EXISTS %s: %s with %d fields", key, exists, len(h))
		}
		m.checkEncoding(key, len(h))
	}
}

// checkEncoding checks that a hash is within the limits of its encoding.
func (m *hashMachine) checkEncoding(key string, n int) {
	e, ok := m.w.ctx.DB.Peek([]byte(key))
	if !ok {
		return
	}
	if enc := e.Encoding(); enc != keyspace.Hashtable && n > m.w.ctx.Opt.HashMaxEntries {
		m.t.Fatalf("%s: %v with %d fields", key, enc, n)
	}
	if (e.Object() == nil) != (e.Encoding() == keyspace.Listpack) {
		m.t.Fatalf("%s: %v", key, e.Encoding())
	}
}

// Hash commands match a map-based model, fields expire at the exact millisecond, and the propagated
// commands keep a replica identical.
func TestHashesMatchModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := hashOptions()
		m := &hashMachine{w: newHashHarness(t, o).withReplica(o), t: t, model: map[string]modelHash{}}
		actions := map[string]func(*rapid.T){"": func(rt *rapid.T) { m.t = rt; m.check(rt) }}
		for name, f := range map[string]func(){
			"hset": m.hset, "hset again": m.hset, "hset more": m.hset, "hincrby": m.hincrby, "hdel": m.hdel,
			"hexpire": m.hexpire, "hexpire again": m.hexpire, "hpersist": m.hpersist, "hsetex": m.hsetex,
			"hgetdel": m.hgetdel, "hgetex": m.hgetex, "read": m.read, "random": m.random, "copy": m.copyKey,
			"dump": m.dumpAndRestore, "reap": m.reap,
			"wait": func() { m.w.setNow(m.w.ctx.Now + rapid.Int64Range(1, 60).Draw(m.t, "ms")) },
		} {
			actions[name] = func(rt *rapid.T) { m.t, m.w.t, m.w.replica.t = rt, rt, rt; f() }
		}
		t.Repeat(actions)
	})
}

// A full HSCAN of a large hash returns every field that exists throughout the scan.
func TestHScanReturnsAllStableFields(t *testing.T) {
	w := newHashHarness(t, hashOptions())
	for i := range 2000 {
		w.run(fmt.Sprintf("HSET h stay%d %d", i, i))
	}
	seen := map[string]bool{}
	cursor := "0"
	for round := 0; ; round++ {
		args := strings.Fields(flattenReply(w.run("HSCAN h " + cursor + " COUNT 7 NOVALUES MATCH stay*")))
		cursor = args[0]
		for _, f := range args[1:] {
			seen[f] = true
		}
		if cursor == "0" {
			break
		}
		for i := range 20 {
			w.run(fmt.Sprintf("HSET h more%d x", round*20+i))
		}
		if round%3 == 0 {
			for i := range 60 {
				w.run(fmt.Sprintf("HDEL h more%d", round*20-i))
			}
		}
	}
	for i := range 2000 {
		if !seen[fmt.Sprint("stay", i)] {
			t.Fatalf("stay%d was not visited", i)
		}
	}
}
