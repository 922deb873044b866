package command

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// setModel is the reference model: the expected members of each key.
type setModel map[string]map[string]bool

// setHarness runs set commands against a keyspace and applies propagated commands to an optional
// replica.
type setHarness struct {
	Host    // nil; only the overridden methods are called
	t       rapid.TB
	table   *Table
	ctx     Ctx
	replica *setHarness
	scratch []byte
}

func newSetHarness(t rapid.TB, o *Options) *setHarness {
	space := keyspace.New(keyspace.Options{Databases: 1})
	w := &setHarness{t: t, table: NewTable(SetCommands(), GenericCommands())}
	w.ctx = Ctx{Out: &resp.Writer{}, DB: space.DB(0), Space: space, Host: w, Opt: o, Lookups: &Lookups{}, Dumps: new(Dumper)}
	return w
}

func (w *setHarness) Touch(int, []byte)                 {}
func (w *setHarness) Notify(Class, string, []byte, int) {}

func (w *setHarness) Effect(_ int, args ...[]byte) {
	if w.replica == nil {
		return
	}
	if len(args) > membersPerSRem+2 {
		w.t.Fatalf("propagated command has too many arguments: %d", len(args))
	}
	cloned := make([][]byte, len(args))
	for i, a := range args {
		cloned[i] = bytes.Clone(a)
	}
	w.replica.do(cloned...)
}

// do runs a command and returns the reply.
func (w *setHarness) do(args ...[]byte) string {
	w.t.Helper()
	cmd := w.table.Lookup(args[0])
	if cmd == nil || !cmd.ArityOK(len(args)) {
		w.t.Fatalf("%q: unknown command or wrong arity", args)
	}
	w.ctx.Out.Buf = w.ctx.Out.Buf[:0]
	w.ctx.Begin(cmd, args)
	w.ctx.Scratch = w.scratch[:0]
	if err := cmd.Run(&w.ctx); err != nil {
		return "-" + err.Error()
	}
	w.scratch = w.ctx.Scratch
	if w.replica != nil && w.ctx.Dirty() > 0 && w.ctx.Effects() == 0 {
		w.Effect(0, args...)
	}
	return string(w.ctx.Out.Buf)
}

func (w *setHarness) run(line string) string {
	w.t.Helper()
	var args [][]byte
	for word := range strings.FieldsSeq(line) {
		args = append(args, []byte(word))
	}
	return w.do(args...)
}

// members reads the elements of a reply, sorted.
func members(reply string) []string {
	lines := strings.Split(reply, "\r\n")
	var out []string
	for i := 1; i+1 < len(lines); i += 2 {
		out = append(out, lines[i+1])
	}
	sort.Strings(out)
	return out
}

func (w *setHarness) compare(model setModel) {
	w.t.Helper()
	if w.ctx.DB.Len() != len(model) {
		w.t.Fatalf("%d keys, want %d", w.ctx.DB.Len(), len(model))
	}
	for key, want := range model {
		got := members(w.run("SMEMBERS " + key))
		if !slices.Equal(got, sortedMembers(want)) {
			w.t.Fatalf("%s has %q, want %q", key, got, sortedMembers(want))
		}
		w.checkEncoding(key)
	}
}

func sortedMembers(set map[string]bool) []string {
	var out []string
	for m := range set {
		out = append(out, m)
	}
	sort.Strings(out)
	return out
}

// checkEncoding checks that an intset or listpack is within its configured limits.
func (w *setHarness) checkEncoding(key string) {
	e, _ := w.ctx.DB.Peek([]byte(key))
	v, o := setOf(e, true), w.ctx.Opt
	switch v.enc {
	case keyspace.Intset:
		if v.len() > o.SetMaxIntset {
			w.t.Fatalf("%s: intset has too many members: %d", key, v.len())
		}
	case keyspace.Listpack:
		if v.len() > o.SetMaxEntries {
			w.t.Fatalf("%s: listpack has too many members: %d", key, v.len())
		}
		v.each(func(m member) bool {
			if m.Len() > o.SetMaxValue {
				w.t.Fatalf("%s: listpack member %q is too long", key, m.Append(nil))
			}
			return true
		})
	}
}

