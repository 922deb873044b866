// Command embedded runs a data server and a sentinel that monitors it in one process, using only the
// public packages. Its test guards that API against incompatible changes.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/sentinel"
	"github.com/vedette-ha/vedette/server"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: embedded DIRECTORY")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Args[1], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run starts a server and a sentinel with their files in dir, queries both, writes the replies to out,
// and stops them.
func run(ctx context.Context, dir string, out io.Writer) error {
	ctx, stop := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)

	data, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s, ready, err := newServer(dir, data)
	if err != nil {
		return err
	}
	if err := start(ctx, stop, &running, s.Run, ready); err != nil {
		return err
	}
	if err := query(out, data.Addr(), "SET greeting hello", "GET greeting", "CONFIG GET maxmemory-policy"); err != nil {
		return err
	}

	sentinelListener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	w, ready, err := newSentinel(dir, sentinelListener, data.Addr())
	if err != nil {
		return err
	}
	if err := start(ctx, stop, &running, w.Run, ready); err != nil {
		return err
	}
	return query(out, sentinelListener.Addr(), "SENTINEL GET-MASTER-ADDR-BY-NAME main")
}

func newServer(dir string, ln net.Listener) (*server.Server, <-chan struct{}, error) {
	cfg := server.NewConfig()
	cfg.Dir, cfg.SavePoints, cfg.MaxMemoryPolicy = dir, nil, server.AllKeysLRU
	if err := cfg.Set([]server.Pair{{Name: "maxmemory", Value: "64mb"}}, server.SetContext{}); err != nil {
		return nil, nil, err
	}
	ready := make(chan struct{})
	s, err := server.New(server.Options{Config: cfg, Log: zerolog.Nop(), Listeners: []net.Listener{ln},
		Ready: func() { close(ready) }})
	return s, ready, err
}

func newSentinel(dir string, ln net.Listener, master net.Addr) (*sentinel.Sentinel, <-chan struct{}, error) {
	file := filepath.Join(dir, "sentinel.conf")
	monitor := fmt.Sprintf("sentinel monitor main 127.0.0.1 %d 1\n", master.(*net.TCPAddr).Port)
	if err := os.WriteFile(file, []byte(monitor), 0o600); err != nil {
		return nil, nil, err
	}
	conf, err := sentinel.ReadConf(file)
	if err != nil {
		return nil, nil, err
	}
	conf.Config.Dir, conf.Config.Port = dir, ln.Addr().(*net.TCPAddr).Port
	ready := make(chan struct{})
	s, err := sentinel.New(sentinel.Options{Config: conf.Config, Log: zerolog.Nop(), Rewrite: conf.Rewrite,
		Listen: func(context.Context, string, int) (net.Listener, error) { return ln, nil },
		Ready:  func() { close(ready) }})
	return s, ready, err
}

// start calls run in a goroutine and returns once ready is closed or ctx is done.
func start(ctx context.Context, stop context.CancelCauseFunc, running *sync.WaitGroup, run func(context.Context) error, ready <-chan struct{}) error {
	running.Go(func() { stop(run(ctx)) })
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// query sends each inline command to addr and writes the command and its reply to out.
func query(out io.Writer, addr net.Addr, commands ...string) error {
	conn, err := net.Dial("tcp", addr.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	replies := bufio.NewReader(conn)
	for _, command := range commands {
		if _, err := fmt.Fprintf(conn, "%s\r\n", command); err != nil {
			return err
		}
		reply, err := readReply(replies)
		if err != nil {
			return fmt.Errorf("%s: %w", command, err)
		}
		fmt.Fprintf(out, "%s: %s\n", command, reply)
	}
	return nil
}

// readReply reads one RESP reply: a simple string, a bulk string or an array of these.
func readReply(r *bufio.Reader) (string, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return "", err
	}
	line = strings.TrimSpace(line)
	switch line[0] {
	case '$':
		text, err := r.ReadString('\n')
		return strings.TrimSpace(text), err
	case '*':
		var n int
		if _, err := fmt.Sscanf(line, "*%d", &n); err != nil {
			return "", err
		}
		all := make([]string, n)
		for i := range all {
			if all[i], err = readReply(r); err != nil {
				return "", err
			}
		}
		return strings.Join(all, " "), nil
	}
	return line, nil
}
