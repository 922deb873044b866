package hosts

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// team is two operators, each with a checkout. alice has an ssh key, and bob an age key. Their workstation reaches
// only sshd, and apply uses app1 as a jump host.
type team struct {
	*hosts.Fleet
	keys map[string]string
}

func newTeam(t *testing.T, names ...string) team {
	harness.Need(t, "age-keygen")
	f := hosts.New(t)
	f.Boot(append(names, "app1")...)
	f.Run(`mkdir -p alice/.ssh bob/.config/age; ssh-keygen -q -t ed25519 -N '' -C alice -f alice/.ssh/id_ed25519; age-keygen -o bob/.config/age/keys.txt 2>/dev/null
		mkdir alice/git bob/git; ln -s alice/git/vedette-deploy vedette-deploy
		{ cat ssh_config; printf 'Host * !app1\nProxyJump app1\n'; } > jump_config
		nft 'add table ip t; add chain ip t c { type filter hook output priority 0; }; add rule ip t c oifname br0 tcp dport != 22 drop'`)
	return team{f, map[string]string{
		"alice": strings.TrimSpace(f.Run("cat alice/.ssh/id_ed25519.pub")),
		"bob":   strings.TrimSpace(f.Run("age-keygen -y bob/.config/age/keys.txt")) + " bob",
	}}
}

// header returns the lines that every file of the team has.
func (m team) header(operators ...string) string {
	text := "deleted-lines: revert\nssh: {user: deploy, config: " + m.Dir + "/jump_config}\noperators:\n"
	for _, name := range operators {
		text += "  - " + m.keys[name] + "\n"
	}
	return text
}

// commit gives both checkouts a file.
func (m team) commit(text string) {
	m.T.Helper()
	for operator := range m.keys {
		m.Check(os.WriteFile(m.Dir+"/"+operator+"/git/vedette.yaml", []byte(text), 0o644))
	}
}

// as returns a script that an operator runs in their checkout, without any setup.
func as(operator, script string) string {
	return fmt.Sprintf("cd %s/git; export HOME=$FLEET/%[1]s; unset VEDETTE_PROFILE; %s", operator, script)
}

// fresh is like as, in a checkout that has only the file.
func fresh(operator, script string) string { return as(operator, "rm -rf vedette-deploy; "+script) }

const teamDeployment = `hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
applications: [app1]
x-tuning: &tuning {timeout: 300, maxmemory: 0.5 GB}
sets:
  orders:
    settings: {<<: *tuning}
    backup: {host: app1, to: /var/backups/orders, every: 2s, keep: 6mo}
`

