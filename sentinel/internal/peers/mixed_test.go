package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

func addRedisSentinel(table *Table, name, reply string) {
	table.SawSentinel(idOf(name), name+":1")
	table.handleRefusal(table.peers[idOf(name)], reply)
}

const unknownSubcommand = "ERR unknown subcommand 'RAFT'. Try SENTINEL HELP."

func TestRedisSentinelReplacesVoter(t *testing.T) {
	for reply, want := range map[string]bool{unknownSubcommand: true, "ERR Unknown sentinel subcommand 'RAFT'": true, "ERR internal error": false} {
		table := newTestTable(t)
		addRedisSentinel(table, "c", reply)
		view := table.View(table.node, table.state)
		if got := view.Members[2].Replaced; got != want {
			t.Errorf("%s: replaced = %v", reply, got)
		}
		if view.CleanupAfter >= 0 {
			t.Errorf("%s: unresponsive voters would be removed", reply)
		}
	}
}

// A voter on the other side of a partition may still reach the Redis Sentinel, and vote for it.
func TestRedisSentinelIsNotForgottenInPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTestTable(t)
		addRedisSentinel(table, "d", unknownSubcommand)
		addRedisSentinel(table, "e", unknownSubcommand)
		time.Sleep(time.Hour)
		table.applyHandshake(handshakeOf("b", 3), true)
		if table.ForgetAbsent(idOf("d")) {
			t.Error("forgotten while a voter is unreachable")
		}
		table.applyHandshake(handshakeOf("c", 3), true)
		if !table.ForgetAbsent(idOf("d")) {
			t.Error("kept although all voters respond")
		}
		addRedisSentinel(table, "f", unknownSubcommand)
		table.ForgetAbsentRedisSentinels()
		if got := table.RedisSentinels(); len(got) != 1 || got[idOf("f")] == "" {
			t.Errorf("after SENTINEL RESET: %v", got)
		}
	})
}

type mixedLocal struct{ fakeLocal }

func (l mixedLocal) Meta() *raftstore.Meta {
	m := l.fakeLocal.Meta()
	m.RedisSentinels = map[string]string{idOf("d"): "d:1"}
	return m
}

func TestRedisSentinelsSurviveRestart(t *testing.T) {
	if got := NewTable(Config{Local: mixedLocal{}}).RedisSentinels(); got[idOf("d")] != "d:1" {
		t.Errorf("got %v", got)
	}
}
