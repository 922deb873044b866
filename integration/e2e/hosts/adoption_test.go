package hosts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/integration/internal/transcript"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

const (
	redisPassword = "secret-of-redis"
	redisCLI      = "REDISCLI_AUTH=" + redisPassword + " redis-cli "
	leavesNothing = `[ -z "$(find /etc -name 'vedette-*' -o -name zz-vedette.conf -o -path /etc/vedette/profile)" ]`
)

var redisHosts = []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}

// adoption holds the commands of docs/how-to/sentinels-only.md.
type adoption struct {
	*hosts.Fleet
	look, switchOver, protect, proxy, enable, disable, unprotect, giveBack, removeProxy string
}

// newAdoption boots three hosts with Debian's Redis and Redis Sentinel, of which 10.0.0.3 is the master, and app1.
// All have Vedette's package. more runs on the three before their services start.
func newAdoption(t *testing.T, more string) *adoption {
	hosts.Need(t)
	harness.Alone(t)
	confirmed := func(command string) string { return strings.TrimSpace(command) + " --yes" }
	f := hosts.New(t)
	a := &adoption{
		Fleet:       f,
		look:        harness.CodeOf(t, "how-to/sentinels-only.md", "Look", "sh")[0],
		switchOver:  confirmed(harness.CodeOf(t, "how-to/sentinels-only.md", "Switch", "sh")[0]),
		protect:     confirmed(harness.CodeOf(t, "how-to/sentinels-only.md", "Protect", "sh")[0]),
		proxy:       harness.CodeOf(t, "how-to/sentinels-only.md", "Protect", "sh")[1],
		enable:      harness.CodeOf(t, "how-to/sentinels-only.md", "Protect", "sh")[2],
		disable:     harness.CodeOf(t, "how-to/sentinels-only.md", "Going back", "sh")[0],
		unprotect:   confirmed(harness.CodeOf(t, "how-to/sentinels-only.md", "Going back", "sh")[1]),
		giveBack:    confirmed(harness.CodeOf(t, "how-to/sentinels-only.md", "Going back", "sh")[2]),
		removeProxy: confirmed(harness.CodeOf(t, "how-to/sentinels-only.md", "Going back", "sh")[3]),
	}
	all := append(slices.Clone(redisHosts), "app1")
	f.Boot(all...)
	f.InstallPackage(f.Package(), all...)
	f.Run(hosts.OnEach(all, "echo "+redisPassword+" >redis.password"), hosts.OnEach(redisHosts, `dpkg -i /usr/src/redis-*.deb >/dev/null
		systemctl stop redis-server redis-sentinel
		printf '%s\n' 'bind 0.0.0.0' 'requirepass `+redisPassword+`' 'masterauth `+redisPassword+`' 'repl-diskless-sync-delay 0' >>/etc/redis/redis.conf
		[ $(hostname) = host3 ] || echo 'replicaof 10.0.0.3 6379' >>/etc/redis/redis.conf
		sed -i -e 's/^sentinel monitor .*/sentinel monitor mymaster 10.0.0.3 6379 2/' -e '/^sentinel \(down-after-milliseconds\|failover-timeout\) /d' \
			-e '/^user default/d' /etc/redis/sentinel.conf
		printf '%s\n' 'requirepass `+redisPassword+`' 'sentinel auth-pass mymaster `+redisPassword+`' 'sentinel down-after-milliseconds mymaster 2000' \
			'sentinel failover-timeout mymaster 5000' >>/etc/redis/sentinel.conf
		`+more+`
		systemctl enable --quiet --now redis-server`))
	f.AwaitOutput(hosts.On("10.0.0.3", redisCLI+"info replication"), "connected_slaves:2")
	f.Run(hosts.OnEach(redisHosts, "systemctl enable --quiet --now redis-sentinel"))
	a.awaitSettled()
	return a
}

// record runs a command on a host, and saves its transcript for the page.
func (a *adoption) record(name, host, command string) {
	a.T.Helper()
	a.save(name, command, a.Run(hosts.On(host, command)))
}

// recordStatus is like record for vedette status, once that prints all of want.
func (a *adoption) recordStatus(name, command string, want ...string) {
	a.T.Helper()
	var out string
	a.Eventually(func() error {
		out, _ = a.Try(hosts.On("10.0.0.1", command))
		if slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(out, text) }) {
			return fmt.Errorf("want %q in:\n%s", want, out)
		}
		return nil
	})
	a.save(name, command, out)
}

func (a *adoption) save(name, command, out string) {
	a.T.Helper()
	if strings.Contains(out, redisPassword) {
		a.T.Errorf("the transcript %s has the password", name)
	}
	a.Record(name, transcript.Of(command, out))
}