func (w *setHarness) encoding(key string) string {
	e, _ := w.ctx.DB.Peek([]byte(key))
	return e.Encoding().String()
}

func smallSets() *Options {
	return &Options{Limits: codec.Limits{SetMaxIntset: 5, SetMaxEntries: 7, SetMaxValue: 6}}
}

func setMember() *rapid.Generator[string] {
	return rapid.OneOf(
		rapid.Map(rapid.IntRange(-3, 9), strconv.Itoa),
		rapid.SampledFrom([]string{"a", "b", "c", "d", "e", "f", "07", "+1", "-0", "longer-than-six", "1234567", "70000",
			"9223372036854775807", "-9223372036854775808", "9223372036854775808"}),
	)
}

// Random set commands match a map-based model, and the propagated commands keep a replica identical.
func TestSetsMatchModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newSetHarness(t, smallSets())
		w.replica = newSetHarness(t, smallSets())
		model := setModel{}
		key := rapid.SampledFrom([]string{"p", "q", "r"})
		for range rapid.IntRange(1, 40).Draw(t, "commands") {
			k1, k2, k3 := key.Draw(t, "key"), key.Draw(t, "key"), key.Draw(t, "key")
			ms := rapid.SliceOfN(setMember(), 1, 8).Draw(t, "members")
			switch rapid.IntRange(0, 9).Draw(t, "command") {
			case 0, 1, 2, 3:
				model.expect(w, model.add(k1, ms), "SADD "+k1+" "+strings.Join(ms, " "))
			case 4:
				model.expect(w, model.remove(k1, ms), "SREM "+k1+" "+strings.Join(ms, " "))
			case 5:
				model.expect(w, model.move(k1, k2, ms[0]), "SMOVE "+k1+" "+k2+" "+ms[0])
			case 6:
				model.pop(w, k1, rapid.IntRange(0, 12).Draw(t, "count"))
			case 7:
				model.combine(w, "SINTERSTORE", k1, k2, k3, func(a, b bool) bool { return a && b })
			case 8:
				model.combine(w, "SUNIONSTORE", k1, k2, k3, func(a, b bool) bool { return a || b })
			default:
				model.combine(w, "SDIFFSTORE", k1, k2, k3, func(a, b bool) bool { return a && !b })
			}
			w.compare(model)
			model.checkReads(w, k1, k2, ms)
		}
		w.replica.compare(model)
	})
}

func (s setModel) expect(w *setHarness, want int, line string) {
	w.t.Helper()
	if got := w.run(line); got != fmt.Sprintf(":%d\r\n", want) {
		w.t.Fatalf("%s: %q, want %d", line, got, want)
	}
}

func (s setModel) add(key string, ms []string) (n int) {
	if s[key] == nil {
		s[key] = map[string]bool{}
	}
	for _, m := range ms {
		if !s[key][m] {
			s[key][m] = true
			n++
		}
	}
	return n
}

func (s setModel) remove(key string, ms []string) (n int) {
	for _, m := range ms {
		if s[key][m] {
			delete(s[key], m)
			n++
		}
	}
	if len(s[key]) == 0 {
		delete(s, key)
	}
	return n
}

func (s setModel) move(from, to, m string) int {
	if !s[from][m] {
		return 0
	}
	if from != to {
		s.remove(from, []string{m})
		s.add(to, []string{m})
	}
	return 1
}

// pop runs SPOP, checks that the popped members were in the model, and removes them from it.
func (s setModel) pop(w *setHarness, key string, n int) {
	w.t.Helper()
	size := len(s[key])
	popped := members(w.run(fmt.Sprintf("SPOP %s %d", key, n)))
	if len(popped) != min(n, size) || s.remove(key, popped) != len(popped) {
		w.t.Fatalf("SPOP %d of %d members: %q", n, size, popped)
	}
}

