package dev

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// Options holds the command-line options of `vedette dev`. A port of 0 selects a free one.
type Options struct {
	Self                             string // path of this binary
	Dir                              string // absolute; "" selects a temporary directory
	Password                         string // of applications; may be empty
	Port, DashboardPort, ControlPort int
	Shards                           int // 0 for a replica set

	// Ready is called once, when a write would succeed.
	Ready func(Status)
	// Events receives a line for each fault, failover and recovery after that.
	Events io.Writer
}

// DashboardLogin is the user and the password for the dashboard's actions. They are no secret, because
// the control port offers the same to every local user.
const DashboardLogin = "admin"

// session is a running deployment.
type session struct {
	set    *loopback.Set
	admin  *admin.Deployment
	events *eventLog
	fixed  Status // the fields that never change

	background sync.WaitGroup // goroutines that may use the processes
	// turn is held by the operation in progress, which alone may use the processes.
	turn sync.Mutex

	mu         sync.Mutex // guards the rest; not held during I/O
	faults     []fault
	operations int       // running, or waiting for their turn
	failure    error     // of the last operation, if it had no client to reply to
	injectedAt time.Time // of a fault that no failover has followed yet
}

// Run runs the deployment until ctx is done, which is not an error. It then stops all processes.
func Run(ctx context.Context, o Options) (err error) {
	dir, err := openDir(o.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.close()) }()
	if err := checkProxyPort(o.Port); err != nil {
		return portError("--port", o.Port, err)
	}
	dashboard, err := listen(o.DashboardPort)
	if err != nil {
		return portError("--dashboard-port", o.DashboardPort, err)
	}
	defer dashboard.Close()
	control, err := listen(o.ControlPort)
	if err != nil {
		return portError("--control-port", o.ControlPort, err)
	}
	defer control.Close()
	ports := child.NewPorts()
	defer ports.Close()
	// The only variation: a server that needs a full sync after a fault rejoins without a delay.
	set, err := loopback.Open(loopback.Config{Dir: dir.path, Ports: ports, Binary: o.Self, ProxyPort: o.Port, Shards: o.Shards,
		ServerLines: []string{"repl-diskless-sync-delay 0"}})
	if err != nil {
		return err
	}
	defer set.Close()
	if err := start(ctx, set, o.Password); ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	// The sentinel serves HTTPS with a certificate that no browser trusts.
	defer loopback.StartRelay(dashboard, set.DashboardAddr(0), set.Admin.Sentinel.TLS).Close()
	s := &session{set: set, admin: admin.Open(set.Admin), fixed: fixedStatus(set, dashboard.Addr(), control.Addr())}
	defer s.admin.Close()
	return s.serve(ctx, o, control)
}

// start returns once a write through the proxy has succeeded.
func start(ctx context.Context, set *loopback.Set, password string) error {
	if err := set.SetPasswords(password, DashboardLogin); err != nil {
		return err
	}
	if err := set.Start(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	c, err := client.Dial(ctx, "tcp", localAddr(set.ProxyPortOf(0)), client.Options{Password: password})
	if err == nil {
		defer c.Close()
		_, err = c.Do(ctx, "SET", "{06S}"+rand.Text(), "", "XX") // a write to slot 0 that changes nothing
	}
	if err != nil && !strings.HasPrefix(err.Error(), "MOVED ") { // the user may have moved that slot
		return fmt.Errorf("write through the proxy: %w", err)
	}
	return nil
}

// serve announces the deployment, and runs the control port until ctx is done.
func (s *session) serve(ctx context.Context, o Options, control net.Listener) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	master, err := s.set.Master(ctx)
	if err != nil {
		return ignoreIfDone(ctx, err)
	}
	status := s.fixed
	status.State, status.Master = stateReady, loopback.ServerName(master)
	o.Ready(status)
	s.events = startEventLog(o.Events)
	defer s.events.close()
	s.background.Go(func() { s.watchProcesses(ctx) })
	s.background.Go(func() { s.watchFailovers(ctx, master) })
	err = serveControl(ctx, control, s)
	stop()
	s.background.Wait()
	return err
}

func ignoreIfDone(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func listen(port int) (net.Listener, error) { return net.Listen("tcp", localAddr(port)) }

func localAddr(port int) string { return net.JoinHostPort(child.Host, strconv.Itoa(port)) }

// checkProxyPort returns an error if the proxy could not listen on port. The proxy of a session that has
// just been killed may need a moment to release it.
func checkProxyPort(port int) (err error) {
	for range 50 {
		if err = child.CheckFree(port); !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	return err
}

func portError(flag string, port int, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("port %d is in use, perhaps by Redis or another vedette dev; stop that process, choose another port with %s, or use --free-ports", port, flag)
	}
	return fmt.Errorf("%s: %w", flag, err)
}