func TestTeam(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t)
	m := newTeam(t, "10.0.0.1", "10.0.0.2", "10.0.0.3")
	both := m.header("alice", "bob") + teamDeployment
	m.Step("install with one connection", func(*testing.T, *hosts.Fleet) {
		m.Run(hosts.On("10.0.0.1", "nft 'add table ip t; add chain ip t c { type filter hook input priority 0; }; add rule ip t c ip saddr != 10.0.0.254 tcp dport 22 tcp flags syn counter'"))
		m.commit(m.header("alice") + teamDeployment)
		m.Run(as("alice", "vedette apply --yes"), hosts.On("10.0.0.1", "nft list ruleset | grep 'packets 1 '"))
		m.Run(as("alice", "vedette status | grep ^HEALTHY; vedette config get maxmemory | grep 536870912"))
	})
	m.Step("add an operator", func(*testing.T, *hosts.Fleet) {
		m.commit(both)
		for _, command := range []string{"status", "restore orders", "failover"} {
			m.Fails(fresh("bob", "vedette "+command+" 2>&1 | head -1; false"), "vedette apply --dry-run")
		}
		m.Fails(fresh("bob", "vedette apply --yes"), "not encrypted for your key", "--accept add-operator:bob")
		m.Fails(as("alice", "vedette apply --yes --force"), "--accept add-operator:bob", "Nothing was changed")
		m.Run(as("alice", confirmed(harness.CodeOf(t, "how-to/team.md", "Listing the operators", ""))))
		m.Run(fresh("bob", harness.CodeOf(t, "how-to/team.md", "From a fresh checkout", "")[0]), as("bob", "vedette failover --yes; vedette restart --yes --only sentinels"))
	})
	m.Step("guards", func(*testing.T, *hosts.Fleet) { m.refusesHarm(both) })
	m.Step("copies that cannot be trusted", func(*testing.T, *hosts.Fleet) { m.refusesBadCopies() })
	m.Step("containers", func(*testing.T, *hosts.Fleet) {
		app := m.StartApplication("app1")
		m.commit(strings.Replace(both, "[app1]", "[{host: app1, container-address: 172.17.0.1}]", 1))
		m.Run(as("bob", "vedette apply --yes"), hosts.On("app1", "ip link add docker0 type bridge; ip addr add 172.17.0.1/16 dev docker0; ip link set docker0 up"),
			hosts.From("app1", "vedette cli --profile none -e -h 172.17.0.1 --password-file "+hosts.Set{}.PasswordFile()+" set greeting hello"))
		app.Verify()
		harness.Equal(m.T, app.Reconnects(), 0)
	})
	m.Step("remove an operator", func(*testing.T, *hosts.Fleet) {
		m.commit(m.header("alice") + teamDeployment)
		m.Fails(as("bob", "vedette apply --yes --force"), "--accept remove-operator:bob", "Nothing was changed")
		m.Run(as("alice", "cp vedette-deploy/secrets/backup.key old.key; vedette apply --yes --rotate backup | grep 'bob may have kept the secrets'"))
		m.Run(as("alice", "vedette cli --profile vedette-deploy/profile -e -h 10.0.0.2 -p 6380 set greeting later; sleep 5; vedette backup verify"))
		m.Fails(fresh("bob", "vedette apply --yes"), "none of their private keys")
		m.Fails("vedette backup verify --identity alice/git/old.key hosts/app1/var/backups/orders")
		m.commit(both)
		m.Fails(as("alice", "vedette apply --yes"), "--accept add-operator:bob")
		m.Run(as("alice", "vedette apply --yes --accept add-operator:bob"))
	})
	m.Step("a commit from before an operator joined", func(*testing.T, *hosts.Fleet) {
		m.commit(m.header("alice") + teamDeployment)
		m.Run(fresh("bob", "vedette apply --yes --accept remove-operator:bob"))
		m.commit(both)
		m.Run(as("alice", "vedette apply --yes --accept add-operator:bob"))
	})
	m.Step("restore", func(*testing.T, *hosts.Fleet) {
		m.Run(fresh("bob", "vedette apply --dry-run; vedette restore orders --yes --match greeting"))
	})
	m.Step("rebuild", func(*testing.T, *hosts.Fleet) {
		m.Fails(fresh("bob", "vedette init --rebuild"), "still responds")
		m.Destroy("10.0.0.1", "10.0.0.2", "10.0.0.3")
		m.Run(fresh("bob", "vedette init --rebuild; vedette apply --yes"), as("alice", "vedette apply | grep 'Nothing to change'"),
			hosts.On("10.0.0.2", "vedette cli -p 6380 get greeting | grep later"))
	})
	m.Step("an sshd that forwards no port", func(*testing.T, *hosts.Fleet) {
		m.Run(hosts.OnEach(m.Hosts(), "echo AllowTcpForwarding no > /etc/ssh/sshd_config.d/forwarding.conf; systemctl reload ssh"))
		m.Fails(as("bob", "vedette apply --yes 2>&1 | grep -v 'rebuild\\|purge'; false"), "may be healthy", "AllowTcpForwarding")
	})
}

