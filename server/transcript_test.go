package server

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// recordedLines decodes a JSONL file of the recordings, or skips the test if they are absent.
func recordedLines[T any](t *testing.T, server, file string) (all []T) {
	text, err := os.ReadFile(redistest.NeedRecordings(t) + "/" + server + "/" + file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var v T
		if err := json.Unmarshal(line, &v); err != nil {
			t.Fatal(err)
		}
		all = append(all, v)
	}
	return all
}

// byteString is a JSON string with one character for each byte.
type byteString string

func (s *byteString) UnmarshalJSON(text []byte) error {
	var runes string
	err := json.Unmarshal(text, &runes)
	var b []byte
	for _, r := range runes {
		b = append(b, byte(r))
	}
	*s = byteString(b)
	return err
}

// transcriptLine is one recorded request with its replies and keyspace events.
type transcriptLine struct {
	Case          string
	Send          []byteString
	Reply, Reply3 byteString
	Events        [][2]byteString
	Varies        []string
}

// valkeyDifferences maps request prefixes to Vedette's reply where Valkey differs from Redis.
// docs/reference/redis-8.md lists these cases.
func valkeyDifferences() map[string]string {
	return map[string]string{
		"HEXPIRE field-expiry:h 5 FIELDS 2": "-ERR wrong number of arguments",
		"HEXPIRE field-expiry:h -1":         "-ERR invalid expire time, must be >= 0",
		"HEXPIRE field-expiry:h 5 NX XX":    "-ERR Multiple condition flags specified",
		"HSETEX hsetex:h FNX FXX":           "-ERR Only one of FXX or FNX",
		"HSETEX hsetex:h FIELDS 2 a b":      "-ERR wrong number of arguments",
		"SET set-ifeq:a x IFEQ elm NX":      "$-1",
		"MSETEX 0":                          "-ERR invalid numkeys value",
		"MSETEX x":                          "-ERR invalid numkeys value",
		"MSETEX 2 msetex:a b":               "-ERR wrong number of key-value pairs",
		"EVAL return {server.SERVER_NAME":   "*5\r\n$6\r\nvalkey\r\n$5\r\n9.1.0\r\n:590080\r\n$5\r\n" + Version + "\r\n:1",
	}
}

// rawConn is a connection whose replies are read as bytes.
type rawConn struct {
	t    *testing.T
	conn net.Conn
	br   *bufio.Reader
}

