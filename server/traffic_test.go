package server_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

func startTrafficServer(t *testing.T, net *memnet.Network, host string) *servertest.Server {
	return servertest.StartOn(t, net.Host(host), func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
}

func TestRequestsAreCountedAndAttributed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startTrafficServer(t, memnet.New(1), "10.0.0.1")
		n.Do("CLIENT SETNAME batch")
		for range 400 {
			n.Do("DEBUG SLEEP 0.025")
		}
		n.Do("SET k v")
		n.Do("INCR k")
		n.Do("GET k")
		n.Do("GET")
		time.Sleep(2500 * time.Millisecond) // the totals are updated every two seconds
		for field, want := range map[string]string{"requeststat_write": "count=2,errors=1,", "requeststat_read": "count=", "slow_requests": "cause=cmd_debug,"} {
			if got := n.Info(field); !strings.HasPrefix(got, want) {
				t.Errorf("%s:%s, want %s", field, got, want)
			}
		}
		top := info.ParseServer(n.Do("INFO busiest"), time.Time{}).Busiest
		if c := top.Commands[0]; c.Name != "debug" || !strings.HasPrefix(c.Client, "batch at ") || c.Share < 0.6 || top.SlowLog[0].Command != "debug" {
			t.Errorf("%+v", top)
		}
		if all := n.Do("INFO everything"); strings.Contains(all, "batch") {
			t.Errorf("INFO everything names a client:\n%s", all)
		}
		if n.Do("PUBLISH __sentinel__:hello x"); !strings.Contains(n.Do("INFO"), "busy_command_0:name=debug") {
			t.Error("a sentinel without a client name does not get the busiest commands")
		}
		n.Do("ACL SETUSER app on nopass ~* +@all -@admin")
		n.Do("AUTH app x")
		n.Do("CLIENT SETNAME sentinel-0-cmd")
		if text := n.Do("INFO busiest") + n.Do("INFO"); !strings.HasPrefix(text, "NOPERM") || strings.Contains(text, "batch") {
			t.Errorf("an application sees other clients:\n%s", text)
		}
	})
}

func TestChangesHaveNoSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startTrafficServer(t, memnet.New(1), "10.0.0.1")
		for _, line := range []string{"CONFIG SET maxclients 500 masterauth hunter2", "CONFIG SET maxclients 500", "CONFIG SET maxclients x",
			"ACL SETUSER app on >hunter2 +@all", "ACL SETUSER app -@write >hunter3 ~hunter:*", "ACL SETUSER app on", "ACL SETUSER app off", "ACL DELUSER app",
			"FLUSHALL", "SET hunter v", "FLUSHALL"} {
			n.Do(line)
		}
		var got []string
		for _, c := range info.ParseServer(n.Do("INFO changes"), time.Time{}).Changes {
			got = append(got, c.Text)
		}
		want := `masterauth changed; maxclients changed from "10000" to "500"; user app created; user app changed: passwords, patterns or flags, -@write; ` +
			`user app changed: off; user app deleted; FLUSHALL removed 1 key`
		if strings.Join(got, "; ") != want {
			t.Errorf("got %q", got)
		}
	})
}

func TestProbeIsReplicatedButIsNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := memnet.New(1)
		m, r := startTrafficServer(t, net, "10.0.0.1"), startTrafficServer(t, net, "10.0.0.2")
		r.ReplicaOf(m)
		m.Do("SET k v")
		time.Sleep(time.Second)
		r.WaitInSync(m)
		state := func() (s string) {
			for _, field := range []string{"rdb_changes_since_last_save", "db0"} {
				s += m.Info(field) + " " + r.Info(field) + " "
			}
			for _, n := range []*servertest.Server{m, r} {
				s += time.Duration(info.ParseServer(n.Do("INFO"), time.Time{}).Dataset.Written).String()
			}
			return s
		}
		before, offset := state(), m.Info("master_repl_offset")
		m.Want("PING __vedette__:probe", "ok")
		if r.WaitInSync(m); state() != before || r.Info("master_repl_offset") == offset {
			t.Errorf("from %s to %s, at the offset %s", before, state(), offset)
		}
		from, _ := strconv.Atoi(offset)
		if grown := len("*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$5\r\nPROBE\r\n"); r.Info("master_repl_offset") != strconv.Itoa(from+grown) {
			t.Error("a replica cannot tell the probe from a read")
		}
		r.Want("PING __vedette__:probe", "refused: the server is a replica")

		time.Sleep(time.Second)
		m.Do("CLIENT PAUSE 1000 WRITE") // a planned failover needs a constant offset
		offset = m.Info("master_repl_offset")
		if m.Want("PING __vedette__:probe", "refused: writes are paused"); m.Info("master_repl_offset") != offset {
			t.Error("a probe moved the offset during a pause")
		}
		time.Sleep(15 * time.Second)
		m.Do("ACL SETUSER admin on nopass ~* +@all")
		m.Do("ACL SETUSER default -@write")
		m.Want("PING __vedette__:probe", "read-only")
		m.Do("ACL SETUSER app on nopass ~* +hset")
		m.Want("PING __vedette__:probe", "ok")
		m.Do("ACL SETUSER default -proxy.tunnel")
		m.Want("PING __vedette__:probe", "__vedette__:probe")
	})
}

func TestScriptWhoseCallFailsIsAFailedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startTrafficServer(t, memnet.New(1), "10.0.0.1")
		n.Do("CONFIG SET maxmemory 1")
		wantText(t, n.Do("EVAL redis.call('set','k','v') 0"), "OOM")
		n.Do("EVAL redis.pcall('set','k','v') 0")
		time.Sleep(2500 * time.Millisecond) // the totals are updated every two seconds
		wantText(t, n.Info("requeststat_read"), "count=2,errors=1,")
	})
}
