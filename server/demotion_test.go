package server

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/server/config"
)

// dialWire opens a raw connection, sends commands, and expects +OK for each.
func dialWire(t *testing.T, n *testServer, commands ...string) *wireClient {
	t.Helper()
	conn, err := net.Dial("tcp", n.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(hang.Timeout))
	w := newWire(t, conn)
	for _, command := range commands {
		w.send(command + "\r\n")
		w.expect("+OK\r\n")
	}
	return w
}

// wantClosed expects the server to close the connection after exactly these bytes.
func wantClosed(t *testing.T, w *wireClient, last string) {
	t.Helper()
	if got, err := io.ReadAll(w.br); string(got) != last || err != nil {
		t.Errorf("got %q, %v; want %q and a closed connection", got, err, last)
	}
}

func replicatedPair(t *testing.T) (master, replica *testServer) {
	master, replica = startServer(t, func(c *config.Config) { c.ReplDisklessSyncDelay = 0 }), startServer(t, nil)
	replica.replicaOf(master)
	master.do("SET k v")
	replica.waitInSync(master)
	return master, replica
}

func TestReplicaRedirectsCapableClients(t *testing.T) {
	master, replica := replicatedPair(t)
	redirect := "-REDIRECT " + master.addr + "\r\n"
	w := dialWire(t, replica, "CLIENT CAPA redirect later")
	for _, step := range [][2]string{
		{"SET k w", redirect}, {"GET k", redirect}, {"DBSIZE", redirect},
		{"PING", "+PONG\r\n"}, {"PUBLISH c m", ":0\r\n"}, {`EVAL "return 1" 0`, ":1\r\n"},
		{"MULTI", "+OK\r\n"}, {"SET k w", redirect}, {"EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n"},
		{"READONLY", "+OK\r\n"}, {"GET k", "$1\r\nv\r\n"}, {"SET k w", redirect},
		{"READWRITE", "+OK\r\n"}, {"GET k", redirect},
	} {
		w.send(step[0] + "\r\n")
		w.expect(step[1])
	}
	if got := replica.do("CLIENT LIST"); strings.Count(got, "capa=r") != 1 {
		t.Errorf("CLIENT LIST: %s", got)
	}
	replica.want("GET k", "v")
}

// Whichever way a planned failover pauses writers, none of them gets -READONLY.
func TestPausedWritersLeaveTheFormerMaster(t *testing.T) {
	for _, how := range []string{"FAILOVER", "FAILOVER by a sentinel", "REPLICAOF"} {
		t.Run(how, func(t *testing.T) {
			master, replica := replicatedPair(t)
			redirect := "-REDIRECT " + replica.addr + "\r\n"
			plain, script, idle := dialWire(t, master), dialWire(t, master), dialWire(t, master, "SET idle 1")
			capable, popping := dialWire(t, master, "CLIENT CAPA redirect"), dialWire(t, master, "CLIENT CAPA redirect")
			queued := dialWire(t, master, "CLIENT CAPA redirect", "MULTI")
			queued.send("SET k w\r\n")
			queued.expect("+QUEUED\r\n")
			popping.send("BLPOP list 0\r\n")
			eventually(t, "BLPOP blocks", func() bool { return master.info("blocked_clients") == "1" })
			replica.waitInSync(master)
			if how == "FAILOVER by a sentinel" {
				master.do("PUBLISH __sentinel__:hello x")
			}
			master.do("CLIENT PAUSE 60000 WRITE")
			plain.send("PING\r\nSET k w\r\n")
			script.send("EVAL \"return redis.call('SET', 'k', 'w')\" 0\r\n")
			capable.send("SET k w\r\n")
			queued.send("EXEC\r\n")
			eventually(t, "writers are paused", func() bool { return master.info("blocked_clients") == "5" })
			if how == "REPLICAOF" {
				replica.do("REPLICAOF NO ONE")
				master.do("REPLICAOF " + strings.Replace(replica.addr, ":", " ", 1))
			} else {
				master.want("FAILOVER", "OK")
			}
			eventually(t, "the failover ends", func() bool { return master.info("master_link_status") == "up" })
			if how == "FAILOVER by a sentinel" {
				master.do("CLIENT UNPAUSE") // the pause continues until the sentinel kills clients
			}
			late := dialWire(t, master, "CLIENT SETNAME late")
			late.send("SET k w\r\n")
			eventually(t, "a new writer is paused", func() bool { return strings.Contains(master.do("CLIENT LIST NAME late"), "flags=b") })
			master.do("CLIENT KILL ID 999999")
			master.do("CLIENT UNPAUSE")
			wantClosed(t, plain, "+PONG\r\n")
			wantClosed(t, script, "")
			wantClosed(t, late, "")
			for _, w := range []*wireClient{capable, popping, queued} {
				w.expect(redirect)
				w.send("PING\r\n")
				w.expect("+PONG\r\n")
			}
			if how != "REPLICAOF" {
				idle.send("SET k w\r\n")
				wantClosed(t, idle, "")
			}
			fresh := dialWire(t, master)
			fresh.send("SET k w\r\n")
			fresh.expect("-READONLY")
			replica.want("GET k", "v")
		})
	}
}

func TestShutdownFailoverPromotesAReplica(t *testing.T) {
	master, replica := replicatedPair(t)
	w := dialWire(t, master, "SET last 1")
	w.send("SHUTDOWN NOSAVE FAILOVER\r\n")
	wantClosed(t, w, "")
	if role := replica.info("role"); role != "master" {
		t.Errorf("the replica has role:%s", role)
	}
	replica.want("GET last", "1")
}

// SHUTDOWN FAILOVER promotes no replica by itself on a master that sentinels monitor, even if it cannot
// ask them for a failover. They would not know which replica was promoted.
func TestShutdownFailoverDoesNotBypassSentinels(t *testing.T) {
	master, replica := replicatedPair(t)
	master.do("PUBLISH __sentinel__:hello x")
	w := dialWire(t, master)
	w.send("SHUTDOWN NOSAVE FAILOVER\r\n")
	wantClosed(t, w, "")
	if role := replica.info("role"); role != "slave" {
		t.Errorf("the replica has role:%s", role)
	}
}

func TestAvailabilityZone(t *testing.T) {
	n := startServer(t, nil)
	if got := dialRaw(t, n).do("HELLO"); strings.Contains(got, "availability_zone") {
		t.Errorf("HELLO without a zone: %s", got)
	}
	n.want("CONFIG SET availability-zone eu-1a", "OK")
	if got := dialRaw(t, n).do("HELLO"); !strings.Contains(got, "eu-1a") || n.info("availability_zone") != "eu-1a" {
		t.Errorf("HELLO: %s; INFO: %s", got, n.info("availability_zone"))
	}
}
