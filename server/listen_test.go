package server

import (
	"context"
	"fmt"
	"net"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/config"
)

// startOnPort runs a server on a free loopback port until the test ends.
func startOnPort(t testing.TB, cfg *config.Config) (*Server, int) {
	t.Helper()
	port := redistest.FreePort(t)
	cfg.Port = port
	cfg.Bind = []string{"127.0.0.1"}
	cfg.SavePoints = nil
	cfg.Dir = t.TempDir()
	ready := make(chan struct{})
	s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Ready: func() { close(ready) }})
	if err != nil {
		t.Fatal(err)
	}
	configureTestIOThreads(t, s)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	select {
	case <-ready:
	case err := <-done:
		t.Fatal(err)
	}
	return s, port
}

func dialPort(t *testing.T, port int) *client.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hang.Timeout)
	defer cancel()
	c, err := client.Dial(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", port), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// CONFIG SET port moves the listener and keeps existing connections. It rolls back if the new port is
// in use.
func TestConfigSetPort(t *testing.T) {
	_, old := startOnPort(t, config.New())
	c := dialPort(t, old)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	takenPort := taken.Addr().(*net.TCPAddr).Port
	_, err = c.Do(t.Context(), "CONFIG", "SET", "port", takenPort)
	want := "ERR CONFIG SET failed (possibly related to argument 'port') - Unable to listen on this port. Check server logs."
	if err == nil || err.Error() != want {
		t.Errorf("port in use: %v, want %s", err, want)
	}
	dialPort(t, old)
	port := redistest.FreePort(t)
	if _, err := c.Do(t.Context(), "CONFIG", "SET", "port", port); err != nil {
		t.Fatal(err)
	}
	if _, err := dialPort(t, port).Do(t.Context(), "PING"); err != nil {
		t.Error(err)
	}
	if _, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", old)); err == nil {
		t.Error("the old port still accepts connections")
	}
	if _, err := c.Do(t.Context(), "PING"); err != nil {
		t.Errorf("PING on the existing connection: %v", err)
	}
}

// rename-command renames or disables a command. An unknown name is a configuration error.
func TestRenameCommand(t *testing.T) {
	cfg := config.New()
	cfg.RenamedCommands = renames(t, "rename-command CONFIG HIDDEN\nrename-command FLUSHALL ''\nrename-command bgrewriteaof ''")
	_, port := startOnPort(t, cfg)
	c := dialPort(t, port)
	if _, err := c.Do(t.Context(), "HIDDEN", "GET", "port"); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"CONFIG", "FLUSHALL"} {
		if _, err := c.Do(t.Context(), name, "x"); err == nil {
			t.Errorf("%s is still available", name)
		}
	}
	bad := config.New()
	bad.RenamedCommands = renames(t, "rename-command GET a\nrename-command NOSUCH x")
	_, err := New(Options{Config: bad, Log: zerolog.Nop(), Virtual: true})
	if want := "redis.conf:2: No such command in rename-command"; err == nil || err.Error() != want {
		t.Errorf("an unknown command: %v, want %s", err, want)
	}
}

func renames(t *testing.T, text string) []conf.Directive {
	t.Helper()
	lines, err := conf.Parse("redis.conf", text)
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

// Startup fails with the same error as Redis if a port is in use.
func TestPortInUseFailsStartup(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	for kind, set := range map[string]func(*config.Config){
		"tcp":     func(c *config.Config) { c.Port = port },
		"cluster": func(c *config.Config) { c.UnixSocket, c.ClusterEnabled, c.ClusterPort = c.Dir+"/s", true, port },
	} {
		cfg := config.New()
		cfg.Bind, cfg.Dir, cfg.Port = []string{"127.0.0.1"}, t.TempDir(), 0
		set(cfg)
		s, err := New(Options{Config: cfg, Log: zerolog.Nop()})
		if err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf("Failed listening on port %d (%s), aborting.", port, kind)
		if err := s.Run(t.Context()); err == nil || err.Error() != want {
			t.Errorf("Run = %v, want %s", err, want)
		}
	}
}