func (s setModel) combine(w *setHarness, cmd, dst, a, b string, in func(a, b bool) bool) {
	w.t.Helper()
	result := map[string]bool{}
	for _, key := range []string{a, b} {
		for m := range s[key] {
			if in(s[a][m], s[b][m]) {
				result[m] = true
			}
		}
	}
	line := cmd[:len(cmd)-len("STORE")] + " " + a + " " + b
	if got := members(w.run(line)); !slices.Equal(got, sortedMembers(result)) {
		w.t.Fatalf("%s: %q, want %q", line, got, sortedMembers(result))
	}
	if cmd == "SINTERSTORE" {
		s.expect(w, len(result), "SINTERCARD 2 "+a+" "+b)
		s.expect(w, min(2, len(result)), "SINTERCARD 2 "+a+" "+b+" LIMIT 2")
	}
	s[dst] = result
	if len(result) == 0 {
		delete(s, dst)
	}
	s.expect(w, len(result), cmd+" "+dst+" "+a+" "+b)
}

// checkReads compares the replies of the read-only commands with the model.
func (s setModel) checkReads(w *setHarness, key, other string, ms []string) {
	w.t.Helper()
	s.expect(w, len(s[key]), "SCARD "+key)
	for _, m := range ms {
		s.expect(w, bit.Of(s[key][m]), "SISMEMBER "+key+" "+m)
	}
	_, rest, _ := strings.Cut(w.run("SSCAN "+key+" 0 COUNT 1000"), "0\r\n")
	if got := members(rest); !slices.Equal(got, sortedMembers(s[key])) {
		w.t.Fatalf("SSCAN %s: %q, want %q", key, got, sortedMembers(s[key]))
	}
	for _, n := range []int{3, -3} {
		got := members(w.run(fmt.Sprintf("SRANDMEMBER %s %d", key, n)))
		want := 3
		if n > 0 || len(s[key]) == 0 {
			want = min(n, len(s[key]))
			if n < 0 {
				want = 0
			}
		}
		if len(got) != want || n > 0 && len(slices.Compact(slices.Clone(got))) != want {
			w.t.Fatalf("SRANDMEMBER %d of %d: %q", n, len(s[key]), got)
		}
		for _, m := range got {
			if !s[key][m] {
				w.t.Fatalf("SRANDMEMBER: %q is not a member", m)
			}
		}
	}
	union := map[string]bool{}
	for _, m := range append(sortedMembers(s[key]), sortedMembers(s[other])...) {
		union[m] = true
	}
	for _, line := range []string{"SUNION " + key + " " + other, "SUNION p q r " + key + " " + other} {
		if len(strings.Fields(line)) > 3 {
			for _, k := range []string{"p", "q", "r"} {
				for m := range s[k] {
					union[m] = true
				}
			}
		}
		if got := members(w.run(line)); !slices.Equal(got, sortedMembers(union)) {
			w.t.Fatalf("%s: %q, want %q", line, got, sortedMembers(union))
		}
	}
}

// Both set difference algorithms produce the same result.
func TestSubtractionAlgorithmsAgree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newSetHarness(t, smallSets())
		model := setModel{}
		line := "SDIFF"
		for i := range rapid.IntRange(1, 6).Draw(t, "sets") {
			key := "k" + strconv.Itoa(i)
			line += " " + key
			if ms := rapid.SliceOfN(setMember(), 0, 20).Draw(t, "members"); len(ms) > 0 {
				model.expect(w, model.add(key, ms), "SADD "+key+" "+strings.Join(ms, " "))
			}
		}
		sets, _, _ := w.ctx.readSets(bytes.Fields([]byte(line))[1:])
		var byLookup []string
		diff := w.ctx.emptyIntset()
		diff.diffByRemoval(w.ctx.Opt, sets)
		subtract(sets, func(m member) { byLookup = append(byLookup, string(m.Append(nil))) })
		var byRemoval []string
		diff.each(func(m member) bool {
			byRemoval = append(byRemoval, string(m.Append(nil)))
			return true
		})
		sort.Strings(byLookup)
		sort.Strings(byRemoval)
		if !slices.Equal(byLookup, byRemoval) || !slices.Equal(byLookup, members(w.run(line))) {
			t.Fatalf("%s: %q, %q", line, byLookup, byRemoval)
		}
	})
}

