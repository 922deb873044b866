package aof

import (
	"strings"
	"testing"
)

const incrCommand = "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n" // 21 bytes

// backlogOf reads entries, which follow the position 100, as if they were verified.
func backlogOf(entries string) *Backlog {
	b, r := &Backlog{Size: 64}, NewReader(strings.NewReader("#@100 0\r\n"+entries), "test", 0)
	for c, err := r.Next(); err == nil; c, err = r.Next() {
		b.Add(&c, r.Offset()-c.Offset, Verified)
	}
	return b
}

func backlogCases() map[string]string {
	return map[string]string{
		incrCommand + "#OMITTED 2\r\n" + incrCommand + "#@145 0\r\n":        incrCommand + "\n\n" + incrCommand + "\n",
		"#OMITTED 24\r\n" + incrCommand + "#@145 0\r\n":                     strings.Repeat("\n", 10) + "*1\r\n$4\r\nPING\r\n" + incrCommand,
		incrCommand + "#LOCAL\r\n#@124 0\r\n" + incrCommand + "#@145 0\r\n": incrCommand,
		incrCommand + "#REPL@- id 124 0\r\n" + incrCommand + "#@145 0\r\n":  incrCommand,
		incrCommand + incrCommand + incrCommand + "#@145 0\r\n":             "",
		incrCommand + "#@145 0\r\n":                                         incrCommand + strings.Repeat("\n", 10) + "*1\r\n$4\r\nPING\r\n",
		incrCommand + "#@121 0\r\n":                                         "",
		"#OMITTED 99999999999\r\n" + incrCommand + "#@145 0\r\n":            "",
		"*1\r\n$04\r\nPING\r\n#@145 0\r\n":                                  "",
	}
}

func TestBacklog(t *testing.T) {
	for entries, want := range backlogCases() {
		b := backlogOf(entries)
		if got := b.Before(145); string(got) != want {
			t.Errorf("%q: %q, want %q", entries, got, want)
		}
		if b.Add(&Command{Remark: []byte("@145 0")}, 9, Edited); len(b.Before(145)) > 0 {
			t.Errorf("%q: the backlog survives an edit", entries)
		}
	}
}

func FuzzBacklog(f *testing.F) {
	for entries := range backlogCases() {
		f.Add(entries)
	}
	f.Fuzz(func(t *testing.T, entries string) {
		b := backlogOf(entries)
		if n := int64(len(b.Before(b.offset))); n > min(b.Size, b.offset) || int64(len(b.stream)) > 3*b.Size+int64(len(entries)) {
			t.Fatalf("%d bytes before offset %d, and %d in memory", n, b.offset, len(b.stream))
		}
	})
}
