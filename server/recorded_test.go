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

	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
)

var record = flag.Bool("record", false, "record redis-server's replies to the scripts in integration/e2e/compat/testdata/differential")

// scriptsDir holds the differential test scripts, which the integration tests run against Vedette and
// redis-server.
const scriptsDir = "../integration/e2e/compat/testdata/differential/"

// recorded lists the scripts that have recorded replies, in NAME.replies.
var recorded = []string{"bitmap", "generic", "geo", "hash", "hyperloglog", "lcs", "list", "multi", "set", "sort",
	"stream", "string", "zset"}

// TestRecordedReplies compares replies with those recorded from redis-server, so Redis need not be
// installed. Parts that need several connections are left to the integration tests. Virtual time keeps
// TTL replies deterministic.
func TestRecordedReplies(t *testing.T) {
	if *record {
		recordReplies(t)
		return
	}
	for _, name := range recorded {
		t.Run(name, func(t *testing.T) {
			script := redistest.ReadScript(t, scriptsDir, name)
			synctest.Test(t, func(t *testing.T) {
				v := startVirtual(t, func(c *config.Config) { c.EnableDebugCommand, c.ReplyVersion = config.ActionYes, replyversion.Redis70 })
				defer v.waitExit()
				defer v.stop(nil)
				script.Compare(t, (&scriptClient{v.conn, v.br}).run(t, script))
			})
		})
	}
}

// recordReplies runs the scripts against redis-server and saves the replies.
func recordReplies(t *testing.T) {
	conn, err := net.Dial("tcp", redistest.Start(t, "--enable-debug-command", "yes"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	server := &scriptClient{conn, bufio.NewReader(conn)}
	for _, name := range recorded {
		script := redistest.ReadScript(t, scriptsDir, name)
		first := server.run(t, script)
		time.Sleep(1100 * time.Millisecond) // so that time-dependent replies differ and are excluded
		script.Record(t, first, server.run(t, script))
	}
}

// scriptClient runs differential test scripts over a connection.
type scriptClient struct {
	conn net.Conn
	br   *bufio.Reader
}

// run executes a script and returns the replies by line number.
func (s *scriptClient) run(t *testing.T, script *redistest.Script) map[int]string {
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

func (s *scriptClient) do(t *testing.T, args ...string) string {
	t.Helper()
	_ = s.conn.SetDeadline(time.Now().Add(hang.Timeout))
	if _, err := s.conn.Write(resp.AppendCommandString(nil, args...)); err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	var raw bytes.Buffer
	if err := copyReply(&raw, s.br); err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return raw.String()
}

// copyReply copies one RESP2 reply verbatim.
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
