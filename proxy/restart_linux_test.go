package proxy_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/testsupport/fdstoretest"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/proxy"
	"github.com/vedette-ha/vedette/vedettetest"
)

// restartable is a proxy with a file descriptor store. It needs real sockets, and so real time.
type restartable struct {
	*proxiedSet
	proxy.Options
	store *fdstoretest.Manager
	stop  func()
}

func startRestartable(t *testing.T) *restartable {
	t.Parallel()
	s := &proxiedSet{Set: vedettetest.StartSet(t, vedettetest.SetOptions{}), t: t}
	s.connect(s.Dial, s.SentinelAddrs()[0])("SENTINEL", "SET", s.Name, "down-after-milliseconds", time.Hour.Milliseconds())
	x := &restartable{proxiedSet: s, store: fdstoretest.Start(t, 64), Options: proxy.Options{
		Master: s.Name, Sentinels: s.SentinelAddrs(), Bind: []string{"127.0.0.1"}, Port: redistest.FreePort(t), ReadPort: redistest.FreePort(t),
		Timeout: hang.Timeout, MaxLag: time.Hour, DrainTimeout: time.Millisecond, Log: zerolog.Nop()}}
	x.start()
	return x
}

func (x *restartable) start() {
	ctx, cancel := context.WithCancel(x.t.Context())
	ready, markReady := context.WithCancel(ctx)
	o, stopped := x.Options, make(chan struct{})
	o.Store, o.Ready = x.store.Open(), markReady
	go func() {
		defer close(stopped)
		defer cancel()
		if err := proxy.New(o).Run(ctx); err != nil {
			x.t.Error(err)
		}
	}()
	x.stop = func() { cancel(); <-stopped }
	x.t.Cleanup(x.stop)
	<-ready.Done()
}

// write sends input on a new connection to the main port, and returns a function that reads until EOF.
func (x *restartable) write(input string) (output func() string) {
	nc, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", x.Port))
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(func() { nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(hang.Timeout))
	_, _ = io.WriteString(nc, input)
	return func() string {
		got, _ := io.ReadAll(nc)
		return string(got)
	}
}

// Receipts expire, so a server cannot tell a late successor whether a write was executed.
func TestLateSuccessorResendsNoWrite(t *testing.T) {
	x := startRestartable(t)
	master := x.connect(x.Dial, x.Set.Master().Addr())
	output := x.write("CLIENT PAUSE 600000 WRITE\r\nINCR n\r\nQUIT\r\n")
	redistest.Eventually(t, "the write is in flight", func() bool { return strings.Contains(master("CLIENT", "LIST").Text(), "cmd=incr") })
	x.stop()
	master("CLIENT", "UNPAUSE")
	x.HoldTimeout = 300 * time.Millisecond
	time.Sleep(x.HoldTimeout)
	if x.start(); strings.Contains(output(), ":1\r\n") {
		t.Error("the write was resumed after the hold timeout")
	}
}

// Replica sets of different deployments often have the same name.
func TestOtherSentinelsInheritNoMaster(t *testing.T) {
	x := startRestartable(t)
	x.write("PING\r\nQUIT\r\n")()
	x.stop()
	x.Options.Sentinels, x.HoldTimeout = []string{fmt.Sprint("127.0.0.1:", redistest.FreePort(t))}, time.Second
	x.start()
	if got := x.write("INCR n\r\nQUIT\r\n")(); strings.HasPrefix(got, ":1") {
		t.Errorf("the previous deployment's master replied %q", got)
	}
}

// A detour over the master would invalidate cursors, and count as a lost server for CloseSubscribers.
func TestReadPortKeepsItsReplicasAcrossARestart(t *testing.T) {
	x := startRestartable(t)
	do := x.connect(nil, fmt.Sprint("127.0.0.1:", x.ReadPort))
	onReplica := func() bool { return do("ROLE").Array[0].Text() == "slave" }
	redistest.Eventually(t, "a replica serves the read port", onReplica)
	x.stop()
	x.connect(x.Dial, x.Set.Master().Addr())("ACL", "SETUSER", "default", "-info") // so the successor cannot measure any lag
	if x.start(); !onReplica() {
		t.Error("the master serves the read port")
	}
}
