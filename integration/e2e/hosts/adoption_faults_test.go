package hosts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// switchByHand follows docs/how-to/migrate.md with the package's own unit.
func (a *adoption) switchByHand() {
	const host = "10.0.0.2"
	blocks := harness.CodeOf(a.T, "how-to/migrate.md", "Sentinels", "")
	a.Run(hosts.On(host, blocks[0]))
	a.checkSentinel(host, "vedette-sentinel")
	a.awaitSettled()
	a.Run(hosts.On(host, blocks[2]))
	a.checkSentinel(host, "redis-sentinel")
	a.awaitSettled()
	a.Fails(hosts.On(host, a.switchOver), "is not empty")
	a.Run(hosts.On(host, "rm -r /var/lib/vedette-sentinel/*"))
}

// A switch or its reversal that is unsafe, fails or is interrupted leaves the host with a working sentinel.
func TestAdoptionFaults(t *testing.T) {
	tier.Need(t, tier.Full)
	a := newAdoption(t, `install -o redis -m 700 /dev/stdin /var/lib/redis/notify <<<'#!/bin/sh
echo $1 >>/var/log/redis/events'
		mkdir -p /etc/systemd/system/redis-sentinel.service.d
		printf '[Service]\nNoExecPaths=\n' >/etc/systemd/system/redis-sentinel.service.d/scripts.conf
		[ $(hostname) != host1 ] || echo 'sentinel notification-script mymaster ./notify' >>/etc/redis/sentinel.conf`)
	w := writeThroughSentinels(a.Fleet)
	a.Step("by hand", func(*testing.T, *hosts.Fleet) { a.switchByHand() })
	a.Step("switch", func(*testing.T, *hosts.Fleet) { a.failToSwitch() })
	w.finishUnharmed()
	a.Step("stop", func(*testing.T, *hosts.Fleet) { a.stopWithoutSentinels() })
	a.Step("give back", func(*testing.T, *hosts.Fleet) { a.failToGiveBack() })
}

// beforeStart returns a script that adds a command to the start of a unit, or removes it.
func beforeStart(unit, command string) string {
	return fmt.Sprintf(`mkdir -p /run/systemd/system/%s.service.d; printf '[Service]\nExecStartPre=%s\n' >/run/systemd/system/%[1]s.service.d/test.conf
		systemctl daemon-reload; `, unit, command)
}

func (a *adoption) failToSwitch() {
	const host, untouched = "10.0.0.1", "[ ! -e /etc/vedette-over-redis ]"
	a.Run(hosts.On("10.0.0.2", "systemctl stop redis-sentinel"))
	a.Fails(hosts.On(host, a.switchOver), "10.0.0.2:26379 does not reply", "Nothing was changed")
	a.Run(hosts.On("10.0.0.2", "systemctl start redis-sentinel"))

	// signal runs the command, and sends it a signal while the new sentinel starts.
	signal := func(name string) string {
		return beforeStart("vedette-sentinel", "/bin/sleep 2") + strings.TrimPrefix(a.switchOver, "sudo ") +
			" & until [ -e /etc/vedette-over-redis/switched ]; do sleep 0.1; done; kill -" + name + " $!; wait $!"
	}
	for _, script := range []string{beforeStart("vedette-sentinel", "/bin/false") + a.switchOver, signal("TERM")} {
		a.awaitSettled()
		a.Fails(hosts.On(host, script), "The change was undone")
		a.checkSentinel(host, "redis-sentinel")
		a.Run(hosts.On(host, untouched))
	}
	a.awaitSettled()
	a.Fails(hosts.On(host, signal("KILL")))
	a.Reboot(host)
	a.Run(hosts.On(host, a.switchOver+" --only sentinel"))
	a.checkSentinel(host, "vedette-sentinel")
	a.awaitSettled()
	a.Run(hosts.On("10.0.0.2", a.switchOver), hosts.On("10.0.0.3", a.switchOver))
}

