package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// scriptedConn is a fake master connection that returns fixed replies and records what is written to
// it.
type scriptedConn struct {
	net.Conn // nil; methods not overridden below must not be called
	in       io.Reader
	out      bytes.Buffer
	closed   bool
}

func (c *scriptedConn) Read(p []byte) (int, error)       { return c.in.Read(p) }
func (c *scriptedConn) Write(p []byte) (int, error)      { return c.out.Write(p) }
func (c *scriptedConn) Close() error                     { c.closed = true; return nil }
func (c *scriptedConn) SetDeadline(time.Time) error      { return nil }
func (c *scriptedConn) SetWriteDeadline(time.Time) error { return nil }

// runAttempt runs an attempt against a fake master that replies with the contents of in.
func runAttempt(t testing.TB, in io.Reader, change func(*Attempt)) (o Outcome, c *scriptedConn, log *logRecorder, err error) {
	c, log = &scriptedConn{in: in}, &logRecorder{}
	a := &Attempt{addr: "10.0.0.1:6379", conf: defaultConfig(), local: lineage.Dataset{Empty: true}, permit: new(atomic.Value)}
	a.conf.Dir, a.conf.AnnouncePort = t.TempDir(), 6380
	a.opt = Options{PID: 7, Log: log.add, Dial: func(context.Context, string, string) (net.Conn, error) { return c, nil }}
	if change != nil {
		change(a)
	}
	o, err = a.Run(context.Background())
	left, _ := filepath.Glob(filepath.Join(a.conf.Dir, "*"))
	if (err != nil || o.Full == nil) && len(left) > 0 {
		t.Errorf("leaked temporary files: %v", left)
	}
	if err != nil && !c.closed {
		t.Error("the connection was not closed")
	}
	return o, c, log, err
}

// logRecorder collects log lines.
type logRecorder struct {
	mu   sync.Mutex // guards text
	text []string
}

func (l *logRecorder) add(_ Level, s string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, s)
}

func (l *logRecorder) has(s string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(strings.Join(l.text, "\n"), s)
}

