package hosts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// undisturbed calls run while applications write through the local proxy and a sentinel's proxy, on one
// connection and on new ones. It fails on any error, and on a failover, a Raft election or a restart.
func undisturbed(t *testing.T, f *hosts.Fleet, run func()) {
	t.Helper()
	f.AwaitHealthy()
	const state = `for host in 10.0.0.1 10.0.0.2 10.0.0.3; do
		vedette cli -e -h $host -p 26379 sentinel raft-status | grep -x -A1 term
		vedette cli -e -h $host -p 26379 sentinel master mymaster | grep -x -A1 config-epoch
	done`
	before, starts := f.Run(state), fmt.Sprint(f.Starts())
	direct, err := f.ApplicationLogin()
	f.Check(err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var acked atomic.Int64
	write := func(addr string, o link.Options, perConnection int) error {
		conn, err := link.Dial(t.Context(), "tcp", addr, o)
		if err != nil {
			return err
		}
		defer conn.Close()
		for i := 0; i != perConnection && ctx.Err() == nil; i++ {
			if _, err := conn.Do(t.Context(), "INCR", "undisturbed"); err != nil {
				return err
			}
			acked.Add(1)
			time.Sleep(20 * time.Millisecond)
		}
		return nil
	}
	f.Run("vedette cli -e -h 10.0.0.2 -p 6380 del undisturbed")
	local := f.LocalLogin("app1")
	for _, w := range []func() error{
		func() error { return write(hosts.LocalProxy, local, -1) },
		func() error { return write(hosts.LocalProxy, local, 2) },
		func() error { return write("10.0.0.2:6380", direct, -1) },
	} {
		running.Go(func() {
			for ctx.Err() == nil {
				if err := w(); err != nil {
					t.Errorf("an application got an error: %v", err)
					return
				}
			}
		})
	}
	stop := func() { cancel(); running.Wait() }
	defer stop()
	run()
	stop()
	if got := strings.TrimSpace(f.Run("vedette cli -e -h 10.0.0.2 -p 6380 get undisturbed")); got != fmt.Sprint(acked.Load()) {
		t.Errorf("%d writes were acknowledged, but the counter is %s", acked.Load(), got)
	}
	// A starved machine has elections of its own, so only the full tier counts them.
	after := f.Run(state)
	elected := tier.Includes(t, tier.Full) && after != before
	if elected || fmt.Sprint(f.Starts()) != starts {
		t.Errorf("there was an election, a failover or a restart:\n%s\nthen\n%s", before, after)
	}
}

// checkNoSecrets fails if out has a secret from any copy of the deployment directory.
func checkNoSecrets(t *testing.T, f *hosts.Fleet, out string) {
	t.Helper()
	paths, _ := filepath.Glob(f.Dir + "/*/secrets/*")
	for _, path := range paths {
		if text, _ := os.ReadFile(path); strings.Contains(out, strings.TrimSpace(string(text))) {
			t.Errorf("the output has %s", path)
		}
	}
	if _, err := os.Stat(f.Dir + "/vedette-deploy/rotation"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the rotation has left its files: %v", err)
	}
}

// checkRevoked verifies that every process rejects the passwords in old/ for the users, and accepts the current ones.
func checkRevoked(f *hosts.Fleet, process, port, users string) {
	f.T.Helper()
	f.Run(fmt.Sprintf(`for host in %s; do for user in %s; do
		[ %[3]s = sentinel -o -e hosts/$host/var/lib/vedette/server.conf ] || continue
		login() { vedette cli --profile none --cacert vedette-deploy/tls/ca.crt --cert vedette-deploy/tls/operator.pem --key vedette-deploy/tls/operator.pem \
			-h $host -p %[4]s --user $user --password-file $1/secrets/%[3]s-$user.password ping 2>&1; }
		login vedette-deploy | grep -qx PONG; login old | grep -q WRONGPASS
	done; done`, strings.Join(f.Hosts(), " "), users, process, port))
}

// reinstall erases a host, and installs its bundle from the deployment directory as it is.
func reinstall(f *hosts.Fleet, host string) {
	f.T.Helper()
	f.Destroy(host)
	f.Run("ssh " + host + " vedette install - < vedette-deploy/bundles/" + host + ".tar")
}

// killedRepeatedly returns a script that kills vedette rotate ever later, until it succeeds.
func killedRepeatedly(args string) string {
	// Without --foreground, timeout kills itself too, so the next attempt could find the directory still locked.
	return `ms=40; until timeout --foreground --preserve-status -s KILL ${ms}e-3 vedette rotate ` + args + `; do [ $? = 137 ]; ms=$((ms * 5 / 4)); done`
}

func addBackupHost(f *hosts.Fleet) {
	f.Add("backup1")
	f.Run("vedette init --backup $SHARE/backups", hosts.InstallBackup)
}

// The simplest rotation. The procedures below cover the other kinds and the refusals.
func rotateAdminUndisturbed(t *testing.T, f *hosts.Fleet) {
	f.Run("cp -a vedette-deploy old")
	undisturbed(t, f, func() {
		checkNoSecrets(t, f, f.Run(harness.CodeOf(t, "how-to/by-hand.md", "The administrator's passwords", "")...))
	})
	checkRevoked(f, "server", "6379", "admin")
	checkRevoked(f, "sentinel", "26379", "admin")
	f.Run("for host in 10.0.0.1 10.0.0.2 10.0.0.3; do for name in server sentinel dashboard; do file=secrets/$name-admin.password\n" +
		"cmp vedette-deploy/$file hosts/$host/etc/vedette/$file; if cmp -s old/$file vedette-deploy/$file; then exit 1; fi; done; done")
}

func rotateAdminPassword(t *testing.T, f *hosts.Fleet) {
	f.Run("cp -a vedette-deploy old; ssh 10.0.0.3 systemctl stop vedette-server")
	f.Fails("vedette rotate admin", "needs every host", "10.0.0.3:6379")
	f.Run("diff -r old vedette-deploy; ssh 10.0.0.3 systemctl start vedette-server")
	f.AwaitHealthy()
	f.Fails(`vedette rotate admin --install-command '[ {host} = 10.0.0.1 ] || { kill -9 $PPID; exit; }; ssh {host} vedette install -'`, "Installing the bundle of 10.0.0.2")
	f.Fails("vedette rotate ca", "another rotation", "vedette rotate admin")
	f.Fails("vedette rotate admin --finish --force --wait 1s", "the host 10.0.0.2 has an earlier bundle", "ssh root@10.0.0.3 vedette install")
	f.Run("vedette status --profile old/profile | grep mymaster")

	// A host that gets its bundle while it is stopped must not keep the old passwords.
	f.Run("ssh 10.0.0.3 systemctl stop vedette-server vedette-sentinel; ssh 10.0.0.3 vedette install - < vedette-deploy/bundles/10.0.0.3.tar")
	f.Run(`vedette rotate admin | sed -n 's/^  //p' > next; grep -c . next | grep -x 2; bash -e next`)
	checkRevoked(f, "server", "6379", "admin")
	checkRevoked(f, "sentinel", "26379", "admin")
	f.Run("vedette rotate admin --finish | grep 'No rotation'")
	f.Fails("ssh 10.0.0.1 vedette install - < old/bundles/10.0.0.1.tar", "older than the installed")
	reinstall(f, "10.0.0.2")
}

func rotateInternalSecrets(t *testing.T, f *hosts.Fleet) {
	addBackupHost(f)
	f.Run("cp -a vedette-deploy old")
	undisturbed(t, f, func() {
		out := f.Run("vedette rotate internal")
		f.Fails("vedette rotate internal --finish --wait 1s", "the proxy ", "the process that backs up", "--force")
		f.Run(hosts.InstallBackup)
		f.Fails("vedette rotate internal --finish --wait 1s", "the proxy ")
		out += f.Run(harness.CodeOf(t, "how-to/by-hand.md", "Internal secrets", "")...)
		f.Run("cp -a vedette-deploy second")
		out += f.Run(killedRepeatedly("internal"), hosts.InstallApplication, hosts.InstallBackup, killedRepeatedly("internal --finish"))
		checkNoSecrets(t, f, out)
	})
	checkInternalSecrets(f)
	f.Run("vedette cli -e -h 10.0.0.1 -p 26379 sentinel desired mymaster get | grep -F '\"settings\":{},\"users\":[]'")
	f.Run("vedette failover --yes")
	reinstall(f, "10.0.0.3")
	checkBackupContinues(f)
}

func checkInternalSecrets(f *hosts.Fleet) {
	f.T.Helper()
	checkRevoked(f, "server", "6379", "replication sentinel local-proxy backup-host")
	checkRevoked(f, "sentinel", "26379", "peer local-proxy backup-host")
	f.Run(`for name in cluster-secret sentinel-peer.password server-sentinel.password server-replication.password; do
		if grep -rlFf old/secrets/$name hosts/*/etc/vedette* hosts/*/var/lib/*/*.conf; then exit 1; fi; done`)
}

// checkBackupContinues restarts the backup process, and waits until it has reported a current backup.
func checkBackupContinues(f *hosts.Fleet) {
	f.T.Helper()
	f.Run("ssh backup1 systemctl stop vedette-backup-mymaster", hosts.InstallBackup)
}

func replaceCA(t *testing.T, f *hosts.Fleet) {
	addBackupHost(f)
	f.Run("cp -a vedette-deploy old")
	const oldApplication = "vedette cli --profile old/application/profile -e -h 10.0.0.2 -p 6380 ping"
	undisturbed(t, f, func() {
		f.Fails("vedette rotate ca --reissue", "begin with: vedette rotate ca")
		f.Run("vedette rotate ca")
		f.Fails("vedette rotate ca --finish", "first run: vedette rotate ca --reissue")
		f.Fails("vedette rotate ca --reissue --wait 1s", "the host 10.0.0.1", "the proxy ", "the process that backs up")
		steps := harness.CodeOf(t, "how-to/by-hand.md", "The CA", "")
		f.Run(steps[0], oldApplication, "cp -a vedette-deploy step1")
		f.Run(steps[1], "vedette cli --profile step1/application/profile -e -h 10.0.0.2 -p 6380 ping", "cp -a vedette-deploy step2")
		checkNoSecrets(t, f, f.Run(steps[2]))
	})
	f.Run("vedette cli --profile step2/application/profile -e -h 10.0.0.2 -p 6380 ping")
	for _, host := range f.Hosts() {
		for _, port := range []string{"6379", "6380", "26379"} {
			// This client trusts the new CA, but has a certificate from the old one.
			f.Fails("vedette cli --profile step1/application/profile -e -h " + host + " -p " + port + " ping")
		}
	}
	f.Run(`for file in $(find vedette-deploy hosts/*/etc/vedette* -name ca.crt); do cmp $file vedette-deploy/tls/ca.crt; done
		grep -c BEGIN vedette-deploy/tls/ca.crt | grep -x 1; vedette init --renew`)
	reinstall(f, "10.0.0.3")
	checkBackupContinues(f)
}

// The master's host is lost permanently in the middle of each rotation, which then continues with its successor.
func loseHostDuringRotations(_ *testing.T, f *hosts.Fleet) {
	f.Run("cp -a vedette-deploy old")
	for _, steps := range [][]string{{"internal", "internal --finish"}, {"ca", "ca --reissue", "ca --finish", "ca --finish"}} {
		f.Run("vedette rotate "+steps[0]+" --ssh", hosts.InstallApplication)
		master := f.Master()
		f.Destroy(master)
		f.Fails("vedette rotate "+steps[1]+" --force", "needs every host")
		f.Run("vedette init --replace "+master, "ssh "+master+" vedette install - < vedette-deploy/bundles/"+master+".tar")
		for _, step := range steps[1:] {
			f.Run("vedette rotate "+step+" --ssh", hosts.InstallApplication)
		}
		f.Run("vedette rotate | grep 'No rotation'")
	}
	checkInternalSecrets(f)
}

// A witness has no data server, but needs all secrets. After the rotations, the deployment can be rebuilt.
func TestProceduresWithWitness(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	f := installWitnessFleet(t)
	addBackupHost(f)
	const onWitness = "ssh 10.0.0.3 vedette cli -h 10.0.0.3 -p 6380 "
	f.Run("cp -a vedette-deploy old; vedette init --client shop; cp vedette-deploy/clients/shop/client.crt shop.crt", onWitness+"set greeting hello")
	for _, step := range []string{"ca", "ca --reissue", "ca --finish", "ca --finish", "admin", "admin --finish", "internal", "internal --finish"} {
		f.Run("vedette rotate "+step+" --ssh", hosts.InstallBackup)
	}
	f.Fails("cmp shop.crt vedette-deploy/clients/shop/client.crt", "differ")
	checkInternalSecrets(f)
	checkRevoked(f, "sentinel", "26379", "admin")
	f.Run("ssh 10.0.0.3 'systemctl stop vedette-sentinel; systemctl start vedette-sentinel'")
	f.AwaitOutput(onWitness+"get greeting", "hello")

	checkBackupContinues(f)
	f.Destroy(f.Hosts()...)
	f.Run(harness.CodeOf(t, "how-to/rebuild.md", "After the loss of all hosts", "")...)
	f.AwaitOutput(onWitness+"get greeting", "hello")
	checkRevoked(f, "server", "6379", "admin local-proxy backup-host")
	checkRevoked(f, "sentinel", "26379", "admin local-proxy backup-host")
}
