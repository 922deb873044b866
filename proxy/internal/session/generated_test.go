package session

import (
	"bytes"
	"crypto/sha1"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

var programs = flag.Uint64("programs", 25, "number of random programs per server")

const programScript = "return {redis.call('GET','n'),redis.call('INCR','n')}"

func pick(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

func randomCommands(r *rand.Rand) (s string) {
	for range 1 + r.IntN(5) {
		s += pick(r, "INCR n", "INCR n", "GET n", "APPEND s x", "GET s", "RPUSH l message b", "LPOP l", "LRANGE l 0 -1", "HINCRBY h f 1",
			"HGETALL h", "ZINCRBY z 0.5 m", "LPOP n", "SETNX n 1", "DEL s", "SELECT 0", "SELECT 1", "SELECT 99", "CLIENT SETNAME a",
			"CLIENT GETNAME", "ACL WHOAMI", "PUBLISH nobody m", "RPUSH q e; BLMOVE q l LEFT RIGHT 0", "GET", "NOSUCH",
			`EVAL "`+programScript+`" 0`, fmt.Sprintf("EVALSHA %x 0", sha1.Sum([]byte(programScript)))) + ";"
	}
	return s
}

// randomProgram returns random requests whose replies do not depend on connection failures. A reconnect
// aborts a watched transaction, so every WATCH is either canceled or has its key modified anyway.
func randomProgram(r *rand.Rand) []byte {
	b := encode(`SCRIPT LOAD "` + programScript + `"`)
	for range 25 {
		some := randomCommands(r)
		b = append(b, encode(pick(r, some, some, some, some, "MULTI;"+some+pick(r, "EXEC", "EXEC", "DISCARD"),
			"WATCH w;"+pick(r, "INCR w", "UNWATCH")+"; MULTI;"+some+"EXEC",
			pick(r, "AUTH ann pw", "AUTH ann bad", "HELLO 3", "HELLO 2", "HELLO 3 AUTH ann pw SETNAME b", "RESET"),
			"SUBSCRIBE a b; PSUBSCRIBE p*; PING; INCR n; UNSUBSCRIBE b a; PUNSUBSCRIBE"))...)
		b = append(b, pick(r, "", "", "", "\r\n", "*-7\r\n", "INCR inline\n")...)
		if r.IntN(60) == 0 {
			b = append(b, encode("GETSET big "+strings.Repeat("v", r.IntN(window*3/4))+"; GET big; INCR n; HELLO")...)
		}
	}
	return append(b, encode("QUIT")...)
}

// runWithCuts runs a program and breaks the upstream connection at random bytes. The remaining bytes of
// a broken connection may arrive later.
func (d *driver) runWithCuts(r *rand.Rand, program []byte) {
	late := func() {}
	for cuts := 0; d.Phase() != Closed; {
		d.connect()
		for len(program) > 0 && (len(d.pending()) == 0 || r.IntN(2) == 0) {
			n := min(len(program), 1+r.IntN(200+len(program)/4))
			d.FromClient(program[:n])
			program = program[n:]
		}
		if d.skipDelay() {
			continue
		}
		if r.IntN(4) == 0 {
			late()
			late = func() {}
		}
		conn, out, cut := d.conn, bytes.Clone(d.ToServer.Bytes()), cuts < 20 && r.IntN(5) == 0
		if cut && r.IntN(2) == 0 {
			n := r.IntN(len(out) + 1)
			_, _ = conn.Write(out[:n])
			out = out[n:]
		} else {
			d.flush()
			n, err := conn.Read(d.buf)
			must(d.t, err)
			if out = nil; cut {
				n = r.IntN(n + 1)
			}
			d.FromServer(d.buf[:n])
		}
		if cut {
			cuts++
			late()
			late = func() { _, _ = conn.Write(out); conn.Close() }
			if r.IntN(2) == 0 || !d.handOver() {
				d.Leave(false)
			}
		}
	}
	late()
	d.conn.Close()
}

// Broken connections and restarts of the proxy change neither replies nor data. With Redis the session may close instead, after a
// prefix of the replies.
func TestRandomPrograms(t *testing.T) {
	clientID := regexp.MustCompile(`id\r\n:\d+`)
	check := func(t *testing.T, n *node, mayClose bool) {
		n.want("ACL SETUSER ann on >pw ~* &* +@all", "OK")
		recovered := uint64(0)
		for seed := range *programs {
			r := rand.New(rand.NewPCG(seed, 0))
			program := randomProgram(r)
			n.await("INFO clients", `connected_clients:1\r`)
			n.want("FLUSHALL", "OK")
			direct := n.dial()
			_, err := direct.Write(program)
			must(t, err)
			want, err := io.ReadAll(direct)
			must(t, err)
			direct.Close()
			digest := n.do("DEBUG DIGEST")
			n.want("FLUSHALL", "OK")

			d := drive(t, n, Config{})
			d.runWithCuts(r, program)
			recovered += d.shared.Recovered
			got, want := clientID.ReplaceAll(d.ToClient.Bytes(), nil), clientID.ReplaceAll(want, nil)
			if mayClose && d.Reason() == UnknownOutcome && bytes.HasPrefix(want, got) {
				continue
			}
			if !bytes.Equal(got, want) {
				for len(got) > 50 && bytes.HasPrefix(want, got[:50]) {
					got, want = got[1:], want[1:]
				}
				t.Fatalf("seed %d, reason %s:\n got %.200q\nwant %.200q", seed, d.Reason(), got, want)
			}
			n.want("DEBUG DIGEST", digest)
		}
		if !mayClose && recovered == 0 {
			t.Error("no reply came from a receipt")
		}
	}
	t.Run("vedette", func(t *testing.T) { check(t, startVedette(t), false) })
	t.Run("io-threads", func(t *testing.T) { check(t, startVedette(t, "io-threads 3"), false) })
	t.Run("redis", func(t *testing.T) { check(t, startRedis(t), true) })
}
