package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// A Redis replica of a Vedette master has no search indexes, so it is not the source of a snapshot, even
// if the operator names it.
func TestSnapshotIsNotTakenFromAnotherProduct(t *testing.T) {
	t.Parallel()
	master := startVedette(t, "--repl-diskless-sync-delay", "0")
	c := dial(t, master)
	c.do("FT.CREATE", "names", "ON", "HASH", "SCHEMA", "first", "TEXT")
	redis := startRedis(t, "--replicaof", "127.0.0.1", strconv.Itoa(master.Port))
	c.do("SET", "key", "value")
	eventually(t, func() error {
		if out := fmt.Sprint(c.do("INFO", "replication")); !strings.Contains(out, "state=online") {
			return fmt.Errorf("the replica is not online: %s", out)
		}
		return nil
	})
	for _, named := range []*process{master, redis} {
		if out := newBackupTool(t, "--server", named.Addr()).must("create"); !strings.Contains(out, "from "+master.Addr()) {
			t.Errorf("--server %s: %s", named.Addr(), out)
		}
	}
}

// With an unencrypted backup, a rebuild warns about passwords. It can be repeated, and never overwrites a
// host from before it. A backup without the permission to read the users succeeds with a warning.
func TestLongRebuildFromPlainBackup(t *testing.T) {
	needLong(t)
	t.Parallel()
	need(t, "jq")
	need(t, "zstd")
	f := installedFleet(t)
	f.changeSinceInit()
	f.run("vedette backup create store", "vedette user delete shop", "vedette restore store --dry-run | grep 'lacks users or settings of the backup: user shop'",
		"tail -n +2 store/config/* | zstd -d > stored.json; grep -q shop stored.json; ! grep -E '[0-9a-f]{64}|'$(cat replication.password) stored.json",
		"for n in 1 2 3; do vedette cli -e -h 10.0.0.$n -p 26379 acl setuser admin '-sentinel|backup-config'; done",
		"vedette backup create bare 2>&1 | grep 'not backed up.*backup-config'")
	// An empty deployment is backed up meanwhile. Neither its data nor its users are rebuilt.
	for _, host := range f.hosts() {
		f.destroy(host)
	}
	f.run("for n in 1 2 3; do ssh 10.0.0.$n vedette install - < vedette-deploy/bundles/10.0.0.$n.tar; done",
		"vedette backup create store; vedette backup list store --json | jq -e .loss")
	f.run("ssh 10.0.0.1 'systemctl kill vedette-server vedette-sentinel; systemctl disable vedette-server vedette-sentinel'")
	f.destroy("10.0.0.2")
	f.destroy("10.0.0.3")
	f.run("vedette init --rebuild --from bare | grep 'has no users and settings'", "cp application.password vedette-deploy/application/secrets/server-default.password")
	out := f.run("vedette init --rebuild --from store")
	for _, want := range []string{"no password hashes", `"shop" has its permissions but no password`, "default was changed"} {
		if !strings.Contains(out, want) {
			t.Errorf("no warning %q", want)
		}
	}
	f.fails("ssh 10.0.0.1 vedette install - < vedette-deploy/bundles/10.0.0.1.tar", "before the deployment was rebuilt")
	f.run("rm -r hosts/10.0.0.1")
	f.fails("(cat vedette-deploy/bundles/10.0.0.1.tar | head -c -1600) | ssh 10.0.0.1 vedette install -")
	f.run("for n in 1 2; do ssh 10.0.0.$n vedette install - < vedette-deploy/bundles/10.0.0.$n.tar; done")
	f.eventually(func() error { _, err := f.try(asApplication + "incr two-hosts"); return err })
	f.fails("vedette init --rebuild --from store", "still responds", "remaining bundles")
	f.run("ssh 10.0.0.3 vedette install - < vedette-deploy/bundles/10.0.0.3.tar", asApplication+"get shop:1 | grep pear",
		"vedette user set shop --new-password-file shop.password", asShop+"get shop:1 | grep pear", "vedette backup create store",
		"vedette backup list store --json | jq -e '.loss == null'")
	f.awaitHealthy()
}
