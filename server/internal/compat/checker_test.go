package compat

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

func TestProbeNeedsPositiveProof(t *testing.T) {
	const noAuth, unknown, arity = "NOAUTH Authentication required.", "ERR unknown command", "ERR wrong number of arguments"
	for _, c := range []struct {
		reply, control string
		err            error
		want           support
	}{
		{reply: arity, want: supported},
		{reply: unknown, want: unsupported},
		{reply: noAuth, control: unknown, want: supported},
		{reply: noAuth, control: noAuth, want: inconclusive},
		{reply: "DENIED Redis is running in protected mode", want: inconclusive},
		{reply: "LOADING", control: unknown, want: inconclusive},
		{err: context.DeadlineExceeded, want: inconclusive},
	} {
		got, _ := probeSupport("JSON.SET", func(name string) (string, error) {
			if name == unknownCommand {
				return c.control, nil
			}
			return c.reply, c.err
		})
		if got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// master is a Host whose replicas all send one reply to every probe.
type master struct{ reply string }

func (master) StateOf(*replication.Replica) *Replica { return nil }
func (master) Proven()                               {}
func (master) ForLog(err error) error                { return err }

func (m master) Dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		_, _ = io.ReadAtLeast(far, make([]byte, 1024), 1)
		_, _ = io.WriteString(far, m.reply+"\r\n")
		_, _ = io.Copy(io.Discard, far)
	}()
	return near, nil
}

func newChecker(t *testing.T, reply string) *Checker {
	l, log, space := &loop.Loop{Poller: netpoll.NewChannelPoller()}, zerolog.Nop(), keyspace.New(keyspace.Options{})
	t.Cleanup(space.Close)
	l.Init(func(t time.Time) time.Time { return t })
	return New(master{reply}, &log, l, space, replication.NewNode(replication.Config{}, replication.Options{}))
}

func (k *Checker) finishProbes() {
	k.loop.Wait()
	k.loop.RunInbox()
}

func TestReplicaIsUsedOnlyAfterAProbeSucceeds(t *testing.T) {
	for reply, supports := range map[string]bool{"-ERR wrong number of arguments": true, "-ERR unknown command": false} {
		synctest.Test(t, func(t *testing.T) {
			k := newChecker(t, reply)
			check := func() error { return k.checkRDBVersion(new(replication.Peer), "replica:1", rdb.VersionFieldTTL) }
			k.writes, k.lastWrite = 1, map[string]uint64{"JSON.SET": 1}
			f := k.Register("replica:1", false)
			if err := check(); err != errProbing || f.Trusted() {
				t.Errorf("%s: before the probes, error %v and trusted %v", reply, err, f.Trusted())
			}
			k.finishProbes()
			if err := check(); (err == nil) != supports || f.Trusted() != supports {
				t.Errorf("%s: after the probes, error %v and trusted %v", reply, err, f.Trusted())
			}
			if !k.Register("replica:1", true).Trusted() {
				t.Errorf("%s: not trusted after a full sync", reply)
			}
		})
	}
}
