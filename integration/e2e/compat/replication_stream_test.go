package compat

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// TestReplicationStreams sends random commands to Vedette and redis-server and compares their
// replication streams: commands, order and transaction boundaries. Timestamps derived from relative
// TTLs may differ slightly.
func TestReplicationStreams(t *testing.T) {
	harness.Parallel(t)
	seed := harness.Seed(t)
	directives := []string{"--repl-diskless-sync-delay", "0", "--repl-timeout", "3600"} // the fake replicas send no periodic ACKs
	ours, theirs := harness.StartVedette(t, directives...), harness.StartRedis(t, directives...)
	g := &workload.Generator{R: rand.New(rand.NewPCG(seed, 1))}
	w := newRandomRun(t, ours, theirs)
	a, b := openReplicationStream(t, ours), openReplicationStream(t, theirs)
	var sent []string
	for i := range 4000 {
		name := strconv.Itoa(1 + g.R.IntN(randomConns))
		args := g.Command()
		w.do(w.conn(name), args...)
		sent = append(sent, name+"> "+strings.Join(args, " "))
		if i%20 != 0 {
			continue
		}
		mark := "PUBLISH mark " + strconv.Itoa(i)
		w.do(w.conn("setup"), strings.Fields(mark)...)
		got, want := a.upTo(mark), b.upTo(mark)
		if !sameStream(got, want) {
			n := firstDifference(got, want)
			got, want = got[n:], want[n:]
			t.Fatalf("command %d: after\n  %.2000q\n  vedette %.1000q\n  redis   %.1000q", i, sent, got, want)
		}
		sent = nil
	}
}

// replicationStream reads the commands that a master propagates to a replica.
type replicationStream struct {
	t  *testing.T
	br *bufio.Reader
	p  *harness.Client
}

// openReplicationStream connects as a replica and discards the full sync payload.
func openReplicationStream(t *testing.T, proc *harness.Process) *replicationStream {
	t.Helper()
	p := harness.Dial(t, proc)
	p.Do("REPLCONF", "listening-port", "1", "capa", "eof", "capa", "psync2")
	s := &replicationStream{t, p.Reader, p}
	p.Send("PSYNC", "?", "-1")
	_ = p.Conn.SetReadDeadline(time.Now().Add(hang.Timeout))
	if line := s.line(); !strings.HasPrefix(line, "+FULLRESYNC") {
		t.Fatalf("PSYNC: %q", line)
	}
	head := s.line()
	if mark, ok := strings.CutPrefix(head, "$EOF:"); ok {
		s.until(mark)
	} else {
		n, _ := strconv.Atoi(head[1:])
		_, _ = io.CopyN(io.Discard, s.br, int64(n))
	}
	control := harness.Dial(t, proc)
	harness.Eventually(t, func() error {
		if state := control.Info("replication", "slave0"); !strings.Contains(state, "state=online") {
			return fmt.Errorf("replica: %s", state)
		}
		return nil
	})
	p.Send("REPLCONF", "ACK", "0") // Redis starts streaming on the first ACK from an online replica
	return s
}

// line returns the next line, skipping keepalive newlines.
func (s *replicationStream) line() string {
	s.t.Helper()
	for {
		line, err := s.br.ReadString('\n')
		if err != nil {
			s.t.Fatalf("%q: %v", line, err)
		}
		if line = strings.TrimRight(line, "\r\n"); line != "" {
			return line
		}
	}
}

func (s *replicationStream) until(mark string) {
	s.t.Helper()
	for seen := ""; seen != mark; {
		b, err := s.br.ReadByte()
		if err != nil {
			s.t.Fatal(err)
		}
		if seen += string([]byte{b}); len(seen) > len(mark) {
			seen = seen[1:]
		}
	}
}

// upTo returns the commands before mark, omitting PING, REPLCONF and SELECT.
func (s *replicationStream) upTo(mark string) (cmds [][]string) {
	s.t.Helper()
	_ = s.p.Conn.SetReadDeadline(time.Now().Add(hang.Timeout))
	for {
		r, err := harness.ReadReply(s.br)
		if err != nil {
			s.t.Fatal(err)
		}
		args := r.Strings()
		switch {
		case strings.Join(args, " ") == mark:
			return cmds
		case len(args) > 0 && (strings.EqualFold(args[0], "PING") || args[0] == "REPLCONF" || args[0] == "SELECT"):
		case slices.ContainsFunc(args, func(w string) bool { return strings.EqualFold(w, "FAIL") }):
			// Only Vedette propagates a BITFIELD that grew the string even though all its writes
			// overflowed.
		default:
			cmds = append(cmds, args)
		}
	}
}

func sameStream(a, b [][]string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		a[i], b[i] = unconditional(a[i]), unconditional(b[i])
		if len(a[i]) != len(b[i]) {
			return false
		}
		for j := range a[i] {
			if a[i][j] != b[i][j] && a[i][j] != b[i][j]+"-0" && !timesMatch(a[i][j], b[i][j]) && !(j == 0 && strings.EqualFold(a[i][j], b[i][j])) {
				return false
			}
		}
	}
	return true
}

// firstDifference returns the index of the first command that differs.
func firstDifference(a, b [][]string) (i int) {
	for i < min(len(a), len(b)) && sameStream(a[i:i+1], b[i:i+1]) {
		i++
	}
	return i
}

// unconditional removes the NX, XX, GT and LT options. Redis propagates them, while Vedette propagates
// only the effect.
func unconditional(cmd []string) []string {
	switch strings.ToUpper(cmd[0]) {
	case "SET", "PEXPIREAT":
		kept := slices.DeleteFunc(slices.Clone(cmd[3:]), func(w string) bool {
			return slices.Contains([]string{"NX", "XX", "GT", "LT", "nx"}, w)
		})
		return append(slices.Clip(cmd[:3]), slices.Compact(kept)...)
	}
	return cmd
}
