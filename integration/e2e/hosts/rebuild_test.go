package hosts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/integration/internal/transcript"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

const (
	viaProxy      = "VEDETTE_PROFILE= nsenter --net=hosts/app1/proc/1/ns/net vedette cli -e -p 6379 "
	asApplication = viaProxy + "--password-file application.password "
	asShop        = viaProxy + "--user shop --password-file shop.password "
)

// changeSinceInit gives a deployment what only its backup can bring back.
func changeSinceInit(f *hosts.Fleet) {
	f.Run("vedette user set shop on '~shop:*' +@all -@dangerous '(~other:* +get)' --new-password-file shop.password --generate",
		"vedette user set gone on && vedette user delete gone",
		"vedette config set maxmemory 300mb save '7200 5' && vedette config ignore hz",
		"vedette cli -e -h 10.0.0.1 -p 26379 sentinel set mymaster failover-timeout 45000",
		"vedette rotate-password --new-password-file application.password --generate --finish",
		"vedette rotate-password replication --new-password-file replication.password --generate --finish",
		asShop+"set shop:1 pear", asApplication+"ft.create names on hash prefix 1 name: schema first text")
}

// checkChanges verifies that the deployment has the effects of changeSinceInit, and is backed up.
func checkChanges(f *hosts.Fleet, location string) {
	f.T.Helper()
	f.AwaitHealthy()
	f.Run(asShop+"get shop:1 | grep pear", asApplication+"ft.info names", "vedette config diff",
		"vedette cli -h "+f.Hosts()[0]+" -p 26379 sentinel master mymaster | grep -A1 -x failover-timeout | grep 45000")
	f.Fails(asShop+"set other:1 x", "NOPERM")
	f.Fails(viaProxy+"--password-file vedette-deploy/application/secrets/server-default.password ping", "WRONGPASS")
	managed := f.Run("vedette cli -h " + f.Hosts()[0] + " -p 26379 sentinel desired mymaster get")
	for _, want := range []string{`"maxmemory":"314572800"`, `"save":"7200 5"`, `"shop"`, `"deleted_users":["gone"]`, `"name":"hz"`} {
		if !strings.Contains(managed, want) {
			f.T.Errorf("the sentinels do not manage %s", want)
		}
	}
	f.Run(asApplication + "set after " + f.Hosts()[0])
	awaitBackedUp(f, location, "after", f.Hosts()[0])
	f.Run("vedette backup list "+location+" --json | jq -e '.loss == null'", "vedette backup verify "+location+" --identity vedette-deploy/secrets/backup.key")
}