func (a *adoption) stopWithoutSentinels() {
	a.Run(hosts.OnEach(redisHosts, a.protect), hosts.OnEach(redisHosts, ": >/var/log/redis/events"))
	a.Run(hosts.On(a.awaitSettled(), "vedette failover --here --yes | grep 'is now the master'"))
	a.AwaitOutput(hosts.On("10.0.0.1", "cat /var/log/redis/events"), "+switch-master")
	master := a.awaitSettled()
	a.Run(hosts.OnEach(slices.DeleteFunc(slices.Clone(redisHosts), func(host string) bool { return host == master }), "systemctl stop vedette-sentinel"))
	a.Fails(hosts.On(master, "vedette failover --before-stop "+master+":6379"), "clients may notice")
	a.Run(hosts.On(master, "systemctl stop vedette-sentinel"))
	a.Run(hosts.On(master, "systemctl restart redis-server; journalctl -u redis-server | grep 'no sentinel replies'; "+
		redisCLI+"config rewrite; grep -x 'replicaof 127.0.0.1 0' /etc/redis/redis.conf"))
	a.Run(hosts.OnEach(redisHosts, "systemctl start vedette-sentinel"))
	a.awaitSettled()
	a.Run(hosts.OnEach(redisHosts, a.unprotect+"; [ -z \"$(grep -x 'replicaof 127.0.0.1 0' /etc/redis/redis.conf)\" ]"))
}

func (a *adoption) failToGiveBack() {
	master := a.awaitSettled()
	at := slices.Index(redisHosts, master)
	host, other := redisHosts[(at+1)%3], redisHosts[(at+2)%3]
	a.Run(hosts.On(other, "systemctl stop redis-server"))
	a.Fails(hosts.On(host, a.giveBack), "cannot tell whether "+other+":6379 would start parked")
	a.Run(hosts.On(other, "systemctl start redis-server"))
	a.awaitSettled()
	a.Fails(hosts.On(host, beforeStart("redis-sentinel", "/bin/false")+a.giveBack), "The change was undone")
	a.checkSentinel(host, "vedette-sentinel")
	a.awaitSettled()

	// The host's sentinel misses a failover, and still gives back the current master.
	a.Run(hosts.On(host, beforeStart("redis-sentinel", "")+"systemctl stop vedette-sentinel"), hosts.On(master, "vedette failover --yes --to "+other+":6379"))
	a.Run(hosts.On(host, beforeStart("redis-sentinel", `/bin/grep "^sentinel monitor mymaster `+other+` " /etc/redis/sentinel.conf\nExecPaths=/usr/bin`)+a.giveBack))
	a.awaitSettled()

	// It can switch again, although the others remember it as a member.
	a.Run(hosts.On(host, a.switchOver))
	a.Run(hosts.On(host, a.giveBack+" --force; ! systemctl is-active redis-sentinel vedette-sentinel"))
}

// variantSetup configures instances of Debian's units, with host names, only TLS, ACL users and a renamed CONFIG.
const variantSetup = `dpkg -i /usr/src/redis-*.deb >/dev/null 2>&1
	systemctl --quiet disable --now redis-server redis-sentinel 2>/dev/null
	cd /etc/redis; umask 077; cp $0/tls.* .
	tls='port 0
tls-replication yes
tls-cert-file /etc/redis/tls.crt
tls-key-file /etc/redis/tls.key
tls-ca-cert-file /etc/redis/tls.crt
dir /var/lib/redis'
	printf '%s\n' "$tls" 'tls-port 7000' 'user default off' 'user ops on >data-secret ~* &* +@all' 'masteruser ops' 'masterauth data-secret' \
		'rename-command CONFIG HIDDEN' 'repl-diskless-sync-delay 0' "replica-announce-ip $(hostname)" >redis-cache.conf
	[ $(hostname) = db3 ] || echo 'replicaof db3 7000' >>redis-cache.conf
	printf '%s\n' 'user default off' 'user peer on >peer-secret &* +@all' >sentinel.acl
	printf '%s\n' "$tls" 'tls-port 27000' 'aclfile /etc/redis/sentinel.acl' 'sentinel sentinel-user peer' 'sentinel sentinel-pass peer-secret' \
		'sentinel resolve-hostnames yes' 'sentinel announce-hostnames yes' "sentinel announce-ip $(hostname)" 'sentinel monitor cache db3 7000 2' \
		'sentinel auth-user cache ops' 'sentinel auth-pass cache data-secret' 'sentinel rename-command cache CONFIG HIDDEN' >sentinel-cache.conf
	chown redis *; cd; echo peer-secret >peer; echo data-secret >data`