// master returns the master's host, according to the sentinel of a host.
func (a *adoption) master(asked string) string {
	out, _ := a.Try(hosts.From(asked, redisCLI+"-p 26379 sentinel get-master-addr-by-name mymaster"))
	host, _, _ := strings.Cut(out, "\n")
	return host
}

// awaitSettled waits until every sentinel names the same master, and sees two replicas and two sentinels without
// any fault. It returns the master's host.
func (a *adoption) awaitSettled() (master string) {
	a.T.Helper()
	a.Eventually(func() error {
		master = a.master(redisHosts[0])
		for _, host := range redisHosts {
			out, _ := a.Try(`printf 'sentinel %s mymaster\n' master replicas sentinels | ` + redisCLI + "-p 26379 -h " + host)
			for text, want := range map[string]int{"flags\nmaster\n": 1, "flags\nslave\n": 2, "flags\nsentinel\n": 2, "master-link-status\nok\nmaster-host\n" + master + "\n": 2} {
				if got := strings.Count(out, text); got != want {
					return fmt.Errorf("the sentinel of %s reports %q %d times, want %d", host, text, got, want)
				}
			}
		}
		return nil
	})
	return master
}

// loseMaster cuts the power of the master's host, waits until w writes to another, and boots the host again.
func (a *adoption) loseMaster(w *redisWriter) (lost int) {
	a.T.Helper()
	old := a.awaitSettled()
	a.PowerOff(old)
	lost = w.finish()
	a.PowerOn(old)
	if a.awaitSettled() == old {
		a.T.Fatalf("%s is still the master", old)
	}
	return lost
}

// checkSentinel verifies that only the given unit runs a sentinel on a host, and that only it is enabled.
func (a *adoption) checkSentinel(host, unit string) {
	a.T.Helper()
	a.Run(hosts.On(host, `for verb in is-active is-enabled; do
		[ "$(for u in redis-sentinel vedette-sentinel; do ! systemctl -q $verb $u || echo $u; done)" = `+unit+` ]; done`))
}

// A deployment of Debian's Redis and Redis Sentinel follows docs/how-to/sentinels-only.md there and back. A client
// writes throughout, and the master's host is lost at each stage.
func TestAdoption(t *testing.T) {
	a := newAdoption(t, "")
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"look", a.lookAround}, {"switch one", a.switchOne}, {"switch all", a.switchAll}, {"protect", a.protectAll},
		{"no-loss mode", a.enableMode}, {"unprotect", a.unprotectAll}, {"give back one", a.giveBackOne}, {"give back all", a.giveBackAll},
	} {
		a.Step(step.name, func(*testing.T, *hosts.Fleet) { step.run() })
	}
}

// Without the faults of TestAdoption, the page leads to a status that reports no loss.
func TestAdoptionPage(t *testing.T) {
	tier.Need(t, tier.Full)
	a := newAdoption(t, "")
	for _, command := range []string{a.switchOver, a.protect} {
		for _, host := range redisHosts {
			a.Run(hosts.On(host, command))
		}
	}
	a.Run(hosts.On("app1", a.proxy))
	a.AwaitOutput(hosts.On("10.0.0.1", a.enable), "OK")
	a.awaitSafe()
	a.recordStatus("adopt-status", "sudo vedette status", "mymaster  healthy\n", "3 of 3 up", "leader")
}

func (a *adoption) lookAround() {
	// The commands exit with 1 for a warning.
	out := a.Run(hosts.On("10.0.0.1", strings.ReplaceAll(a.look, "\n", " || [ $? = 1 ]\n")))
	for _, want := range []string{"can lose acknowledged writes", "0 blockers", "0 errors"} {
		if !strings.Contains(out, want) {
			a.T.Errorf("the output lacks %q", want)
		}
	}
	status, _, _ := strings.Cut(a.look, "\n")
	a.recordStatus("adopt-look", status, "can lose acknowledged writes")
	a.Fails(hosts.On("10.0.0.3", "vedette failover --here --password-file redis.password"), "use --yes")
	a.Run(hosts.On("10.0.0.2", "vedette failover --here --password-file redis.password | grep 'nothing to do'"))
}

func (a *adoption) switchOne() {
	w := writeThroughSentinels(a.Fleet)
	a.Run(hosts.On("10.0.0.1", a.switchOver+" --dry-run; [ ! -e /etc/vedette-over-redis ]"))
	a.record("adopt-switch", "10.0.0.1", a.switchOver)
	a.checkSentinel("10.0.0.1", "vedette-sentinel")
	a.Fails(hosts.On("10.0.0.1", a.protect+" --only server"), "a Redis Sentinel runs at")
	w.finishUnharmed()
	a.loseMaster(writeThroughSentinels(a.Fleet)) // one sentinel of each kind remains
}

