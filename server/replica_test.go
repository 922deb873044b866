package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/server/config"
)

// A replica does a full sync, applies the stream, and resyncs partially after a disconnect.
func TestReplication(t *testing.T) {
	forEachServerPair(t, func(t *testing.T, master, replica *testServer) {
		master.do("SET key value")
		master.do("SELECT 5")
		master.do("SET five 5 EX 1000")
		replica.replicaOf(master)
		master.do("INCR streamed")
		master.do("MULTI")
		master.do("INCR streamed")
		master.do("SET other 1")
		master.do("EXEC")
		master.want("WAIT 1 0", "1")
		replica.want("GET key", "value")
		replica.do("SELECT 5")
		replica.want("GET streamed", "2")
		replica.want("GET five", "5")
		replica.want("SET key x", "READONLY You can't write against a read only replica.")

		if killed := replica.do("CLIENT KILL TYPE master"); killed != "1" {
			t.Fatalf("killed %s links", killed)
		}
		master.do("SET missed 1")
		replica.waitInSync(master)
		replica.want("GET missed", "1")
		if got := master.info("sync_full") + " " + master.info("sync_partial_ok"); got != "1 1" {
			t.Errorf("full and partial synchronizations %s, want 1 1", got)
		}
	})
}

// After a promotion, the old master and a sub-replica both resync partially.
func TestPromotion(t *testing.T) {
	forEachServerPair(t, func(t *testing.T, master, replica *testServer) {
		sub := startServer(t, nil)
		master.do("SET key value")
		replica.replicaOf(master)
		sub.replicaOf(replica)
		replica.want("REPLICAOF NO ONE", "OK")
		replica.do("SET key promoted")
		master.replicaOf(replica)
		sub.waitInSync(replica)
		for _, n := range []*testServer{master, sub} {
			n.want("GET key", "promoted")
		}
		if got := replica.info("sync_partial_ok"); got != "2" {
			t.Errorf("%s partial synchronizations, want 2", got)
		}
	})
}

// FAILOVER loses no acknowledged write, in either direction.
func TestFailoverCommand(t *testing.T) {
	forEachServerPair(t, func(t *testing.T, master, replica *testServer) {
		replica.replicaOf(master)
		master.want("SET n 0", "OK")
		acked := 0
		for range 2 {
			writer := master.newClient()
			last := make(chan int, 1)
			first := acked + 1 // on a busy machine a round may end before its first write
			go func() {
				for n := first; t.Context().Err() == nil; n++ {
					ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
					v, err := writer.c.Do(ctx, "SET", "n", n)
					cancel()
					if err != nil || v.Err() != nil {
						last <- n - 1
						return
					}
				}
			}()
			time.Sleep(20 * time.Millisecond)
			master.want(fmt.Sprint("FAILOVER TIMEOUT ", hang.Timeout.Milliseconds()), "OK")
			acked = <-last
			master.waitInSync(replica)
			master.want("GET n", fmt.Sprint(acked))
			replica.want("GET n", fmt.Sprint(acked))
			if master.info("role")+replica.info("role") != "slavemaster" {
				t.Fatalf("roles %s and %s", master.info("role"), replica.info("role"))
			}
			if got := replica.info("sync_full"); got != "0" && got != "1" {
				t.Errorf("%s full synchronizations", got)
			}
			master, replica = replica, master
			if replica.info("master_failover_state") != "no-failover" {
				t.Errorf("state %s", replica.info("master_failover_state"))
			}
		}
	})
}

// FAILOVER disconnects blocked clients without an error reply, because some applications exit on one.
func TestFailoverDisconnectsBlockedClients(t *testing.T) {
	master, replica := startServer(t, nil), startServer(t, nil)
	replica.replicaOf(master)
	conn, err := net.Dial("tcp", master.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "BLPOP k 0\r\n")
	eventually(t, "the client blocks", func() bool { return master.info("blocked_clients") == "1" })
	master.want("FAILOVER", "OK")
	_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
	if said, err := io.ReadAll(conn); len(said) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %q, %v; want a closed connection", said, err)
	}
}

