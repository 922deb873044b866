package proxied

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resume"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/loop"
)

// master is a Host that accepts proxies.
type master struct{ lacksReplicas bool }

func (*master) IsReplica() bool                  { return false }
func (*master) Refusal(admission.Activity) error { return nil }
func (m *master) EnoughReplicas() bool           { return !m.lacksReplicas }
func (*master) Allows(admission.Activity) bool   { return true }
func (*master) Announce([]byte)                  {}
func (*master) Flush()                           {}

type conn struct{ script, closed bool }

func (c *conn) RunsScript() bool { return c.script }
func (c *conn) Close()           { c.closed = true }

func newSessions(m *master) *Sessions {
	return New(m, new(config.Config), &loop.Loop{TurnMono: time.Second}, nil)
}

func attach(t *testing.T, p *Sessions, c *conn, generation int64) *Session {
	t.Helper()
	r, err := p.Attach(c, resume.ID{1}, generation)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func wantRefusal(t *testing.T, p *Sessions, generation int64, prefix string) {
	t.Helper()
	if _, err := p.Attach(new(conn), resume.ID{1}, generation); err == nil || !strings.HasPrefix(err.Error(), prefix) {
		t.Errorf("generation %d: error %v, want %s", generation, err, prefix)
	}
}

func TestOnlyANewerConnectionTakesOverASession(t *testing.T) {
	p, old := newSessions(new(master)), new(conn)
	replaced := attach(t, p, old, 2)
	wantRefusal(t, p, 2, resume.RetryPrefix)
	old.script = true
	wantRefusal(t, p, 3, resume.RetryPrefix)
	old.script = false
	if attach(t, p, new(conn), 3); !old.closed {
		t.Error("the previous connection is still open")
	}
	p.Detach(replaced, Terminated) // no longer affects the session
	attach(t, p, new(conn), 4)
}

func TestTerminatedSessionIsRefusedUntilItExpires(t *testing.T) {
	p := newSessions(new(master))
	p.Detach(attach(t, p, new(conn), 1), Interrupted)
	p.Detach(attach(t, p, new(conn), 2), Terminated)
	wantRefusal(t, p, 3, resume.TerminatedPrefix)
	p.loop.TurnMono += resume.Retention
	p.Sweep()
	attach(t, p, new(conn), 3)
}

func TestNewMasterWaitsBrieflyForReplicas(t *testing.T) {
	p := newSessions(&master{lacksReplicas: true})
	p.RoleChanged(true)
	wantRefusal(t, p, 1, resume.RetryPrefix)
	p.loop.TurnMono += replicaGrace
	attach(t, p, new(conn), 1)
}

func TestReplicaResumesFromReceipt(t *testing.T) {
	p, replica := newSessions(new(master)), newSessions(new(master))
	r := attach(t, p, new(conn), 1)
	table := p.Resume(r, resume.ID{}, "u", 0).Table
	p.ApplyMarker(r, resume.AppendMarker(nil, resume.Next, 0))
	for _, reply := range []string{":1\r\n", ":2\r\n"} {
		r.LogReply([]byte(reply))
		r.LogMissing() // the request already has its reply
		r.EndRequest()
	}
	replica.Apply(p.Record(r, "u"))
	got := replica.Resume(attach(t, replica, new(conn), 2), table, "u", 1)
	if !got.Known || got.Next != 2 || string(got.Replies) != ":2\r\n" {
		t.Errorf("resumption %+v", got)
	}
}