// SRANDMEMBER and SPOP choose members uniformly in every encoding.
func TestRandomMembersAreUniform(t *testing.T) {
	const size, rounds = 40, 4000
	for name, o := range map[string]*Options{
		"intset":    {Limits: codec.Limits{SetMaxIntset: 100}},
		"listpack":  {Limits: codec.Limits{SetMaxEntries: 100, SetMaxValue: 100}},
		"hashtable": {},
	} {
		w := newSetHarness(t, o)
		add := "SADD s"
		for i := range size {
			add += " " + strconv.Itoa(i)
		}
		for draw, each := range map[string]float64{
			"SRANDMEMBER s": 1, "SRANDMEMBER s -5": 5, "SRANDMEMBER s 5": 5, "SRANDMEMBER s 30": 30, "SPOP s": 1,
			"SPOP s 4": 4, "SPOP s 36": 36,
		} {
			seen := map[string]int{}
			for range rounds {
				w.run(add)
				reply := w.run(draw)
				if reply[0] == '$' {
					reply = "*1\r\n" + reply
				}
				for _, m := range members(reply) {
					seen[m]++
				}
			}
			p := each / size
			if draw == "SRANDMEMBER s -5" {
				p = 5.0 / size // approximates a binomial with 5 times as many trials
			}
			mean, sigma := rounds*p, math.Sqrt(rounds*max(p*(1-p), p/4))
			for i := range size {
				if n := float64(seen[strconv.Itoa(i)]); math.Abs(n-mean) > 6*sigma {
					t.Errorf("%s, %s: member %d was chosen %v times, want about %v", name, draw, i, n, mean)
				}
			}
		}
	}
}

// A snapshot of a hashtable-encoded set is unaffected by later writes.
func TestSetSnapshotIsolation(t *testing.T) {
	w := newSetHarness(t, &Options{})
	for i := range 300 {
		w.run(fmt.Sprintf("SADD s m%d", i))
	}
	var frozen []keyspace.Object
	sn, err := w.ctx.Space.BeginSnapshot(func(r keyspace.Record) { frozen = append(frozen, r.Object) })
	if err != nil {
		t.Fatal(err)
	}
	w.run("SPOP s 290")
	w.run("SADD s x y")
	sn.Step(nil)
	if len(frozen) != 1 || frozen[0].Len() != 300 || w.run("SCARD s") != ":12\r\n" {
		t.Errorf("snapshot has %d records, the first with %d members", len(frozen), frozen[0].Len())
	}
}

// As in Redis 7.2, SADD chooses the encoding from its argument count, even if all arguments are the
// same member.
func TestSAddConvertsEncodingByArgCount(t *testing.T) {
	w := newSetHarness(t, smallSets())
	for line, want := range map[string]string{
		"a 1 1 1 1 1":             "intset",
		"b 1 1 1 1 1 1":           "listpack",
		"c 1 1 1 1 1 1 1 1":       "hashtable",
		"d x x x x x x x":         "listpack",
		"e x x x x x x x x":       "hashtable",
		"f x 1 longer-than-six":   "hashtable",
		"g 1 2 3 4 5 x":           "listpack",
		"h 1 12345678 x":          "hashtable",
		"i 1 2 longer-than-seven": "hashtable",
	} {
		key := line[:1]
		w.run("SADD " + line)
		if got := w.encoding(key); got != want {
			t.Errorf("SADD %s: %s, want %s", line, got, want)
		}
	}
	w.run("SADD d x x x x x x x x")
	if got := w.encoding("d"); got != "hashtable" {
		t.Errorf("encoding after SADD with many duplicate members is %s, want hashtable", got)
	}
}

// SRANDMEMBER rejects a negative count whose reply would exceed the size limit.
func TestRepeatedMembersAreBounded(t *testing.T) {
	w := newSetHarness(t, smallSets())
	w.table = NewTable(SetCommands(), GenericCommands(), HashCommands())
	w.run("SADD s a")
	w.run("HSET h f v")
	for _, line := range []string{"SRANDMEMBER s -9223372036854775807", "HRANDFIELD h -9223372036854775807"} {
		if got := w.run(line); !strings.HasPrefix(got, "-ERR value is out of range") {
			t.Errorf("%s: %.100q", line, got)
		}
	}
}
