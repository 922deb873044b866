package server

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/server/config"
)

func withAOF(c *config.Config) {
	withDebug(c)
	c.AppendOnly, c.AutoAOFRewritePercentage = true, 0
}

// encodeLines encodes commands that are separated by ";". The word V stands for value.
func encodeLines(lines string, value []byte) (encoded []byte) {
	for line := range strings.SplitSeq(lines, ";") {
		args := bytes.Fields([]byte(line))
		for i := range args {
			if string(args[i]) == "V" {
				args[i] = value
			}
		}
		encoded = resp.AppendCommand(encoded, args...)
	}
	return encoded
}

// skipReplies reads replies without allocating memory for them, up to the reply to "ECHO end".
func (w *wireClient) skipReplies() {
	w.t.Helper()
	_ = w.conn.SetReadDeadline(time.Now().Add(hang.Timeout))
	for {
		line, err := w.br.ReadString('\n')
		if err != nil || line[0] == '-' {
			w.t.Fatalf("got %q, %v", line, err)
		}
		if line == "end\r\n" {
			return
		}
		if n, _ := strconv.Atoi(strings.TrimSpace(line[1:])); line[0] == '$' && n > len("end") {
			_, _ = w.br.Discard(n + 2)
		}
	}
}

// A master and its replica, both with an AOF, allocate a large value once where it arrives, and once more only
// where a data structure needs its own copy. Nothing keeps it after the key is deleted. The test uses
// sockets, because the in-memory network allocates what it carries.
func TestLargeValuesAreNotCopied(t *testing.T) {
	const size = 16 << 20
	if os.Getenv("VEDETTE_TEST_IO_THREADS") == "random" {
		t.Setenv("VEDETTE_TEST_IO_THREADS", "3") // a connection that changes threads copies its unread input
	}
	master, replica := startServer(t, withAOF), startServer(t, withAOF)
	replica.replicaOf(master)
	nc, err := net.Dial("tcp", master.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	w, value := newWire(t, nc), make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	if _, err := master.c.Do(t.Context(), "SET", "k", value); err != nil {
		t.Fatal(err)
	}
	dump, err := master.c.Do(t.Context(), "DUMP", "k")
	if err != nil {
		t.Fatal(err)
	}
	master.want("DEL k", "1")
	replica.waitInSync(master)
	for _, c := range []struct {
		lines  string
		value  []byte
		copies int // on both servers together
	}{
		{"SET k V", value, 2},
		{"SET k V EX 100;GET k;GET k", value, 2},
		{"MULTI;SET k V;INCR n;EXEC", value, 2},
		{"APPEND k V", value, 2},
		{"PUBLISH k V", value, 2},
		{"SET k a;APPEND k V", value, 4},
		{"HSET k f V", value, 4},
		{"HSET k f V;HGET k f", value, 5},
		{"RPUSH k V", value, 4},
		{"XADD k * f V;XADD k * f v", value, 4},
		{"RESTORE k 0 V", dump.Bytes(), 4},
		{"EVAL redis.call('SET','k',ARGV[1]) 0 V", value, 6},
	} {
		request := encodeLines(c.lines+";DEL k;WAIT 1 0;ECHO end", c.value)
		liveBefore := allocs.Live()
		allocated := allocs.Bytes(func() {
			if _, err := nc.Write(request); err != nil {
				t.Fatal(err)
			}
			w.skipReplies()
			replica.waitInSync(master)
		})
		if got := float64(allocated) / size; got > float64(c.copies)+0.9 {
			t.Errorf("%s allocates %.1f times the value, want %d", c.lines, got, c.copies)
		}
		eventually(t, "nothing keeps the value of "+c.lines, func() bool {
			live := allocs.Live()
			return live-liveBefore < size/2
		})
		runtime.KeepAlive(request)
	}
	runtime.KeepAlive(value)
	runtime.KeepAlive(dump)
}

// A value that is shared with the backlog, the AOF or an unsent reply is copied before it is modified. The
// commands are not idempotent, so a modification of the shared bytes would be applied twice.
func TestSharedValuesAreImmutable(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		master, replica := startServer(t, withAOF), startServer(t, withAOF)
		replica.replicaOf(master)
		w, rng := newWire(t, master.newClient().c.NetConn()), rand.New(rand.NewPCG(1, 2))
		value := bytes.Repeat([]byte{'a'}, minLargeSize+100)
		for round := range 9 {
			set := []string{"SET k V", "MULTI;SET k V;EXEC", "MULTI;SET k V;APPEND k b;SETRANGE k 1 c;EXEC"}[round%3]
			first := encodeLines(set+";ECHO end", value)
			model := bytes.Clone(value)
			if round%3 == 2 {
				model = append(model, 'b')
				model[1] = 'c'
			}
			var lines, want string
			for range 4 {
				switch rng.IntN(3) {
				case 0:
					lines, want = lines+"GET k\r\n", want+fmt.Sprintf("$%d\r\n%s\r\n", len(model), model)
				case 1:
					model = append(model, 'z')
					lines, want = lines+"APPEND k z\r\n", want+fmt.Sprintf(":%d\r\n", len(model))
				case 2:
					model[0]++
					lines, want = lines+"BITFIELD k INCRBY u8 0 1\r\n", want+fmt.Sprintf("*1\r\n:%d\r\n", model[0])
				}
			}
			w.send(string(first) + lines)
			w.skipReplies()
			got := make([]byte, len(want))
			if _, err := io.ReadFull(w.br, got); err != nil || string(got) != want {
				t.Fatalf("wrong replies to %q after %s (%v)", lines, set, err)
			}
			master.want(fmt.Sprint("RENAME k k", round), "OK")
		}
		replica.waitInSync(master)
		for _, n := range []*testServer{replica, master} {
			digest := master.do("DEBUG DIGEST")
			n.want("DEBUG DIGEST", digest)
			n.want("DEBUG LOADAOF", "OK")
			n.want("DEBUG DIGEST", digest)
		}
	})
}
