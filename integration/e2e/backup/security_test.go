package backup

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// documentedPermissions returns the ACL rules that docs/how-to/backup.md lists for a command.
func documentedPermissions(t *testing.T, command string) string {
	t.Helper()
	page, err := os.ReadFile(harness.RepoPath("docs/how-to/backup.md"))
	row := regexp.MustCompile("(?m)^\\| `" + command + "`[^|]*\\| `(\\+[^`]+)`").FindSubmatch(page)
	if row == nil {
		t.Fatalf("docs/how-to/backup.md lists no permissions for %s (%v)", command, err)
	}
	return string(row[1])
}

// All commands work with client certificates and the documented permissions.
func TestLongBackupWithTLSAndACLs(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	const reads = " on >secret +sentinel|masters +sentinel|master +sentinel|sentinels +sentinel|get-master-addr-by-name"
	s := harness.StartSet(t, harness.Plain, harness.With(reference.TLS), harness.PlaintextPorts, harness.Replicas(1),
		harness.ServerLines(debugConf,
			"user backup on >data-secret "+documentedPermissions(t, "backup create"),
			"user restore on >data-secret "+documentedPermissions(t, "restore"),
			"user match on >data-secret ~cart:* "+documentedPermissions(t, "restore --match")),
		harness.SentinelLines("tls-auth-clients yes",
			"user backup"+reads+" +sentinel|backup", "user restore"+reads+" +sentinel|history", "user match"+reads))
	master, replica := s.Servers[0], s.Servers[1]
	harness.AwaitReplica(t, master.Addr())
	anonymous := newBackupTool(t, "--sentinel", fmt.Sprint("127.0.0.1:", s.Sentinels[0].TLSPort), "--cacert", s.CAFile())
	as := func(user string, env ...string) backupTool {
		b := anonymous.on(slices.Concat(anonymous.source, []string{"--cert", s.CertFile(), "--key", s.CertFile(), "--user", user, "--data-user", user})...)
		b.env = append([]string{"VEDETTE_PASSWORD=secret", "VEDETTE_DATA_PASSWORD=data-secret"}, env...)
		return b
	}
	c := harness.Dial(t, master)
	c.Do("MSET", "cart:1", "a", "other", "b")
	run := as("backup").record()
	if out := as("backup").must("create"); strings.Contains(out, "not told") {
		t.Error(out)
	}
	c.Do("SET", "cart:2", "c", "EX", "100000")
	want := contentsOf(t, master.Addr())
	at := anonymous.mark(master.Addr())
	if status := run.Stop(); status != 0 || strings.Contains(run.Out.String(), "Cannot") {
		t.Errorf("backup run exited with %d", status)
	}
	c.Do("SET", "cart:2", "overwritten")
	as("match").must("restore", "--match", "cart:*")
	want.check(t, "--match", contentsOf(t, replica.Addr()))
	c.Do("FLUSHALL")
	as("restore").must("restore", "--at", at)
	want.check(t, "restore", contentsOf(t, replica.Addr()))

	for _, command := range []string{"create", "run", "restore"} {
		as("backup", "VEDETTE_PASSWORD=wrong").fails("(?i)password", command)
		as("backup", "VEDETTE_DATA_PASSWORD=wrong").fails("(?i)password", command)
	}
	anonymous.fails("certificate", "create")
	as("restore").fails(`\+psync`, "create")
	as("backup").fails("(?i)permission", "restore")
	as("match").fails("(?i)permission", "restore", "--match", "other")
}