// snapshot returns a small valid RDB file.
func snapshot(t testing.TB) []byte {
	var b bytes.Buffer
	w := rdb.NewWriter(&b, rdb.Options{})
	w.Header()
	w.Aux("redis-ver", "7.2.0")
	w.SelectDB(0)
	w.StringKey(rdb.Meta{ExpireAt: -1}, []byte("key"), []byte("value"))
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

const handshakeReplies = "+PONG\r\n+OK\r\n+OK\r\n"

var mark = strings.Repeat("m", 40)

func sizedSyncReply(t testing.TB) string {
	s := snapshot(t)
	return fmt.Sprintf("%s+FULLRESYNC %s 42\r\n\n$%d\r\n%s", handshakeReplies, testID(5), len(s), s)
}

func eofMarkSyncReply(t testing.TB) string {
	return fmt.Sprintf("%s\n+FULLRESYNC %s 42\r\n$EOF:%s\r\n%s%s", handshakeReplies, testID(5), mark, snapshot(t), mark)
}

// A snapshot is received intact with a length prefix or an EOF mark, however reads are split. The bytes
// after it are kept as the start of the replication stream.
func TestReceive(t *testing.T) {
	for name, text := range map[string]string{"sized": sizedSyncReply(t), "marked": eofMarkSyncReply(t)} {
		for pace, in := range map[string]io.Reader{
			"single read":  strings.NewReader(text + "STREAM"),
			"byte by byte": iotest.OneByteReader(strings.NewReader(text)),
		} {
			o, c, log, err := runAttempt(t, in, nil)
			if err != nil || o.Full == nil {
				t.Fatalf("%s %s: %v, %s", name, pace, err, log.text)
			}
			got, err := os.ReadFile(o.Full.Path)
			if err != nil || !bytes.Equal(got, snapshot(t)) || o.Full.Size != int64(len(got)) {
				t.Errorf("%s %s: received %q, %v", name, pace, got, err)
			}
			if o.Full.ReplID != testID(5) || o.Full.Offset != 42 {
				t.Errorf("%s %s: replication ID and offset %s:%d", name, pace, o.Full.ReplID, o.Full.Offset)
			}
			if b := string(o.Full.Conn.Buffered); pace == "single read" && b != "STREAM" {
				t.Errorf("%s: stream begins %q", name, b)
			}
			want := "*1 $4 PING *3 $8 REPLCONF $14 listening-port $4 6380 " +
				"*9 $8 REPLCONF $4 capa $3 eof $4 capa $6 psync2 $4 capa $9 field-ttl $4 capa $6 rdb-14 *3 $5 PSYNC $1 ? $2 -1"
			if sent := strings.Join(strings.Fields(c.out.String()), " "); sent != want {
				t.Errorf("%s %s: sent %q", name, pace, sent)
			}
		}
	}
}

// A full sync that is truncated at any byte fails and leaves no temporary file.
func TestFullSyncTruncatedAtEveryByte(t *testing.T) {
	for name, text := range map[string]string{"sized": sizedSyncReply(t), "marked": eofMarkSyncReply(t)} {
		for n := range len(text) {
			if _, _, _, err := runAttempt(t, strings.NewReader(text[:n]), nil); err == nil {
				t.Fatalf("%s: no error when truncated after %d of %d bytes", name, n, len(text))
			}
		}
	}
}

// A flipped bit anywhere in the snapshot is detected before local data is flushed.
func TestCorruptSnapshot(t *testing.T) {
	text := sizedSyncReply(t)
	begin := len(text) - len(snapshot(t))
	for i := begin; i < len(text); i++ {
		b := []byte(text)
		b[i] ^= 0x10
		_, _, log, err := runAttempt(t, bytes.NewReader(b), nil)
		if err == nil {
			t.Errorf("bit flip at byte %d was not detected", i-begin)
		}
		if !log.has("Failed trying to load the MASTER synchronization DB from disk") {
			t.Errorf("flip at byte %d: %s", i-begin, log.text)
		}
	}
}

// A snapshot without a checksum is accepted unless Verify rejects it.
func TestSnapshotWithoutChecksum(t *testing.T) {
	s := snapshot(t)
	clear(s[len(s)-8:])
	text := fmt.Sprintf("%s+FULLRESYNC %s 42\r\n$%d\r\n%s", handshakeReplies, testID(5), len(s), s)
	if _, _, log, err := runAttempt(t, strings.NewReader(text), nil); err != nil {
		t.Error(err, log.text)
	}
	_, _, log, err := runAttempt(t, strings.NewReader(text), func(a *Attempt) {
		a.opt.Verify = func(_ context.Context, path string) error {
			if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, s) {
				t.Errorf("verified %q, %v", got, err)
			}
			return errors.New("unknown type 99")
		}
	})
	if err == nil || !log.has("unknown type 99") {
		t.Error(err, log.text)
	}
}