// The commands also take a deployment there and back whose units, addresses and logins are not the default ones. db3
// has no sentinel, app1 has no server, and no host has Vedette installed.
func TestAdoptionOfAVariant(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Need(t, "openssl")
	harness.Alone(t)
	f := hosts.New(t)
	servers, sentinels, all := []string{"db1", "db2", "db3"}, []string{"db1", "db2", "app1"}, []string{"db1", "db2", "db3", "app1"}
	const tls = " --cacert /etc/redis/tls.crt --cert /etc/redis/tls.crt --key /etc/redis/tls.key"
	const login = " --sentinel db1:27000 --user peer --password-file peer --data-user ops --data-password-file data" + tls
	f.Boot(all...)
	f.Run("cp -L bin/vedette $SHARE; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=redis -keyout $SHARE/tls.key -out $SHARE/tls.crt",
		hosts.OnEach(all, strings.ReplaceAll(variantSetup, "$0", f.Share)), hosts.OnEach(servers, "systemctl --quiet enable --now redis-server@cache"))
	f.AwaitOutput(hosts.On("db3", "redis-cli --tls -p 7000 --user ops --pass data-secret"+tls+" info replication"), "connected_slaves:2")
	f.Run(hosts.OnEach(sentinels, "systemctl --quiet enable --now redis-sentinel@cache"))
	install := f.Share + "/vedette install --over-redis --yes"
	f.AwaitOutput(hosts.On("db3", f.Share+"/vedette status"+login), "3 of 3 up")
	for _, host := range sentinels {
		f.AwaitOutput(hosts.On(host, install+" --dry-run"), "stop redis-sentinel@cache.service")
		f.Run(hosts.On(host, install))
	}
	f.Fails(hosts.On("db3", install), "pass --sentinel")
	f.Run(hosts.On("db3", install+login), hosts.On("db1", install), hosts.On("db2", install+" | grep 'All servers are protected'"))
	f.Run(hosts.On("app1", "vedette install --proxy"+login+"; redis-cli -e --user ops --pass data-secret set greeting hello"))
	f.Run(hosts.On("app1", "vedette install --proxy"+login+" >out; grep reaches out; ! grep Wrote out"))
	f.Fails(hosts.On("app1", "vedette install --proxy --name second"+login), "port 6379 belongs to", "Nothing was changed")

	f.Run(hosts.On("db3", "systemctl restart redis-server@cache; journalctl -u redis-server@cache | grep 'is now the master, nothing lost'"))
	f.AwaitOutput(hosts.On("db3", "vedette cli -p 7000 info replication"), "master_link_status:up")
	f.Run(hosts.On("app1", "redis-cli --user ops --pass data-secret get greeting | grep hello"))

	secret := func(value string) string {
		return hosts.OnEach(sentinels, "vedette cli -e -p 27000 sentinel config set cluster-secret "+value)
	}
	f.Run(secret("0123456789abcdef"))
	for _, host := range servers {
		f.AwaitOutput(hosts.On(host, "vedette uninstall --only server --yes"), "start as they did before")
	}
	f.Fails(hosts.On("db1", "vedette uninstall --yes"), "cluster secret")
	f.Run(secret("''"))
	for _, host := range all {
		f.AwaitOutput(hosts.On(host, "vedette uninstall --dry-run >/dev/null && echo possible"), "possible")
		f.Run(hosts.On(host, "vedette uninstall --yes; "+leavesNothing))
	}
	f.Run(hosts.OnEach(sentinels, "systemctl is-active redis-sentinel@cache; systemctl is-enabled redis-sentinel@cache"))
}