// A failed full sync keeps the old dataset and leaves no temporary files.
func TestBrokenFullSyncKeepsData(t *testing.T) {
	id := strings.Repeat("a", 40)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	tried := make(chan int, 100)
	go func() {
		for n := 0; ; n++ {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			serveUntilPSync(conn)
			fmt.Fprintf(conn, "+FULLRESYNC %s 7\r\n", id)
			switch n {
			case 0: // truncated
				fmt.Fprint(conn, "$1000\r\nREDIS0010")
				conn.Close()
			case 1: // corrupt
				fmt.Fprint(conn, "$20\r\nREDIS0010\xff12345678xx")
			default: // complete, but has an unsupported module value
				fmt.Fprint(conn, "$26\r\nREDIS0010\xfe\x00\x07\x01l\x01\x01e\xff\x00\x00\x00\x00\x00\x00\x00\x00\x00")
			}
			_, _ = io.Copy(io.Discard, conn) // until the replica disconnects
			conn.Close()
			tried <- n
		}
	}()
	master, replica := startServer(t, nil), startServer(t, nil)
	master.do("SET key value")
	replica.replicaOf(master)
	id1 := replica.info("master_replid")
	host, port, _ := net.SplitHostPort(ln.Addr().String())
	replica.do("REPLICAOF " + host + " " + port)
	for n := 0; n < 3; n = <-tried {
		replica.want("GET key", "value")
	}
	if got := replica.info("master_replid"); got != id1 {
		t.Errorf("id %s, want %s", got, id1)
	}
	replica.replicaOf(master)
	if got := replica.info("sync_full"); got != "0" {
		t.Error(got)
	}
	if left, _ := filepath.Glob(filepath.Join(replica.dir, "temp-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// A partially received transaction is not applied, and the replica requests it again from its start.
func TestTruncatedTransaction(t *testing.T) {
	id := strings.Repeat("b", 40)
	before := string(resp.AppendCommandString(nil, "INCR", "n"))
	half := string(resp.AppendCommandString(nil, "MULTI")) + before
	rest := string(resp.AppendCommandString(nil, "EXEC"))
	asked := make(chan string, 10)
	rdbEmpty := "REDIS0010\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() {
		for n := 0; ; n++ {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			request := serveUntilPSync(conn)
			if request == "heartbeats" {
				conn.Close()
				continue
			}
			if asked <- request; n == 0 {
				fmt.Fprintf(conn, "+FULLRESYNC %s 100\r\n$%d\r\n%s", id, len(rdbEmpty), rdbEmpty)
				fmt.Fprint(conn, before+half)
				_ = conn.(*net.TCPConn).CloseWrite()
				_, _ = io.Copy(io.Discard, conn) // the replica closes once it has read everything
				conn.Close()
				continue
			}
			fmt.Fprint(conn, "+CONTINUE\r\n"+half+rest)
			defer conn.Close()
		}
	}()
	replica := startServer(t, nil)
	host, port, _ := net.SplitHostPort(ln.Addr().String())
	replica.do("REPLICAOF " + host + " " + port)
	<-asked
	if got, want := <-asked, fmt.Sprintf("%s %d", id, 100+len(before)+1); got != want {
		t.Errorf("PSYNC %s, want %s", got, want)
	}
	eventually(t, "the transaction is applied", func() bool { return replica.do("GET n") == "2" })
	if got, want := replica.info("slave_repl_offset"), fmt.Sprint(100+len(before+half+rest)); got != want {
		t.Errorf("offset %s, want %s", got, want)
	}
}

// Replicated commands that fail are counted, and the rest of their transaction is still applied.
func TestUnknownCommandsOfTheMaster(t *testing.T) {
	rdbEmpty := "REDIS0010\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		serveUntilPSync(conn)
		fmt.Fprintf(conn, "+FULLRESYNC %s 0\r\n$%d\r\n%s", strings.Repeat("c", 40), len(rdbEmpty), rdbEmpty)
		for _, line := range []string{"GRAPH.QUERY g 1", "MULTI", "GRAPH.QUERY g 2", "SET a 1", "EXEC", "LPUSH a x", "SET b 1"} {
			_, _ = conn.Write(resp.AppendCommandString(nil, strings.Fields(line)...))
		}
		_, _ = io.Copy(io.Discard, conn)
	}()
	replica := startServer(t, nil)
	host, port, _ := net.SplitHostPort(ln.Addr().String())
	replica.do("REPLICAOF " + host + " " + port)
	eventually(t, "the last command is applied", func() bool { return replica.do("GET b") == "1" })
	if got := replica.do("GET a"); got != "1" {
		t.Errorf("GET a = %s, want the transaction's value 1", got)
	}
	for _, field := range []string{"slave_skipped_commands", "unexpected_error_replies"} {
		if got := replica.info(field); got != "3" {
			t.Errorf("%s:%s, want 3", field, got)
		}
	}
}

// serveUntilPSync acts as a master during the handshake and returns the PSYNC arguments.
func serveUntilPSync(conn net.Conn) string {
	var p resp.Parser
	lim := resp.DefaultLimits()
	var buf []byte
	for {
		args, n, err := p.Next(buf, &lim)
		switch {
		case err != nil:
			return err.Error()
		case n == 0:
			chunk := make([]byte, 1000)
			k, err := conn.Read(chunk)
			if err != nil {
				return errors.Join(err).Error()
			}
			buf = append(buf, chunk[:k]...)
			continue
		case resp.Is(args[0], "PSYNC"):
			return string(args[1]) + " " + string(args[2])
		case resp.Is(args[0], "PING") && len(args) == 2:
			return "heartbeats"
		case resp.Is(args[0], "PING"):
			fmt.Fprint(conn, "+PONG\r\n")
		case len(args) > 1 && resp.Is(args[1], "cluster-node"):
			fmt.Fprint(conn, "-ERR Unrecognized REPLCONF option\r\n")
		default:
			fmt.Fprint(conn, "+OK\r\n")
		}
		buf = buf[n:]
	}
}

// A replica never deletes an expired key itself; its clients do not see it.
func TestReplicaExpiry(t *testing.T) {
	master, replica := startServer(t, nil), startServer(t, nil)
	replica.replicaOf(master)
	master.do("SET gone soon PX 50")
	master.do("WAIT 1 0")
	eventually(t, "the key is gone for clients", func() bool { return replica.do("GET gone") == "(nil)" })
	eventually(t, "the master propagates the deletion", func() bool { return replica.do("DBSIZE") == "0" })
	replica.waitInSync(master)
}

// Diskless and disk-based full syncs both work under concurrent writes.
func TestFullSyncUnderWrites(t *testing.T) {
	for _, diskless := range []bool{true, false} {
		master := startServer(t, func(c *config.Config) { c.ReplDisklessSync = diskless })
		for i := range 3000 {
			if err := master.c.Send("SET", fmt.Sprintf("key:%d", i), strings.Repeat("v", 100+i%1000)); err != nil {
				t.Fatal(err)
			}
		}
		if err := master.c.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		for range 3000 {
			if _, err := master.c.Receive(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		for _, replica := range []*testServer{startServer(t, nil), startServer(t, func(c *config.Config) { c.ReplDisklessLoad = config.DisklessLoadSwapDB }), startRedis(t)} {
			stop, done := make(chan struct{}), make(chan struct{})
			writer := master.newClient()
			go func() {
				defer close(done)
				for i := 0; ; i++ {
					select {
					case <-stop:
						return
					default:
						_, _ = writer.c.Do(context.Background(), "APPEND", fmt.Sprintf("key:%d", i%3000), "x")
						_, _ = writer.c.Do(context.Background(), "DEL", fmt.Sprintf("key:%d", (i*7)%3000))
					}
				}
			}()
			host, port, _ := net.SplitHostPort(master.addr)
			replica.do("REPLICAOF " + host + " " + port)
			eventually(t, "the link is up", func() bool { return replica.info("master_link_status") == "up" })
			close(stop)
			<-done
			replica.waitInSync(master)
			sameStrings(t, master, replica)
		}
	}
}

// sameStrings compares every key of two nodes.
func sameStrings(t *testing.T, a, b *testServer) {
	t.Helper()
	a.want("DBSIZE", b.do("DBSIZE"))
	args := []any{"MGET"}
	for i := range 3000 {
		args = append(args, fmt.Sprintf("key:%d", i))
	}
	x, errX := a.c.Do(t.Context(), args...)
	y, errY := b.c.Do(t.Context(), args...)
	if err := errors.Join(errX, errY); err != nil {
		t.Fatal(err)
	}
	for i := range x.Array {
		if u, v := x.Array[i], y.Array[i]; u.IsNull() != v.IsNull() || u.Text() != v.Text() {
			t.Fatalf("key:%d: %d bytes and %d", i, len(u.Text()), len(v.Text()))
		}
	}
}

// The documented ACL permissions are sufficient for a replica.
func TestReplicaUser(t *testing.T) {
	forEachServerPair(t, func(t *testing.T, master, replica *testServer) {
		master.want("ACL SETUSER replica on >pw +psync +replconf +ping", "OK")
		master.want("ACL SETUSER default off", "OK")
		replica.want("CONFIG SET masteruser replica masterauth pw", "OK")
		master.want("SET a 1", "OK")
		replica.replicaOf(master)
		replica.waitInSync(master)
		replica.want("GET a", "1")
	})
}

// A password can be rotated on the replica first and then on the master. The link can reconnect at each
// step.
func TestMasterAuthChanges(t *testing.T) {
	for name, start := range map[string]func(*testing.T) *testServer{"vedette": func(t *testing.T) *testServer { return startServer(t, nil) }, "redis": startRedis} {
		t.Run(name, func(t *testing.T) {
			master, replica := start(t), startServer(t, nil)
			master.want("CONFIG SET requirepass one", "OK")
			replica.want("CONFIG SET masterauth one", "OK")
			replica.replicaOf(master)
			for i, change := range []func(){
				func() { replica.want("CONFIG SET masterauth two", "OK") },
				func() { master.want("CONFIG SET requirepass two", "OK") },
			} {
				change()
				replica.want("CLIENT KILL TYPE master", "1")
				master.want(fmt.Sprintf("SET key %d", i), "OK")
				replica.waitInSync(master)
				replica.want("GET key", fmt.Sprint(i))
			}
		})
	}
}