func TestHandshake(t *testing.T) {
	id := string(testID(5))
	continued := func(a *Attempt) { a.replID, a.offset = testID(5), 41 }
	tests := []struct {
		name   string
		master string
		change func(*Attempt)
		log    string // expected log line
		sent   string // expected substring of the commands sent
		ok     bool
		newID  ReplID
	}{
		{name: "continue", master: handshakeReplies + "+CONTINUE\r\n", change: continued, ok: true,
			sent: "PSYNC $40 " + id + " $2 42", log: "Trying a partial resynchronization (request " + id + ":42)."},
		{name: "continue with a new ID", master: handshakeReplies + "+CONTINUE " + string(testID(6)) + "\r\n",
			change: continued, ok: true, newID: testID(6)},
		{name: "continue with an invalid ID", master: handshakeReplies + "+CONTINUE abc\r\n", change: continued, ok: true},
		{name: "newlines before the reply", master: handshakeReplies + "\n\n\n+CONTINUE\r\n", change: continued, ok: true},
		{name: "PING needs authentication", master: "-NOAUTH Authentication required.\r\n+OK\r\n+OK\r\n+OK\r\n+CONTINUE\r\n",
			change: func(a *Attempt) { a.conf.MasterAuth = "pw" }, ok: true, sent: "AUTH $2 pw"},
		{name: "AUTH with a user", master: "+PONG\r\n+OK\r\n+OK\r\n+OK\r\n+CONTINUE\r\n", ok: true, sent: "AUTH $1 u $2 pw",
			change: func(a *Attempt) { a.conf.MasterUser, a.conf.MasterAuth = "u", "pw" }},
		{name: "wrong password", master: "+PONG\r\n-WRONGPASS x\r\n+OK\r\n+OK\r\n",
			change: func(a *Attempt) { a.conf.MasterAuth = "pw" }, log: "Unable to AUTH to MASTER: -WRONGPASS x"},
		{name: "announced address and version", master: "+PONG\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n+CONTINUE\r\n", ok: true,
			change: func(a *Attempt) { a.conf.AnnounceIP, a.opt.Version = "10.0.0.7", "7.2.4" },
			sent:   "ip-address $8 10.0.0.7"},
		{name: "REPLCONF is not understood", master: "+PONG\r\n-ERR a\r\n-ERR b\r\n+CONTINUE\r\n", ok: true,
			log: "(Non critical) Master does not understand REPLCONF capa: -ERR b"},
		{name: "error to PING", master: "-ERR no\r\n", log: "Error reply to PING from master: '-ERR no'"},
		{name: "loading", master: handshakeReplies + "-LOADING x\r\n",
			log: "Master is currently unable to PSYNC but should be in the future: -LOADING x"},
		{name: "no link", master: handshakeReplies + "-NOMASTERLINK x\r\n",
			log: "Master is currently unable to PSYNC but should be in the future: -NOMASTERLINK x"},
		{name: "wrong FULLRESYNC", master: handshakeReplies + "+FULLRESYNC abc\r\n", log: "wrong +FULLRESYNC syntax"},
		{name: "negative offset", master: handshakeReplies + "+FULLRESYNC " + id + " -5\r\n", log: "wrong +FULLRESYNC syntax"},
		{name: "aborted sync", master: handshakeReplies + "+FULLRESYNC " + id + " 5\r\n-ERR disk\r\n",
			log: "MASTER aborted replication with an error: ERR disk"},
		{name: "no bulk", master: handshakeReplies + "+FULLRESYNC " + id + " 5\r\nhello\r\n",
			log: "Bad protocol from MASTER, the first byte is not '$' (we received 'hello')"},
		{name: "negative length", master: handshakeReplies + "+FULLRESYNC " + id + " 5\r\n$-5\r\n", log: "Full resync from master"},
		{name: "not a snapshot", master: handshakeReplies + "+FULLRESYNC " + id + " 5\r\n$12\r\nHTTP/1.1 404", log: "Wrong signature"},
		{name: "line too long", master: "+" + strings.Repeat("x", 2*readBufferSize), log: "line of more than 65536 bytes"},
		{name: "take-over refused", master: handshakeReplies + "-ERR no\r\n", sent: "$8 FAILOVER",
			change: func(a *Attempt) { a.failover = true; continued(a) }, log: "Trying a partial"},
		{name: "garbage", master: handshakeReplies + "what?\r\n", log: "Unexpected reply to PSYNC from master: what?"},
	}
	for _, tt := range tests {
		o, c, log, err := runAttempt(t, strings.NewReader(tt.master), tt.change)
		if (err == nil) != tt.ok || tt.ok && (o.Conn == nil || o.NewID != tt.newID) {
			t.Errorf("%s: %v, new id %q", tt.name, err, o.NewID)
		}
		if !log.has(tt.log) {
			t.Errorf("%s: no line %q in %q", tt.name, tt.log, log.text)
		}
		if sent := strings.Join(strings.Fields(c.out.String()), " "); !strings.Contains(sent, tt.sent) {
			t.Errorf("%s: sent %q", tt.name, sent)
		}
	}
}

// The replica falls back to SYNC if the master lacks PSYNC. The snapshot then has no offset.
func TestMasterWithoutPSYNC(t *testing.T) {
	s := snapshot(t)
	text := fmt.Sprintf("%s-ERR unknown command\r\n$%d\r\n%s", handshakeReplies, len(s), s)
	o, c, log, err := runAttempt(t, strings.NewReader(text), nil)
	if err != nil || o.Full == nil || o.Full.Offset != -1 {
		t.Fatal(err, log.text)
	}
	if !strings.HasSuffix(c.out.String(), "*1\r\n$4\r\nSYNC\r\n") || !log.has("Retrying with SYNC...") {
		t.Errorf("sent %q, %s", c.out.String(), log.text)
	}
}

// PSYNC FAILOVER errors distinguish a refusal, a missing reply and a request that was never sent.
func TestTakeOverErrors(t *testing.T) {
	withFailover := func(a *Attempt) { a.failover, a.replID = true, testID(5) }
	_, _, _, err := runAttempt(t, strings.NewReader(handshakeReplies+"-ERR no\r\n"), withFailover)
	if !errors.Is(err, errTakeOverRefused) {
		t.Errorf("refused: %v", err)
	}
	_, _, _, err = runAttempt(t, strings.NewReader(handshakeReplies), withFailover)
	if !errors.Is(err, errTakeOverUnknown) {
		t.Errorf("no reply: %v", err)
	}
	_, _, _, err = runAttempt(t, strings.NewReader("+PONG\r\n"), withFailover)
	if errors.Is(err, errTakeOverUnknown) || errors.Is(err, errTakeOverRefused) {
		t.Errorf("request not sent: %v", err)
	}
}