func dialRaw(t *testing.T, n *testServer) *rawConn {
	conn, err := net.Dial("tcp", n.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return &rawConn{t, conn, bufio.NewReader(conn)}
}

func (c *rawConn) do(args ...string) string {
	if _, err := c.conn.Write(resp.AppendCommandString(nil, args...)); err != nil {
		c.t.Fatal(err)
	}
	return c.read()
}

func (c *rawConn) read() string {
	line, err := c.br.ReadString('\n')
	if err != nil {
		c.t.Fatal(err)
	}
	n, _ := strconv.Atoi(strings.TrimSpace(line[1:]))
	switch line[0] {
	case '$', '=':
		if n >= 0 {
			body := make([]byte, n+2)
			_, _ = io.ReadFull(c.br, body) // a short body fails the comparison
			line += string(body)
		}
	case '%':
		n *= 2
		fallthrough
	case '*', '~', '>':
		for range n {
			line += c.read()
		}
	}
	return line
}

// events returns the channels and messages that a subscriber has received, sorted.
func (c *rawConn) events() (all []string) {
	for reply := c.do("PING"); strings.Contains(reply, "pmessage"); reply = c.read() {
		v, _ := resp.NewReader(strings.NewReader(reply), resp.DefaultReaderLimits()).Read()
		all = append(all, v.Array[2].Text()+" "+v.Array[3].Text())
	}
	slices.Sort(all)
	return all
}

// Every recorded request gets the reply, and causes the events, that Redis 8.8 and Valkey 9.1 gave.
// If a reply varies, its numbers are not compared.
func TestTranscripts(t *testing.T) {
	for _, server := range []string{"redis-8.8", "valkey-9.1"} {
		all := recordedLines[transcriptLine](t, server, "transcript.jsonl")
		n := startServer(t, withDebug)
		// Active expiry can publish an event at any time, which would be attributed to an unrelated request.
		n.want("DEBUG SET-ACTIVE-EXPIRE 0", "OK")
		n.do("CONFIG SET notify-keyspace-events EA")
		listener := dialRaw(t, n)
		listener.do("PSUBSCRIBE", "__*")
		for _, protocol := range []string{"2", "3"} {
			var c *rawConn
			for i, e := range all {
				if i == 0 || e.Case != all[i-1].Case {
					c = dialRaw(t, n)
					c.do("HELLO", protocol)
					c.do("FLUSHALL")
					c.do("FUNCTION", "FLUSH")
					listener.events()
				}
				if protocol == "3" && e.Reply3 != "" {
					e.Reply = e.Reply3
				}
				e.check(t, server, c, listener)
			}
		}
	}
}

func (e *transcriptLine) check(t *testing.T, server string, c, listener *rawConn) {
	var args, events []string
	for _, arg := range e.Send {
		args = append(args, string(arg))
	}
	for _, event := range e.Events {
		events = append(events, string(event[0]+" "+event[1]))
	}
	request := strings.Join(args, " ")
	got, want := c.do(args...), string(e.Reply)
	for prefix, instead := range valkeyDifferences() {
		if server == "valkey-9.1" && strings.HasPrefix(request, prefix) && strings.HasPrefix(strings.Replace(got, "_\r", "$-1\r", 1), instead) {
			want = got
		}
	}
	if slices.Contains(e.Varies, "reply") {
		numbers := regexp.MustCompile(`\d+`)
		got, want = numbers.ReplaceAllString(got, "N"), numbers.ReplaceAllString(want, "N")
		if slices.Contains(args, "DUMP") { // the payload includes the server's RDB version
			got, want = got[:1], want[:1]
		}
	}
	if got != want {
		t.Errorf("%s: %.200q\n got %.900q\nwant %.900q", server, request, got, want)
	}
	// Redis and Valkey publish different keyspace events for an expiry time in the past.
	past := strings.Contains(request+" ", "PXAT 1 ") || strings.HasSuffix(request, " -1") || strings.Contains(request, " 1 FIELDS")
	slices.Sort(events)
	if got := listener.events(); !slices.Equal(got, events) && !past && !slices.Contains(e.Varies, "events") {
		t.Errorf("%s: %.200q\n got events %q\nwant events %q", server, request, got, events)
	}
}

// recordedCommand is a line of commands.jsonl of the recordings, or one of its arguments.
type recordedCommand struct {
	Name, Since, Token string
	Arguments          []recordedCommand
}

// tokens returns the keywords among the arguments, in upper case.
func (c *recordedCommand) tokens() (all []string) {
	for _, a := range c.Arguments {
		if all = append(all, a.tokens()...); a.Token != "" {
			all = append(all, strings.ToUpper(a.Token))
		}
	}
	return all
}

// Every command and option of the reported Redis version is supported.
func TestReportedVersionIsComplete(t *testing.T) {
	n := startServer(t, nil)
	described := make(map[string]recordedCommand)
	for _, d := range frontend.RoleServer.Docs() {
		var c recordedCommand
		_ = json.Unmarshal(d.Arguments, &c.Arguments) // some commands have no arguments
		described[strings.ToLower(strings.Replace(d.Name, " ", "|", 1))] = c
	}
	parts := func(version string) (numbers []int) {
		for part := range strings.SplitSeq(version, ".") {
			n, _ := strconv.Atoi(part)
			numbers = append(numbers, n)
		}
		return numbers
	}
	for _, theirs := range recordedLines[recordedCommand](t, "redis-8.8", "commands.jsonl") {
		if slices.Compare(parts(theirs.Since), parts(Version)) > 0 {
			continue
		}
		if info, _ := n.send("COMMAND", "INFO", theirs.Name); info.Array[0].Null {
			t.Errorf("%s of Redis %s is missing", theirs.Name, theirs.Since)
			continue
		}
		// Only Redis nodes send CLUSTER SYNCSLOTS, and Vedette ignores its arguments.
		if theirs.Name == "cluster|syncslots" {
			continue
		}
		c := described[theirs.Name]
		for _, token := range theirs.tokens() {
			if !slices.Contains(c.tokens(), token) {
				t.Errorf("%s lacks the option %s", theirs.Name, token)
			}
		}
	}
}
