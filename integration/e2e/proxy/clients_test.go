package proxy

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Every installed library and job framework, with only an address and a password, notices no planned failover,
// crash or proxy restart in the deployment that vedette init writes. None gets an error, writes twice, loses or
// repeats a job, reconnects, or is denied a command. Subscribers behind a second proxy lose no message, and only
// a crash may repeat one.
//
// It runs alone, because the libraries' default timeouts assume a host that is not overloaded.
func TestLongProxyClients(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Alone(t)
	f := hosts.Installed(t, "app2")
	login, err := f.ApplicationLogin()
	f.Check(err)
	// The clients of app1 keep their connections, so a close there is a hidden reconnect.
	steady, perRequest := addMonitoredProxy(f, "app1"), addMonitoredProxy(f, "app2")
	l := startProxyLoadWith(t, steady, goredis.Options{Addr: steady.Addr(), Password: login.Password})
	l.addGoLibraries()
	l.addScripts(perRequest.Addr())
	l.awaitProgress()
	steady.AwaitTunneled()
	closed := steady.ClosedConnections() // some frameworks close a connection while they start
	f.AwaitHealthy()

	step := func(name string, crashes bool, inject func(master string)) {
		t.Helper()
		master := f.Master()
		f.CheckNoDenials(master)
		l.slowest.Store(0)
		inject(master)
		if l.awaitProgress(); crashes {
			l.excuseSubscribers()
		}
		t.Logf("%s: the longest iteration of go-redis took %v", name, time.Duration(l.slowest.Load()).Round(time.Millisecond))
		l.checkMessages()
		if now, others := steady.ClosedConnections(), perRequest.Disconnects(); !slices.Equal(now, closed) || others != "" {
			t.Fatalf("%s: the closed connections were %v and are %v; disconnects of the other proxy: %q", name, closed, now, others)
		}
		f.Run("ssh " + master + " systemctl start vedette-server vedette-sentinel")
		if f.AwaitHealthy(); f.Master() == master {
			t.Fatalf("%s: %s is still the master", name, master)
		}
	}
	killServer := func(master string) { f.Kill(master, "vedette-server") }
	killHost := func(master string) { f.Kill(master) }
	for range *harness.ClientRounds {
		restartProxy(f, l, "app1")
		restartProxy(f, l, "app2")
		closed = nil // the counters have restarted too
		step("planned failover", false, func(string) { f.Run("vedette failover --yes") })
		step("kill of the master", true, killServer)
		// The worst case for a crash: the sentinels have to elect a Raft leader before they can fail over.
		if leader := raftLeaderHost(f); leader != f.Master() {
			step("planned failover to the Raft leader's host", false, func(string) { f.Run("vedette failover --yes --to " + leader + ":6379") })
		}
		step("kill of the master and its sentinel", true, killHost)
		step("kill of the master", true, killServer)
	}
	f.CheckNoDenials(f.Master())
}

// restartProxy restarts a host's proxy, and checks that its long-lived connections stay open.
func restartProxy(f *hosts.Fleet, l *proxyLoad, host string) {
	f.T.Helper()
	// The proxy's counters cannot show a close at its exit, so ask the kernel for the sockets of 127.0.0.1:6379.
	sockets := func() (inodes []string) {
		table := f.Run(hosts.On(host, "ss -Hnte state established src 127.0.0.1:6379 2>&1 | grep -o ino:[1-9][0-9]* | xargs"))
		// The list is no snapshot. It can repeat a socket while others are being opened.
		return slices.Compact(slices.Sorted(strings.FieldsSeq(table)))
	}
	survivors := func(earlier []string) []string {
		l.awaitProgress()
		return slices.DeleteFunc(sockets(), func(inode string) bool { return !slices.Contains(earlier, inode) })
	}
	before := survivors(sockets())
	f.Run("ssh " + host + " systemctl restart vedette-proxy-mymaster")
	after := survivors(before)
	if f.T.Logf("restart of the proxy on %s: %d of %d connections stayed open", host, len(after), len(before)); len(after) < max(len(before), 1) {
		f.T.FailNow()
	}
	l.checkMessages()
}

// addMonitoredProxy installs the application bundle on a host, and adds --http-port to its unit.
func addMonitoredProxy(f *hosts.Fleet, host string) harness.Proxy {
	f.T.Helper()
	f.Run("ssh "+host+" vedette install - < vedette-deploy/bundles/application.tar",
		hosts.On(host, `sed -i "/^ExecStart=/s/$/ --http-port 9400/" /etc/systemd/system/vedette-proxy-mymaster.service
		systemctl daemon-reload; systemctl restart vedette-proxy-mymaster`))
	p := &harness.Process{T: f.T}
	p.Port = f.Forward(host, hosts.LocalProxy)
	x := harness.Proxy{Process: p, URL: fmt.Sprint("http://127.0.0.1:", f.Forward(host, "127.0.0.1:9400"))}
	x.Get("/readyz")
	return x
}

// raftLeaderHost returns the host of the sentinels' Raft leader.
func raftLeaderHost(f *hosts.Fleet) string {
	f.T.Helper()
	out, _ := f.Try("vedette status --json") // the exit status reflects the earlier crashes
	var s admin.Snapshot
	f.Check(json.NewDecoder(strings.NewReader(out)).Decode(&s))
	i := slices.IndexFunc(s.Sentinels, func(s admin.Sentinel) bool { return s.Leader })
	if i < 0 {
		f.T.Fatalf("no Raft leader: %s", out)
	}
	host, _, _ := net.SplitHostPort(s.Sentinels[i].Addr)
	return host
}
