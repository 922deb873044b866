package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing/synctest"
	"time"
)

// Faults that affect a data server's directory or address.

// copyDir replaces the directory to by a copy of from.
func (c *cluster) copyDir(from, to string) {
	synctest.Wait() // ensure that no goroutine is in the middle of a write
	c.must(os.RemoveAll(to))
	c.must(os.CopyFS(to, os.DirFS(from)))
}

// backup copies the data directory for a later start("rolled-back").
func (n *node) backup() { n.c.copyDir(n.dir, n.dir+".backup") }

// crash simulates kill -9. Unlike kill, it discards whatever the server saves on shutdown.
func (n *node) crash() {
	if n.proc == nil {
		return
	}
	n.log.add("-- crash")
	n.proc.kill(func() { n.c.copyDir(n.dir, n.dir+".crashed") })
	n.proc = nil
	n.c.copyDir(n.dir+".crashed", n.dir)
}

// reboot edits a crashed server's AOF so that it appears to predate a host reboot.
func (n *node) reboot() {
	files, _ := filepath.Glob(filepath.Join(n.dir, "appendonlydir", "*.incr.aof"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		n.c.must(err)
		text = bytes.ReplaceAll(text, []byte("#REPL@"), []byte("#REPL@earlier-"))
		text = bytes.ReplaceAll(text, []byte("#REPL@earlier-- "), []byte("#REPL@- ")) // a batch has no boot ID
		if len(files) == 1 {
			if bytes.Contains(text, []byte("#BATCH ")) {
				text = fmt.Appendf(text, "#BATCH %d 100 1\r\n", len(text))
			}
			text = append(text, "*3\r\n$3\r\nSE"...) // a torn write
		}
		n.c.must(os.WriteFile(file, text, 0o644))
	}
}

// shutdown stops the server with SHUTDOWN, so that the sentinels are notified.
func (n *node) shutdown(how string) {
	n.c.client.drop(n.addr()) // a role change may have closed the cached connection
	_, err := n.c.client.doWithin(context.Background(), settleTime, n.addr(), "SHUTDOWN", how)
	select {
	case <-n.proc.done:
	case <-time.After(settleTime):
		n.c.t.Fatalf("%s is still running after SHUTDOWN: %v", n.name, err)
	}
	n.kill()
}

// terminate simulates SIGTERM and waits for the server to exit.
func (n *node) terminate() {
	n.proc.cancel(killed{})
	<-n.proc.done
	n.kill()
}

// wipe leaves an empty directory with the original configuration.
func (n *node) wipe() {
	n.c.must(os.RemoveAll(n.dir))
	n.c.must(os.Mkdir(n.dir, 0o755))
	n.configure()
}

// swap exchanges the addresses of two servers that are down.
func (n *node) swap(other *node) { n.host, other.host = other.host, n.host }

// configureAll changes a setting of all servers, also in their original configuration.
func (c *cluster) configureAll(name, value string) {
	c.extraConf += name + " " + value + "\n"
	for _, n := range c.nodes {
		c.command(n.addr(), "CONFIG", "SET", name, value)
		c.command(n.addr(), "CONFIG", "REWRITE")
	}
}

// enableAOFAlways enables the AOF with appendfsync always on all servers.
func (c *cluster) enableAOFAlways() {
	c.configureAll("appendfsync", "always")
	c.configureAll("appendonly", "yes")
}

// command sends a command that has to succeed, on a new connection, and returns its reply.
func (c *cluster) command(addr string, args ...any) string {
	c.t.Helper()
	c.client.drop(addr)
	v, err := c.client.doWithin(context.Background(), settleTime, addr, args...)
	// A role change disconnects all clients. Like any client, send a command again if that is harmless.
	if isDisconnection(err) && slices.Contains([]any{"INFO", "GET", "CONFIG"}, args[0]) {
		time.Sleep(time.Millisecond)
		v, err = c.client.doWithin(context.Background(), settleTime, addr, args...)
	}
	if err != nil {
		c.t.Fatalf("%s: %v: %v", addr, args, err)
	}
	var text strings.Builder
	for _, line := range v.Array {
		fmt.Fprintln(&text, line.Text())
	}
	if len(v.Array) > 0 {
		return text.String()
	}
	return v.Text()
}

func isDisconnection(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