// An attempt fails after repl-timeout if the master stops responding in any phase.
func TestUnresponsiveMaster(t *testing.T) {
	full := sizedSyncReply(t)
	for _, n := range []int{0, len(handshakeReplies), len(handshakeReplies) + 10, len(full) - 20} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			go io.Copy(io.Discard, theirs)
			go io.WriteString(theirs, full[:n])
			logged := ""
			a := &Attempt{conf: defaultConfig(), local: lineage.Dataset{Empty: true}, permit: new(atomic.Value), opt: Options{
				Dial: func(context.Context, string, string) (net.Conn, error) { return ours, nil },
				Log:  func(_ Level, text string) { logged += text + "\n" },
			}}
			a.conf.Dir = t.TempDir()
			start := time.Now()
			_, err := a.Run(t.Context())
			if d := time.Since(start); err == nil || d != a.conf.Timeout {
				t.Errorf("master stalled after %d bytes: %v after %v", n, err, d)
			}
			want := "\nTimeout connecting to the MASTER..."
			if n > len(handshakeReplies)+10 {
				want = "\nTimeout receiving bulk data from MASTER..."
			}
			if !strings.Contains(logged, want) {
				t.Errorf("master stalled after %d bytes: no %q in\n%s", n, want, logged)
			}
			if left, _ := filepath.Glob(a.conf.Dir + "/*"); len(left) > 0 {
				t.Errorf("leaked temporary files: %v", left)
			}
			theirs.Close()
		})
	}
}

// A canceled attempt returns immediately in any phase.
func TestCancelledAttempt(t *testing.T) {
	full := sizedSyncReply(t)
	for _, n := range []int{0, len(handshakeReplies) + 10, len(full) - 20} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			go io.Copy(io.Discard, theirs)
			go io.WriteString(theirs, full[:n])
			a := &Attempt{conf: defaultConfig(), local: lineage.Dataset{Empty: true}, permit: new(atomic.Value), opt: Options{
				Dial: func(context.Context, string, string) (net.Conn, error) { return ours, nil },
			}}
			a.conf.Dir = t.TempDir()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			start := time.Now()
			if _, err := a.Run(ctx); err == nil || time.Since(start) != time.Second {
				t.Errorf("cancelled after %d bytes: %v after %v", n, err, time.Since(start))
			}
			theirs.Close()
		})
	}
}

// A loading replica sends its master a newline every second.
func TestKeepAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		var received bytes.Buffer
		done := make(chan struct{})
		go func() { defer close(done); io.Copy(&received, theirs) }()
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		(&MasterConn{Conn: ours}).KeepAlive(ctx)
		ours.Close()
		<-done
		if received.String() != "\n\n\n" {
			t.Errorf("in 3.5 s the master received %q", received.String())
		}
	})
}

// For any input from the master, an attempt returns an error, a file with a valid checksum, or a
// connection for a partial resync. It leaks no files and loses no bytes that follow the snapshot.
func FuzzHandshake(f *testing.F) {
	f.Add([]byte(sizedSyncReply(f) + "STREAM"))
	f.Add([]byte(eofMarkSyncReply(f) + "STREAM"))
	f.Add([]byte(handshakeReplies + "+CONTINUE " + string(testID(6)) + "\r\nSTREAM"))
	f.Add([]byte(handshakeReplies + "-ERR\r\n$5\r\nREDIS"))
	f.Fuzz(func(t *testing.T, in []byte) {
		o, _, _, err := runAttempt(t, bytes.NewReader(in), nil)
		switch {
		case err != nil:
			return
		case o.Full != nil:
			got, err := os.ReadFile(o.Full.Path)
			if err != nil || int64(len(got)) != o.Full.Size || !bytes.Contains(in, got) {
				t.Fatalf("received %q, %v", got, err)
			}
			if !bytes.HasSuffix(in, o.Full.Conn.Buffered) {
				t.Fatalf("stream begins %q", o.Full.Conn.Buffered)
			}
		case o.Conn == nil:
			t.Fatal("neither an error nor an outcome")
		}
	})
}