// refusesHarm tries edits that would lose data or stop writes. Each is refused before the first step.
func (m team) refusesHarm(file string) {
	m.AwaitOutput(as("alice", "vedette backup list --json | grep -c '\"id\"' | awk '{print ($1 > 2) ? \"several\" : \"few\"}'"), "several")
	m.Run(hosts.On("10.0.0.1", `vedette cli -e -p 6380 eval "for i = 1, 2000 do redis.call('set', 'k' .. i, string.rep('x', 10000)) end" 0`))
	for _, c := range [][3]string{
		{"keep: 6mo", "keep: 1s", "--accept delete-backups:orders"},
		{"*tuning}", "*tuning, maxmemory: 512}", "--accept stop-writes:orders"},
		{"*tuning}", "*tuning, maxmemory: 10mb, maxmemory-policy: allkeys-lru}", "--accept evict-keys:orders"},
		{"    backup:", "    users: {default: -flushall}\n    backup:", "--accept block-clients:orders"},
	} {
		m.commit(strings.Replace(file, c[0], c[1], 1))
		m.Fails(as("alice", "vedette apply --dry-run"), c[2])
		m.Fails(as("alice", "vedette apply --yes"), c[2], "Nothing was changed")
	}
	m.commit(file)
}

// refusesBadCopies gives one host a copy with a higher number, and then all hosts an earlier copy.
func (m team) refusesBadCopies() {
	const stored = "/etc/vedette-operators/directory"
	m.Run("cp hosts/10.0.0.2"+stored+" earlier", `sed -i '2s/"number":/"number":9/' hosts/10.0.0.2`+stored)
	m.Fails(fresh("bob", "vedette apply --yes"), "10.0.0.2 has a copy", "signature is invalid")
	m.Run("cp earlier hosts/10.0.0.2"+stored, as("alice", "vedette apply --yes --renew"), "cp hosts/10.0.0.2"+stored+" latest")
	m.Run("for host in hosts/10.*; do cp earlier $host" + stored + "; done")
	m.Fails(fresh("bob", "vedette apply --yes"), "outdated copy")
	m.Run(as("alice", "vedette apply --yes | grep 'store the deployment directory'"), fresh("bob", "vedette apply | grep 'Nothing to change'"))
}

// The files move with their AOF, and a volume that the operator has mounted stays where it is.
func TestDataDirectoryAndStartupSettings(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t)
	f := hosts.New(t)
	f.Boot("10.0.0.1", "10.0.0.2", "10.0.0.3")
	f.Run(hosts.On("10.0.0.3", `mkdir /var/own; printf '[Mount]\nWhat=/var/own\nWhere=/var/lib/vedette\nOptions=bind\n' > /etc/systemd/system/var-lib-vedette.mount
		systemctl start var-lib-vedette.mount`))
	f.Check(os.WriteFile(f.Dir+"/vedette.yaml", []byte(`deleted-lines: revert
hosts: [{host: 10.0.0.1, data-directory: /var/data}, 10.0.0.2, 10.0.0.3]
sets: {mymaster: {settings: {databases: 32}}}`), 0o644))
	const cli = "vedette cli -e -h 10.0.0.2 -p 6380 "
	applied(f, "vedette apply --yes")
	f.Run(cli+"set greeting hello", cli+"-n 20 set high 1", "test -d hosts/10.0.0.1/var/data/appendonlydir")
	for change, refusal := range map[string]string{
		"s|/var/data|/var/data/inner|": "inside the present directory", "s|^sets|data-directory: /var/data\\nsets|": "a mount of your own", "s|databases: 32||": "has keys in database 20",
	} {
		f.Fails("sed '"+change+"' vedette.yaml > other.yaml; vedette apply --yes --file other.yaml", refusal, "Nothing was changed")
	}
	f.Run(hosts.OnEach(f.Hosts(), "vedette cli -e -p 6379 bgrewriteaof"), "sleep 1", cli+"-n 20 del high")
	edit(f, "databases: 32", "databases: 48")
	f.Run(hosts.OnEach(f.Hosts(), `mkdir -p /etc/systemd/system/vedette-server.service.d; cd /etc/systemd/system/vedette-server.service.d
		printf '[Service]\nExecStartPre=/bin/sh -c "! grep -q ^databases.48 /var/lib/vedette/server.conf"\n' > refuse.conf; systemctl daemon-reload`))
	f.Fails("vedette apply --yes", "it runs with its former configuration again")
	f.Run(hosts.OnEach(f.Hosts(), "vedette cli -p 6379 config get databases | grep -x 32"))
	edit(f, "databases: 48", "databases: 32")
	edit(f, "databases: 32", "")
	edit(f, "{host: 10.0.0.1, data-directory: /var/data}, 10.0.0.2", "10.0.0.1, {host: 10.0.0.2, data-directory: /var/data}")
	applied(f, "vedette apply --yes")
	f.Run(`test -z "$(ls -A hosts/10.0.0.1/var/data)"; test -d hosts/10.0.0.2/var/data/appendonlydir -a -d hosts/10.0.0.3/var/own/appendonlydir`)
	f.Reboot("10.0.0.2")
	f.AwaitOutput("vedette cli -h 10.0.0.2 -p 6379 config get databases; vedette cli -h 10.0.0.2 -p 6379 dbsize", "databases 16 1")
	f.Run("vedette uninstall --all-hosts --purge --yes", `test -z "$(ls -A hosts/10.0.0.2/var/data)" -a ! -e hosts/10.0.0.2/etc/systemd/system/var-lib-vedette.mount`)
}

