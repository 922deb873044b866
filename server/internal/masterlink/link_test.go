package masterlink

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// replica is a Host for the tests of the stream, which call no other method.
type replica struct{ Host }

func (replica) ForLog(err error) error { return err }

func newLink(logged io.Writer) *Link {
	log, repl := zerolog.New(logged), replication.NewNode(replication.Config{BacklogSize: 1 << 20}, replication.Options{})
	repl.Stream().Restore(replication.NewReplID(), 0, false)
	return New(replica{}, new(config.Config), &log, new(loop.Loop), repl, nil, 4)
}

func TestIncompleteTransactionStaysOutOfTheBacklog(t *testing.T) {
	l := newLink(io.Discard)
	want := func(backlog, executed replication.Offset) {
		t.Helper()
		if got := l.repl.Stream().Offset(); got != backlog || l.Offset() != executed {
			t.Fatalf("offsets %d and %d, want %d and %d", got, l.Offset(), backlog, executed)
		}
	}
	l.Applied([]byte("SELECT"), 2, false, true)
	l.Applied([]byte("MULTI"), 2, true, false)
	want(6, 11)
	l.Disconnected()
	want(6, 6)
	if l.DB() != 2 {
		t.Errorf("database %d after the disconnect, want 2", l.DB())
	}
	l.Applied([]byte("MULTI"), 2, true, false)
	l.Applied([]byte("EXEC"), 2, false, false)
	want(15, 15)
}

func TestStreamHaltsOnlyIfLaterCommandsWouldBeMisapplied(t *testing.T) {
	l := newLink(io.Discard)
	l.Synced(9, 9)
	failed := errors.New("failed")
	for _, step := range []struct {
		line  string
		err   error
		halts bool
	}{
		{"PING", nil, false}, {"SET k v", nil, true}, {"SELECT 4", nil, true}, {"SET k v", nil, true},
		{"SELECT 3", nil, false}, {"SET k v", nil, false}, {"SET k v", failed, false},
		{"SWAPDB 0 4", nil, true}, {"EXEC", failed, true},
	} {
		args, cmd := bytes.Fields([]byte(step.line)), new(command.Command)
		if cmd.Name = string(args[0]); cmd.Name == "SET" {
			cmd.Flags = command.Write
		}
		if cause := l.Admit(cmd, args, step.err); (cause != "") != step.halts {
			t.Errorf("%+v: cause %q", step, cause)
		}
	}
}

func TestSkippedCommandIsLoggedOncePerFullSync(t *testing.T) {
	var logged strings.Builder
	l := newLink(&logged)
	for range 2 {
		for range 3 {
			l.Skip(nil, [][]byte{[]byte("NEW")}, errors.New("unknown"))
		}
		l.Synced(0, 0)
	}
	if n := strings.Count(logged.String(), "CRITICAL"); n != 2 {
		t.Errorf("%d log lines, want 2", n)
	}
}
