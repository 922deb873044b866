package aof

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// An AOF's replication position is valid only if no command follows it and, unless it was written at a
// graceful shutdown, the host has not rebooted.
func TestStreamPos(t *testing.T) {
	one, two := strings.Repeat("1", ReplIDLength), strings.Repeat("2", ReplIDLength)
	boot := bootID()
	if boot == "" {
		skip.Unsupported(t, "this system has no boot ID")
	}
	for _, tt := range []struct {
		file string // comma-separated annotations; "*" stands for a command
		id   string
		at   int64
	}{
		{"", "", -1},
		{"REPL:" + one + " 7 0", one, 7},
		{"REPL:" + one + " 7 0,*", "", -1},
		{"REPL:" + one + " 7 0,*,@9 0", "", -1},
		{"REPL@" + boot + " " + one + " 7 0", one, 7},
		{"REPL@" + boot + " " + one + " 7 0,*,@9 3", one, 9},
		{"REPL@" + boot + " " + one + " 7 0,*,@9 3,*", "", -1},
		{"REPL@" + boot + " " + one + " 7 0,*,REPL@" + boot + " " + two + " 9 0,*,@11 0", two, 11},
		{"REPL@before " + one + " 7 0,*,@9 0", "", -1},
		{"REPL@before " + one + " 7 0,*,REPL:" + one + " 9 0,@11 0", one, 9},
		{"REPL:" + one + " 7 0,REPL@before " + one + " 21 0", one, 7},
		{"REPL@,@,REPL:,@1,REPL@" + boot, "", -1},
		{"REPL:short 7 0", "", -1},
		{"REPL:" + one + " -7 0", "", -1},
	} {
		p := StreamPos{Offset: -1}
		for entry := range strings.SplitSeq(tt.file, ",") {
			if entry == "*" {
				p.Forget()
			} else {
				p.Read([]byte(entry))
			}
		}
		if p.ID != tt.id || p.Offset != tt.at {
			t.Errorf("%s: %s %d, want %s %d", tt.file, p.ID, p.Offset, tt.id, tt.at)
		}
	}
}
