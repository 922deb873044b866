package server

import (
	"bufio"
	"bytes"
	"flag"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
)

var record = flag.Bool("record", false, "have redis-server answer the scripts of integration/testdata/differential, and keep its replies")

// scriptsDir has the scripts that the integration tests send to us and to redis-server.
const scriptsDir = "../integration/testdata/differential/"

// recorded are the scripts whose replies are kept next to them, in NAME.replies.
var recorded = []string{"bitmap", "generic", "geo", "hash", "hyperloglog", "lcs", "list", "multi", "set", "sort",
	"stream", "string", "zset"}

// TestRecordedReplies compares what commands answer with what redis-server answered, on any
// machine. Parts of scripts that need more than one connection are left to the integration
// tests. Time is virtual: what TTL answers does not depend on how long a command had to wait.
func TestRecordedReplies(t *testing.T) {
	if *record {
		recordReplies(t)
		return
	}
	for _, name := range recorded {
		t.Run(name, func(t *testing.T) {
			script := redistest.ReadScript(t, scriptsDir, name)
			synctest.Test(t, func(t *testing.T) {
				v := startVirtual(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
				defer v.ended()
				defer v.stop(nil)
				script.Compare(t, (&answering{v.conn, v.br}).run(t, script))
			})
		})
	}
}

// recordReplies has redis-server answer the scripts.
func recordReplies(t *testing.T) {
	conn, err := net.Dial("tcp", redistest.Start(t, "--enable-debug-command", "yes"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	server := &answering{conn, bufio.NewReader(conn)}
	for _, name := range recorded {
		script := redistest.ReadScript(t, scriptsDir, name)
		first := server.run(t, script)
		time.Sleep(1100 * time.Millisecond) // what depends on the time is not kept
		script.Record(t, first, server.run(t, script))
	}
}

// answering is a server at the other end of a connection.
type answering struct {
	conn net.Conn
	br   *bufio.Reader
}

// run returns the replies to a script, by the number of the line.
func (s *answering) run(t *testing.T, script *redistest.Script) map[int]string {
	t.Helper()
	replies := make(map[int]string)
	s.do(t, "FLUSHALL")
	for _, l := range script.Lines {
		if l.Args == nil {
			s.do(t, "DISCARD")
			s.do(t, "FLUSHALL")
			s.do(t, "SELECT", "0")
			continue
		}
		replies[l.Number] = s.do(t, l.Args...)
	}
	return replies
}

func (s *answering) do(t *testing.T, args ...string) string {
	t.Helper()
	_ = s.conn.SetDeadline(time.Now().Add(30 * time.Second))
	if _, err := s.conn.Write(resp.AppendCommandString(nil, args...)); err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	var raw bytes.Buffer
	if err := copyReply(&raw, s.br); err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return raw.String()
}

// copyReply copies one reply in RESP2 as it is.
func copyReply(to *bytes.Buffer, br *bufio.Reader) error {
	line, err := br.ReadString('\n')
	if err != nil {
		return err
	}
	to.WriteString(line)
	n, _ := strconv.Atoi(strings.TrimSpace(line[1:]))
	switch {
	case line[0] == '$' && n >= 0:
		_, err = io.CopyN(to, br, int64(n)+2)
	case line[0] == '*':
		for ; n > 0 && err == nil; n-- {
			err = copyReply(to, br)
		}
	}
	return err
}