// One commit gives the hosts zones and rules, the next renames them, and the last reverts both.
func TestZonesComeAndGo(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t)
	f := hosts.New(t)
	f.Boot("10.0.0.1", "10.0.0.2", "10.0.0.3")
	commit := func(zones [3]string, settings string) {
		f.Check(os.WriteFile(f.Dir+"/vedette.yaml", fmt.Appendf(nil, "deleted-lines: revert\nhosts: [10.0.0.1%s, 10.0.0.2%s, 10.0.0.3%s]\nsets: {m: {settings: {%s}}}",
			zones[0], zones[1], zones[2], settings), 0o644))
	}
	const apply = "vedette apply --yes --wait 40s"
	commit([3]string{"@a", "@b", "@c"}, `only-zones: "a,b", no-loss-other-zone: yes`)
	applied(f, apply)
	commit([3]string{"@x", "@y", "@z"}, `only-zones: "x,y", no-loss-other-zone: yes`)
	applied(f, apply, `"a,b,x,y"`)
	commit([3]string{}, "no-loss-other-zone: yes")
	f.Fails(apply, "not in two zones", "Nothing was changed")
	commit([3]string{}, "")
	applied(f, apply)
	f.Run("vedette failover --yes --to 10.0.0.3:6379")
}

// The previous release is refused for a feature that it lacks, and no host is changed. dpkg's lock only delays a package.
func TestRollbackIsRefusedUntouched(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	old := harness.BuildRelease(t, harness.LatestRelease)
	harness.Alone(t)
	f := installByApply(t)
	const unchanged = "for host in hosts/10.*; do cmp bin/vedette $host/usr/local/bin/vedette; done"
	edit(f, "hosts:", "binary: "+old+"\nhosts:")
	f.Run("vedette config set fair-client-limits yes")
	f.Fails("vedette apply --yes", "lacks fair-client-limits", "Nothing was changed")
	f.Run("vedette config unset fair-client-limits", "vedette cli -e -h 10.0.0.3 -p 26379 acl setuser ops +sentinel\\|quarantine; vedette cli -e -h 10.0.0.3 -p 26379 sentinel flushconfig")
	f.Fails("vedette apply --yes", "10.0.0.3 would not start with Vedette 0.3.0", "sentinel.conf", "Nothing was changed")
	f.Run(unchanged, "test -z \"$(ls -A hosts/10.0.0.3/usr/local/bin | grep -vx vedette)\"")

	edit(f, "binary: "+old, "package: "+f.Package())
	f.Run(hosts.On("10.0.0.2", `systemd-run --quiet perl -e 'open F, ">>/var/lib/dpkg/lock-frontend"; my $lock = pack("ssx4qqix4", 1, 0, 0, 0, 0); fcntl(F, 6, $lock) or die; sleep 15'`))
	applied(f, "vedette apply --yes", "Waiting for another program to release dpkg's lock")
}
