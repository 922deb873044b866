package aof

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
)

func encoded(args ...string) string { return string(resp.AppendCommandString(nil, args...)) }

// withBatch appends a batch of commands that ends at a replication offset.
func withBatch(file string, offset int64, commands ...string) string {
	at, before := StreamPos{ID: strings.Repeat("1", ReplIDLength), Offset: offset}, ""
	if file != "" {
		before = at.ID
	}
	batch := rope.Buffer{Tail: at.AppendInBatch([]byte(strings.Join(commands, "")), before, false)}
	return string(appendBatchHeader([]byte(file), int64(len(file)), &batch)) + string(batch.Tail)
}

// replayed is what a server would make of a file.
type replayed struct {
	keys    string // of the SET commands
	values  string
	offset  int64
	kept    int // length of the file after truncation
	corrupt bool
}

func replayBatches(file string, options ...func(*Reader)) (out replayed) {
	in, at := NewReader(iotest.OneByteReader(strings.NewReader(file)), "f", 0), StreamPos{Offset: -1}
	for _, apply := range options {
		apply(in)
	}
	for {
		c, err := in.Next()
		out.offset, out.kept = at.Offset, len(file)
		var bad *Error
		switch {
		case errors.Is(err, io.EOF):
			return out
		case errors.As(err, &bad):
			out.kept, out.corrupt = int(bad.Offset), !bad.CutOff
			return out
		case c.Args == nil:
			at.ReadChecked(c.Remark, in.Integrity())
		default:
			if at.Forget(); len(c.Args) == 3 {
				out.keys, out.values = out.keys+string(c.Args[1]), out.values+string(c.Args[2])
			}
		}
	}
}

func zeroed(file string, from, to int) string {
	return file[:from] + strings.Repeat("\x00", to-from) + file[to:]
}

func TestBatches(t *testing.T) {
	flush := encoded("FLUSHALL")
	one := withBatch("", 1, encoded("SET", "a", "1"))
	two := withBatch(one, 2, encoded("SET", "b", strings.Repeat("x", 2000)), flush, encoded("SET", "c", "1"))
	three := withBatch(two, 3, encoded("SET", "d", "1"))
	edit := func(file, from, to string) string { return strings.Replace(file, from, to, 1) }
	for name, tt := range map[string]struct{ file, want string }{
		"intact":                     {three, "abcd 3"},
		"torn header":                {two[:len(one)+3], "a 1"},
		"torn command":               {two[:len(two)-12], "a 1"},
		"torn position":              {two[:len(two)-1], "a 1"},
		"zeros at the end":           {zeroed(two, 2048, len(two)), "a 1"},
		"hole in a value":            {zeroed(two, 512, 1024), "a 1"},
		"hole in the header":         {zeroed(two, len(one), 512), "a 1"},
		"earlier hole in a value":    {zeroed(three, 512, 1024), "corrupt"},
		"earlier hole in a header":   {zeroed(three, len(one), 512), "corrupt"},
		"earlier argument length":    {edit(three, "$2000", "$9000"), "corrupt"},
		"commands without a header":  {two + encoded("SET", "e", "1"), "abce -1"},
		"edited final batch":         {edit(two, flush, ""), "abc -1"},
		"edited earlier batch":       {edit(three, flush, ""), "abcd -1"},
		"longer batch":               {edit(three, flush, flush+flush), "abcd -1"},
		"removed batch":              {one + three[len(two):], "ad -1"},
		"removed from a command on":  {two[:strings.Index(two, flush)], "ab -1"},
		"removed from a line on":     {two[:strings.Index(two, "FLUSHALL")], "ab -1"},
		"removed only the name":      {edit(two, "FLUSHALL\r\n", ""), "corrupt"},
		"appended to after the edit": {withBatch(edit(two, flush, ""), 9, encoded("SET", "e", "1")), "abce 9"},
	} {
		r := replayBatches(tt.file)
		got := fmt.Sprint(r.keys, " ", r.offset)
		if r.corrupt {
			got = "corrupt"
		}
		if got != tt.want || got == "a 1" && r.kept != len(one) {
			t.Errorf("%s: %s with %d bytes, want %s", name, got, r.kept, tt.want)
		}
	}
}

func TestTearAtAnyByteKeepsThePosition(t *testing.T) {
	one := withBatch("", 1, encoded("SET", "a", "1"))
	open := encoded("MULTI") + encoded("SET", "b", "1")
	two := withBatch(one, 2, encoded("SELECT", "1"), open, encoded("EXEC"), encoded("SET", "c", "1"))
	want := replayed{keys: "a", values: "1", offset: 1, kept: len(one)}
	for end := len(one); end < len(two); end++ {
		if got := replayBatches(two[:end], (*Reader).ForReplica); got != want {
			t.Errorf("replica, %q: %+v", two[len(one):end], got)
		}
		got := replayBatches(two[:end])
		switch {
		case strings.Contains(two[:end], encoded("EXEC")):
			if !strings.HasPrefix(got.keys, "ab") {
				t.Errorf("master, %q: a write that Redis could have appended is lost: %+v", two[len(one):end], got)
			}
		case end > strings.Index(two, open) && got != want:
			t.Errorf("master, %q: %+v", two[len(one):end], got)
		}
	}
}

// What Redis or an older version appends within a batch that it has truncated is kept, whatever its length.
func TestAppendWithinATruncatedBatch(t *testing.T) {
	lost := encoded("SET", "x", strings.Repeat("x", 200))
	file := withBatch("", 1, encoded("SET", "a", "1"), lost)
	file = file[:strings.Index(file, lost)] + encoded("SELECT", "0")
	for n := range 300 {
		for _, position := range []string{"", "#REPL@boot " + strings.Repeat("2", ReplIDLength) + " 7 0\r\n"} {
			appended := file + encoded("SET", "b", strings.Repeat("y", n)) + position
			for _, f := range []string{appended, appended + "*3\r\n$3\r\nSE", withBatch(appended, 8)} {
				if r := replayBatches(f); r.keys != "ab" || r.corrupt {
					t.Fatalf("%q: %+v", f, r)
				}
			}
		}
	}
}

// However the final batch is damaged, the earlier one is kept, and a position describes the loaded data.
func FuzzBatch(f *testing.F) {
	f.Add("value", "", uint16(0), uint16(3))
	f.Add("value", "\x00\x00\x00", uint16(45), uint16(0))
	f.Add("\r\n#BATCH 0 0 0\r\n", "#BATCH 1 99999999999999 1\r\n", uint16(0), uint16(0))
	f.Fuzz(func(t *testing.T, value, damage string, at, missing uint16) {
		one := withBatch("", 1, encoded("SET", "a", "1"))
		two := withBatch(one, 2, encoded("SET", "b", value), encoded("SET", "c", "3"))
		last := []byte(two[len(one):])
		copy(last[int(at)%len(last):], damage)
		file := one + string(last[:len(last)-int(missing)%len(last)])
		r := replayBatches(file)
		want, known := map[int64]string{1: "1", 2: "1" + value + "3"}[r.offset]
		if r.kept < len(one) || known && r.values != want || file == two && r.offset != 2 {
			t.Fatalf("%q: %+v", file, r)
		}
		if damage == "" {
			if next := replayBatches(withBatch(file[:r.kept], 3)); r.corrupt || next.offset != 3 || next.values != r.values {
				t.Fatalf("%q: %+v, and after another batch %+v", file, r, next)
			}
		}
	})
}