func (a *adoption) switchAll() {
	w := writeThroughSentinels(a.Fleet)
	a.Run(hosts.On("10.0.0.2", a.switchOver), hosts.On("10.0.0.3", a.switchOver+" | grep 'All sentinels'"))
	a.Run(hosts.On("10.0.0.1", "dpkg -i /usr/src/redis-sentinel*.deb; systemctl start redis-sentinel"))
	w.finishUnharmed()
	a.loseMaster(writeThroughSentinels(a.Fleet))
	for _, host := range redisHosts {
		a.checkSentinel(host, "vedette-sentinel")
	}
}

func (a *adoption) protectAll() {
	a.record("adopt-protect", "10.0.0.1", a.protect)
	a.Run(hosts.On("10.0.0.2", a.protect), hosts.On("10.0.0.3", a.protect))
	a.Run(hosts.On("10.0.0.1", a.protect+" | grep -x 'All servers are protected.*'"))
	a.record("adopt-proxy", "app1", a.proxy)
	a.stopMaster()
}

// stopMaster checks that a client of the proxy does not notice a stop of the master, which then starts parked.
func (a *adoption) stopMaster() {
	w, old := writeThroughProxy(a.Fleet), a.awaitSettled()
	a.Run(hosts.On(old, "systemctl stop redis-server; journalctl -n 8 -u redis-server | grep 'can stop'"))
	w.awaitProgress()
	a.Run(hosts.On(old, ": >/var/log/redis/redis-server.log; systemctl start redis-server"))
	a.awaitSettled()
	a.Run(hosts.On(old, "grep -m1 'Server initialized' /var/log/redis/redis-server.log | grep :S"))
	w.finishUnharmed()
}

func (a *adoption) awaitSafe() {
	a.AwaitOutput(hosts.On("10.0.0.1", "vedette cli -p 26379 sentinel master mymaster"), "no-loss-state safe")
}

func (a *adoption) enableMode() {
	a.AwaitOutput(hosts.On("10.0.0.1", a.enable), "OK")
	a.awaitSafe()
	a.stopMaster()
	a.awaitSafe()
	harness.Equal(a.T, a.loseMaster(writeThroughProxy(a.Fleet)), 0)
	a.awaitSafe()
	w := writeThroughProxy(a.Fleet)
	a.Run(hosts.On(a.awaitSettled(), "systemctl kill --signal KILL redis-server"))
	harness.Equal(a.T, w.finish(), 0)
	a.awaitSettled()
	a.awaitSafe()
	w = writeThroughProxy(a.Fleet)
	a.Reboot(a.awaitSettled())
	a.awaitSettled()
	w.finishUnharmed()
	a.Fails(hosts.On("10.0.0.1", a.unprotect), "is in no-loss mode", "Nothing was changed")
}

func (a *adoption) unprotectAll() {
	w := writeThroughProxy(a.Fleet)
	a.Run(hosts.On("10.0.0.1", a.disable))
	a.AwaitOutput(hosts.On("10.0.0.1", a.unprotect), "start as they did before")
	a.Run(hosts.On("10.0.0.2", a.unprotect))
	a.Fails(hosts.On("10.0.0.1", a.giveBack), "would start parked: 10.0.0.3:6379.", "Nothing was changed")
	a.Fails(hosts.On("10.0.0.1", "dpkg -r vedette"), "would start parked")
	a.Run(hosts.On("10.0.0.3", a.unprotect))
	a.Run(hosts.OnEach(redisHosts, `[ -z "$(systemctl cat redis-server | cat - /etc/redis/redis.conf | grep -e vedette -e 'replicaof 127.0.0.1 0')" ]`))
	w.finishUnharmed()
}

// giveBackOne leaves the master with a Vedette sentinel, so that its loss leaves one of each kind.
func (a *adoption) giveBackOne() {
	w, master := writeThroughSentinels(a.Fleet), a.awaitSettled()
	first := redisHosts[(slices.Index(redisHosts, master)+1)%3]
	a.record("adopt-undo", first, a.giveBack)
	a.Run(hosts.On(first, "grep 'sentinel monitor mymaster "+master+" ' /etc/redis/sentinel.conf"))
	a.checkSentinel(first, "redis-sentinel")
	w.finishUnharmed()
	a.loseMaster(writeThroughSentinels(a.Fleet))
}

func (a *adoption) giveBackAll() {
	w := writeThroughSentinels(a.Fleet)
	for _, host := range redisHosts {
		a.Run(hosts.On(host, a.giveBack+"; "+leavesNothing))
	}
	writeThroughProxy(a.Fleet).finishUnharmed()
	a.Run(hosts.On("app1", a.removeProxy+"; "+leavesNothing))
	w.finishUnharmed()
	for _, host := range redisHosts {
		a.checkSentinel(host, "redis-sentinel")
	}
	w = writeThroughSentinels(a.Fleet)
	a.PowerOff(a.awaitSettled())
	w.finish()
}
