package sim

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing/synctest"
)

// Faults of a data server's directory and address.

// copyDir replaces the directory to by a copy of from.
func (c *cluster) copyDir(from, to string) {
	synctest.Wait() // no goroutine is in the middle of a write
	c.must(os.RemoveAll(to))
	c.must(os.CopyFS(to, os.DirFS(from)))
}

// backup copies the directory, for start "rolled-back".
func (n *node) backup() { n.c.copyDir(n.dir, n.dir+".backup") }

// crash is kill -9: unlike kill, it leaves the directory as it was while the server ran.
func (n *node) crash() {
	if n.life == nil {
		return
	}
	n.log.add("-- crash")
	n.life.kill(func() { n.c.copyDir(n.dir, n.dir+".crashed") })
	n.life = nil
	n.c.copyDir(n.dir+".crashed", n.dir)
}

// reboot makes the append-only file of a crashed server one from before the machine's last start.
func (n *node) reboot() {
	files, _ := filepath.Glob(filepath.Join(n.dir, "appendonlydir", "*.incr.aof"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		n.c.must(err)
		text = bytes.ReplaceAll(text, []byte("#REPL@"), []byte("#REPL@earlier-"))
		if len(files) == 1 {
			text = append(text, "*3\r\n$3\r\nSE"...) // a torn write
		}
		n.c.must(os.WriteFile(file, text, 0o644))
	}
}

// shutdown stops the server by command, so that the sentinels hear of it.
func (n *node) shutdown(how string) {
	_, _ = n.c.ask.doWithin(context.Background(), settleTime, n.addr(), "SHUTDOWN", how) // it has no reply
	<-n.life.done
	n.kill()
}

// terminate is SIGTERM.
func (n *node) terminate() {
	n.life.end(killed{})
	<-n.life.done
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
	c.moreConf += name + " " + value + "\n"
	for _, n := range c.nodes {
		c.command(n.addr(), "CONFIG", "SET", name, value)
		c.command(n.addr(), "CONFIG", "REWRITE")
	}
}

// durable turns appendfsync always on.
func (c *cluster) durable() {
	c.configureAll("appendfsync", "always")
	c.configureAll("appendonly", "yes")
}

// command sends a command that has to succeed, on a new connection, and returns its reply.
func (c *cluster) command(addr string, args ...any) string {
	c.t.Helper()
	c.ask.drop(addr)
	v, err := c.ask.doWithin(context.Background(), settleTime, addr, args...)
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