// awaitBackedUp waits until a restore of the latest data has a key with a value.
func awaitBackedUp(f *hosts.Fleet, location, key, value string) {
	f.T.Helper()
	f.Eventually(func() error {
		out, err := f.Try("rm -rf restored; vedette restore " + location + " --identity vedette-deploy/secrets/backup.key --match " + key +
			" --to-dir restored; grep -aF " + value + " restored/dump.rdb")
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// watchKey is an application that reads a key through the local proxy, and reconnects with the same
// password. The returned function stops it, and fails the test if it has seen the key missing.
func watchKey(f *hosts.Fleet, key string) (stop func()) {
	password, err := os.ReadFile(f.Dir + "/application.password")
	f.Check(err)
	ctx, cancel := context.WithCancel(f.T.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			conn, err := link.Dial(ctx, "tcp", hosts.LocalProxy, link.Options{Dial: f.Dialer("app1"), Password: strings.TrimSpace(string(password))})
			for ; err == nil; time.Sleep(20 * time.Millisecond) {
				v, failure := conn.Do(ctx, "GET", key)
				if err = failure; err != nil {
					conn.Close()
				} else if v.IsNull() {
					f.T.Errorf("an application has seen %s missing", key)
				}
			}
			if strings.Contains(err.Error(), "WRONGPASS") {
				f.T.Errorf("an application was locked out: %v", err)
			}
		}
	})
	stop = func() { cancel(); running.Wait() }
	f.T.Cleanup(stop)
	return stop
}

// All hosts are destroyed and rebuilt twice under an unchanged client: at the same addresses, and at new
// ones while an old host returns.
func TestRebuild(t *testing.T) {
	hosts.Need(t)
	harness.Parallel(t)
	harness.Need(t, "jq")
	f := hosts.Installed(t, "backup1")
	location := filepath.Join(f.Share, "store")
	f.Run(strings.ReplaceAll(harness.CodeOf(t, "how-to/rebuild.md", "Preparation", "")[0], "s3://backups/orders", location),
		"test -z \"$(grep -rl AGE-SECRET-KEY hosts/backup1/etc/vedette*)\"")
	changeSinceInit(f)
	stop := watchKey(f, "shop:1")
	f.Eventually(func() error { // no snapshot has these changes
		if out, _ := f.Try("vedette init --rebuild --dry-run"); !strings.Contains(out, "4 managed settings") && !strings.Contains(out, "3 managed settings") {
			return fmt.Errorf("the backup lacks the last rotation: %s", out)
		}
		return nil
	})
	awaitBackedUp(f, location, "shop:1", "pear")
	f.Run(asApplication + "set last written")
	awaitBackedUp(f, location, "last", "written")

	f.Destroy("10.0.0.1")
	f.Destroy("10.0.0.2")
	f.Fails("vedette init --rebuild", "still responds at 10.0.0.3:26379, 10.0.0.3:6379", "Nothing was changed")
	f.Destroy("10.0.0.3")
	f.Run("cp -r vedette-deploy/application/tls tls-before", "cp vedette-deploy/bundles/10.0.0.1.tar old.tar")
	rebuild := harness.CodeOf(t, "how-to/rebuild.md", "After the loss of all hosts", "")[0]
	f.Record("rebuild-hosts", f.Run(transcript.Echo(strings.TrimSuffix(rebuild, "vedette status\n"))))
	f.Run("vedette status || true")
	checkChanges(f, location)
	f.Run("cmp tls-before/ca.crt vedette-deploy/tls/ca.crt; cmp tls-before/client.crt vedette-deploy/application/tls/client.crt")
	f.Fails("ssh 10.0.0.1 vedette install - < old.tar", "older than the installed")
	f.CheckStarts(1)

	f.Kill("10.0.0.1")
	f.Run("ssh 10.0.0.1 systemctl disable vedette-server vedette-sentinel")
	f.Destroy("10.0.0.2")
	f.Destroy("10.0.0.3")
	f.Add("10.0.0.4", "10.0.0.5", "10.0.0.6")
	f.Run(harness.CodeOf(t, "how-to/rebuild.md", "New addresses", "")...)
	checkChanges(f, location)
	checkOldHostIsLockedOut(f, "10.0.0.1")
	f.RestartEverything()
	checkChanges(f, location)
	stop()
}

// checkOldHostIsLockedOut starts a host from before the rebuild, which takes no write and cannot log in.
func checkOldHostIsLockedOut(f *hosts.Fleet, host string) {
	f.T.Helper()
	master, onServer := f.Master(), "ssh "+host+" vedette cli -e -h "+host+" -p 6379 "
	f.Run("ssh " + host + " systemctl start vedette-server vedette-sentinel")
	f.Eventually(func() error { _, err := f.Try(onServer + "info server"); return err })
	f.Fails(onServer + "set stale write")
	for user, line := range map[string]string{"replication": "^masterauth ", "sentinel": "^sentinel auth-pass "} {
		f.Fails("grep -h '"+line+"' hosts/"+host+"/var/lib/*/*.conf | awk '{print $NF}' | tr -d '\"' > old.password; "+
			"vedette cli -e -h "+master+" -p 6379 --user "+user+" --password-file old.password ping", "WRONGPASS")
	}
	f.Run("vedette cli -h "+master+" -p 6379 info replication | grep connected_slaves:2",
		"ssh "+host+" systemctl disable --now vedette-server vedette-sentinel")
}

// The backup host follows a renewal and a rotation without a restart, and a change of options with one.
// A rebuild to an earlier time, with most keys missing, is no data loss; its hosts start in any order.
func TestBackupHost(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Parallel(t)
	harness.Need(t, "jq")
	f := hosts.Installed(t, "backup1")
	location := filepath.Join(f.Share, "store")
	f.Run("vedette init --backup "+location, hosts.InstallBackup, "cp vedette-deploy/application/secrets/server-default.password application.password",
		"vedette rotate-password backup-host --new-password-file new.password --generate | grep 'backup bundle'",
		"mv new.password vedette-deploy/secrets/server-backup-host.password", "vedette init --renew | grep backup.tar", hosts.InstallBackup,
		"vedette rotate-password backup-host --finish", "vedette failover mymaster --yes", asApplication+"set early bird")
	awaitBackedUp(f, location, "early", "bird")
	if n := f.Starts()["backup1 vedette-backup-mymaster"]; n != 1 {
		t.Errorf("the backup was started %d times", n)
	}
	early := time.Now().UTC().Format(time.RFC3339Nano)
	f.Run(asApplication+"mset a 1 b 2 c 3 d 4 late comer", "vedette init --backup "+location+" --backup-option '--every 12h'", hosts.InstallBackup+" | grep Restarting",
		"vedette backup create "+location+" --encrypt-to vedette-deploy/backup.pub",
		"vedette rotate-password admin --new-password-file admin.password --generate --finish",
		"vedette backup create "+location+" --encrypt-to vedette-deploy/backup.pub --data-password-file admin.password")
	f.Destroy(f.Hosts()...)
	f.Run("vedette init --rebuild --at "+early, "for n in 3 2 1; do ssh 10.0.0.$n vedette install - < vedette-deploy/bundles/10.0.0.$n.tar\n"+
		"vedette cli -h 10.0.0.$n -p 6379 --data-password-file admin.password get early | grep -E 'bird|MASTERDOWN|LOADING'; done")
	f.AwaitHealthy()
	f.Run(asApplication+"exists early late | grep -x 1", asApplication+"set after rebuild")
	awaitBackedUp(f, location, "after", "rebuild")
	f.Run("vedette backup list " + location + " --json | jq -e '.loss == null'")
}

// With an unencrypted backup, a rebuild warns about passwords. It can be repeated, and never overwrites a
// host from before it. A backup without the permission to read the users succeeds with a warning.
func TestRebuildFromPlainBackup(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Parallel(t)
	harness.Need(t, "jq")
	harness.Need(t, "zstd")
	f := hosts.Installed(t)
	changeSinceInit(f)
	f.Run("vedette backup create store", "vedette user delete shop", "vedette restore store --dry-run | grep 'lacks users or settings of the backup: user shop'",
		"tail -n +2 store/config/* | zstd -d > stored.json; grep -q shop stored.json; ! grep -E '[0-9a-f]{64}|'$(cat replication.password) stored.json",
		"for n in 1 2 3; do vedette cli -e -h 10.0.0.$n -p 26379 acl setuser admin '-sentinel|backup-config'; done",
		"vedette backup create bare 2>&1 | grep 'not backed up.*backup-config'")
	// An empty deployment is backed up meanwhile. Neither its data nor its users are rebuilt.
	f.Destroy(f.Hosts()...)
	f.Run("for n in 1 2 3; do ssh 10.0.0.$n vedette install - < vedette-deploy/bundles/10.0.0.$n.tar; done",
		"vedette backup create store; vedette backup list store --json | jq -e .loss")
	f.Kill("10.0.0.1")
	f.Run("ssh 10.0.0.1 systemctl disable vedette-server vedette-sentinel")
	f.Destroy("10.0.0.2")
	f.Destroy("10.0.0.3")
	f.Run("vedette init --rebuild --from bare | grep 'has no users and settings'", "cp application.password vedette-deploy/application/secrets/server-default.password")
	out := f.Run("vedette init --rebuild --from store")
	for _, want := range []string{"no password hashes", `"shop" has its permissions but no password`, "default was changed"} {
		if !strings.Contains(out, want) {
			t.Errorf("no warning %q", want)
		}
	}
	f.Fails("ssh 10.0.0.1 vedette install - < vedette-deploy/bundles/10.0.0.1.tar", "before the deployment was rebuilt")
	f.Destroy("10.0.0.1")
	f.Fails("(cat vedette-deploy/bundles/10.0.0.1.tar | head -c -1600) | ssh 10.0.0.1 vedette install -")
	f.Run("for n in 1 2; do ssh 10.0.0.$n vedette install - < vedette-deploy/bundles/10.0.0.$n.tar; done")
	f.Eventually(func() error { _, err := f.Try(asApplication + "incr two-hosts"); return err })
	f.Fails("vedette init --rebuild --from store", "still responds", "remaining bundles")
	f.Run("ssh 10.0.0.3 vedette install - < vedette-deploy/bundles/10.0.0.3.tar", asApplication+"get shop:1 | grep pear",
		"vedette user set shop --new-password-file shop.password", asShop+"get shop:1 | grep pear", "vedette backup create store",
		"vedette backup list store --json | jq -e '.loss == null'")
	f.AwaitHealthy()
}
