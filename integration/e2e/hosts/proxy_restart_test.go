package hosts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	link "github.com/vedette-ha/vedette/internal/client"
)

const (
	proxyUnit    = "vedette-proxy-mymaster"
	restartProxy = "ssh root@app1 systemctl restart " + proxyUnit
)

// localClient is one connection to the proxy of app1. It never reconnects.
type localClient struct {
	*link.Conn
	f *hosts.Fleet
}

func dialLocal(f *hosts.Fleet, network string, o link.Options) localClient {
	f.T.Helper()
	addr := hosts.LocalProxy
	if network == "unix" {
		addr = f.Dir + "/hosts/app1/var/lib/vedette-proxy/mymaster.sock"
	}
	conn, err := link.Dial(f.T.Context(), network, addr, o)
	f.Check(err)
	f.T.Cleanup(func() { conn.Close() })
	return localClient{conn, f}
}

func (c localClient) send(args ...any) localClient {
	c.f.T.Helper()
	c.f.Check(errors.Join(c.Send(args...), c.Flush(c.f.T.Context())))
	return c
}

// want checks the end of the next reply, or of its error.
func (c localClient) want(suffix string) {
	c.f.T.Helper()
	ctx, cancel := context.WithTimeout(c.f.T.Context(), harness.WaitTimeout)
	defer cancel()
	v, err := c.Receive(ctx)
	for len(v.Array) > 0 {
		v = v.Array[len(v.Array)-1]
	}
	got := v.Text()
	if err != nil {
		got = err.Error()
	} else if got == "" {
		got = fmt.Sprint(v.Int)
	}
	if !strings.HasSuffix(got, suffix) {
		c.f.T.Fatalf("got %q, want %q", got, suffix)
	}
}

// whileCounting calls during while each client increments its own counter twice a second, and returns the
// longest wait for a reply. An error or an inexact count fails the test.
func whileCounting(t *testing.T, clients []localClient, during func()) time.Duration {
	const interval = 500 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), harness.WaitTimeout)
	defer cancel()
	var running sync.WaitGroup
	var done atomic.Bool
	var report sync.Once
	longest, round := make([]time.Duration, len(clients)), time.Now().UnixNano()
	for i, c := range clients {
		running.Go(func() {
			pause := interval * time.Duration(i) / time.Duration(len(clients))
			for n, last := int64(1), false; !last; n++ {
				time.Sleep(pause)
				pause, last = interval, done.Load()
				began := time.Now()
				if v, err := c.Do(ctx, "HINCRBY", round, i, 1); err != nil || v.Int != n {
					report.Do(func() { t.Errorf("client %d counts %d, %v; want %d", i, v.Int, err, n) })
					return
				}
				longest[i] = max(longest[i], time.Since(began))
			}
		})
	}
	stop := func() { done.Store(true); running.Wait() }
	defer stop()
	during()
	stop()
	return slices.Max(longest).Round(time.Millisecond)
}

// systemctl restart, also into a newly installed binary, closes no connection and repeats no write.
func restartProxyUnderClients(t *testing.T, f *hosts.Fleet) {
	login := f.LocalLogin("app1")
	clients := make([]localClient, 1000)
	for i := range clients {
		clients[i] = dialLocal(f, []string{"tcp", "unix"}[i%2], login)
	}
	worker, reader, subscriber := dialLocal(f, "tcp", login), dialLocal(f, "tcp", login), dialLocal(f, "tcp", login)
	subscriber.send("SUBSCRIBE", "news").want("1")
	t.Logf("the longest wait of %d clients without a restart: %v", len(clients), whileCounting(t, clients, func() {}))
	onMaster := "vedette cli -e -p 6379 -h " + f.Master()
	for _, round := range []string{"restart", "upgrade"} {
		if round == "upgrade" {
			f.Run(hosts.On("app1", "path=$(command -v vedette); cp $path $path.new; mv $path.new $path"))
		}
		worker.send("BLPOP", "jobs", 0)
		reader.send("XREAD", "BLOCK", 0, "STREAMS", round, "$")
		f.AwaitOutput(onMaster+" info clients", "blocked_clients:2")
		t.Logf("the longest wait of %d clients during the %s: %v", len(clients), round, whileCounting(t, clients, func() { f.Run(restartProxy) }))
		f.Run(onMaster+" rpush jobs "+round, onMaster+" xadd "+round+" 1-1 field "+round, onMaster+" publish news "+round)
		for _, c := range []localClient{worker, reader, subscriber} {
			c.want(round)
		}
	}
	f.CheckRunningBinaries()

	// What happens between the two processes reaches the clients too.
	release := holdProxyStart(f, "systemctl restart --no-block")
	clients[0].send("INCRBY", "meanwhile", 7)
	f.Run(onMaster + " publish news meanwhile")
	release()
	clients[0].want("7")
	subscriber.want("meanwhile")
}

// holdProxyStart ends the proxy with a command, and delays its next start until release is called.
func holdProxyStart(f *hosts.Fleet, command string) (release func()) {
	f.T.Helper()
	const dropIns = "/run/systemd/system/" + proxyUnit + ".service.d"
	f.Run(hosts.On("app1", `mkdir `+dropIns+`; mkfifo /run/hold; printf "[Service]\nExecStartPre=+cat /run/hold\n" > `+dropIns+`/hold.conf
		systemctl daemon-reload; `+command+" "+proxyUnit))
	f.AwaitOutput("ssh app1 systemctl show --property SubState "+proxyUnit, "start-pre")
	return func() {
		f.T.Helper()
		f.Run(hosts.On("app1", "echo > /run/hold; systemctl start "+proxyUnit+"; rm -r /run/hold "+dropIns+"; systemctl daemon-reload"))
	}
}

// After kill -9, new connections wait for the next process. After systemctl stop, nothing waits.
func killAndStopProxy(t *testing.T, f *hosts.Fleet) {
	login := f.LocalLogin("app1")
	connected := dialLocal(f, "tcp", login)
	f.Run(restartProxy) // the store must not keep this connection open
	connected.send("PING").want("PONG")
	release := holdProxyStart(f, "systemctl kill --signal KILL")
	connected.want(io.EOF.Error())
	var queued []localClient
	for _, network := range []string{"tcp", "unix"} {
		queued = append(queued, dialLocal(f, network, link.Options{Dial: login.Dial}).send("AUTH", login.Password))
	}
	release()
	for _, c := range queued {
		c.want("OK")
	}

	f.Run("ssh app1 systemctl stop " + proxyUnit)
	for _, c := range queued {
		c.want(io.EOF.Error())
	}
	if _, err := login.Dial(t.Context(), "tcp", hosts.LocalProxy); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("connecting to a stopped proxy: %v", err)
	}
	f.Run("ssh app1 systemctl start " + proxyUnit)
}

// The previous release cannot take over sockets, but systemctl restart still starts it.
func rollBackProxy(f *hosts.Fleet, oldPackage string) {
	connected := dialLocal(f, "tcp", f.LocalLogin("app1"))
	f.InstallPackage(oldPackage, "app1")
	f.Run(restartProxy)
	connected.want(io.EOF.Error())
	f.CheckLocalProxy()
}
