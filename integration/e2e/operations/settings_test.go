package operations

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// queryWithLogin logs in on a new connection and sends one command. login is "PASSWORD" or "USER PASSWORD".
func queryWithLogin(p *harness.Process, login string, args ...string) (harness.Reply, error) {
	conn, err := net.DialTimeout("tcp", p.Addr(), harness.WaitTimeout)
	if err != nil {
		return harness.Reply{}, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(harness.WaitTimeout))
	if _, err := conn.Write(append(harness.Encode(append([]string{"AUTH"}, strings.Fields(login)...)), harness.Encode(args)...)); err != nil {
		return harness.Reply{}, err
	}
	br := bufio.NewReader(conn)
	var r harness.Reply
	for range 2 {
		if r, err = harness.ReadReply(br); err != nil {
			return r, err
		}
		if strings.HasPrefix(r.Raw, "-") {
			return r, fmt.Errorf("%s: %s", p.Addr(), strings.TrimSpace(r.Raw))
		}
	}
	return r, nil
}

func canLogIn(p *harness.Process, login string) bool {
	_, err := queryWithLogin(p, login, "PING")
	return err == nil || strings.Contains(err.Error(), "NOPERM")
}

// newProtectedSet starts servers whose password is "old", with the extra configuration lines, and three
// sentinels without a password.
func newProtectedSet(t *testing.T, lines string, programs ...string) *harness.Set {
	t.Helper()
	s := harness.StartSet(t, harness.Plain, harness.Servers(programs...), harness.ServerLines("requirepass old\nmasterauth old\n"+lines),
		harness.SentinelLines("sentinel auth-pass "+harness.MasterName+" old"))
	s.Env = []string{"VEDETTE_DATA_PASSWORD=old"}
	s.AwaitStatus(0)
	return s
}

// awaitSetting waits until a server has a value.
func awaitSetting(t *testing.T, p *harness.Process, login, name, want string) {
	t.Helper()
	harness.Eventually(t, func() error {
		r, err := queryWithLogin(p, login, "CONFIG", "GET", name)
		if got := harness.Pairs(r)[name]; err == nil && got != want {
			err = fmt.Errorf("%s on %s is %q, want %q", name, p.Addr(), got, want)
		}
		return err
	})
}

func restartAll(s *harness.Set) {
	all := slices.Concat(s.Servers, s.Sentinels)
	for _, p := range all {
		p.Kill()
	}
	for _, p := range all {
		p.Restart()
	}
}

// checkRefusedChanges checks that invalid and unsafe changes reach no server. The last server is Redis.
func checkRefusedChanges(s *harness.Set) {
	s.RefusedTool("rejects the setting maxmemory-policy", "config", "set", "hz", "20", "maxmemory-policy", "sometimes")
	s.RefusedTool(s.Servers[2].Addr()+" rejects the setting rescue-files", "config", "set", "rescue-files", "5")
	s.RefusedTool("immutable", "config", "set", "databases", "4")
	s.RefusedTool("+nonsense", "user", "set", "new", "on", "+nonsense")
	s.RefusedTool("the sentinels, logged in as \"default\", would lose the permission +subscribe", "user", "set", "default", "resetchannels")
	s.RefusedTool("the sentinels could not log in", "user", "set", "default", "resetpass", ">new")
	for _, p := range s.Servers {
		awaitSetting(s.T, p, "old", "hz", "10")
	}
}

// A user that was deleted only on the master is reported by every tool, and the advised command fixes it
// on Vedette and on Redis, also on a server that is down.
func TestDriftIsReportedAndManaged(t *testing.T) {
	harness.Parallel(t)
	s := newProtectedSet(t, "user app on >app-secret ~app:* +@read +@write -@dangerous\n", harness.Vedette, harness.Vedette, harness.Need(t, "redis-server"))
	master, absent := s.Servers[0], s.Servers[1]
	s.MustTool([]string{"No differences on 3 servers"}, "config", "diff")
	if _, err := queryWithLogin(master, "old", "ACL", "DELUSER", "app"); err != nil {
		t.Fatal(err)
	}
	const drift = `The user "app" exists on 127.0.0.1:`
	s.AwaitStatus(1, drift, "vedette user delete app --master "+harness.MasterName)
	s.RefusedTool(drift, "config", "diff")
	s.RefusedTool("Warning: "+drift, "failover")
	harness.Eventually(t, func() error {
		if why, _ := harness.Query(s.Sentinels[1], "SENTINEL", "WHY", harness.MasterName); !strings.Contains(why.Raw, drift) {
			return fmt.Errorf("SENTINEL WHY: %s", why.Raw)
		}
		return nil
	})

	checkRefusedChanges(s)

	events := harness.RecordEvents(t, s.Sentinels[0])
	absent.Kill()
	s.AwaitStatus(1, "is not running")
	s.MustTool([]string{absent.Addr() + " not reachable"}, "user", "delete", "app")
	absent.Restart()
	s.MustTool([]string{"applied and saved"}, "config", "set", "maxmemory", "1gb", "slowlog-log-slower-than", "-1")
	s.MustTool(nil, "user", "set", "shop", "on", ">shop-secret", "~shop:*", "+@all", "-@dangerous", "-wait")
	for _, p := range s.Servers {
		awaitSetting(t, p, "old", "maxmemory", "1073741824")
		harness.Eventually(t, func() error { _, err := queryWithLogin(p, "shop shop-secret", "PING"); return err })
		if canLogIn(p, "app app-secret") {
			t.Errorf("the deleted user logs in to %s", p.Addr())
		}
	}
	s.AwaitStatus(0)
	listing := s.MustTool([]string{"app deleted managed", "shop on 1 password managed ~shop:* +@all -@dangerous -wait"}, "user", "list") +
		s.MustTool([]string{"maxmemory 1073741824 managed", "masterauth (hidden)"}, "config", "get", "max*", "masterauth")
	facts, _ := harness.Query(s.Sentinels[0], "SENTINEL", "FACTS", harness.MasterName)
	for _, p := range s.Sentinels {
		listing += p.Out.String()
	}
	if text := listing + facts.Raw + strings.Join(events.Seen(), "\n"); strings.Contains(text, "shop-secret") || strings.Contains(text, desired.Hash("shop-secret")) {
		t.Errorf("a secret is revealed:\n%s", text)
	}

	// Access to a sentinel is not enough.
	s.Env = []string{"VEDETTE_DATA_PASSWORD=shop-secret"}
	s.RefusedTool("NOPERM this change requires", "user", "set", "shop", "+@all", "--data-user", "shop")
	s.Env = nil
	s.RefusedTool("NOPERM this change requires", "config", "set", "hz", "20")

	// The servers keep the changes without the sentinels.
	for _, p := range slices.Concat(s.Sentinels, s.Servers) {
		p.Kill()
	}
	for _, p := range s.Servers {
		p.Restart()
		awaitSetting(t, p, "old", "maxmemory", "1073741824")
		if canLogIn(p, "app app-secret") || !canLogIn(p, "shop shop-secret") {
			t.Errorf("%s has not saved its users", p.Addr())
		}
	}
}

// The sentinels revert changes by hand until a setting is unset, and a difference can be ignored.
func TestLongManagedSettingsAreKept(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := newProtectedSet(t, "", harness.Vedette, harness.Vedette)
	replica := s.Servers[1]
	byHand := func() {
		if _, err := queryWithLogin(replica, "old", "CONFIG", "SET", "maxmemory-policy", "allkeys-random"); err != nil {
			t.Fatal(err)
		}
	}
	s.MustTool(nil, "config", "set", "maxmemory-policy", "volatile-lru")
	for _, p := range s.Sentinels { // any of them may be the leader
		p.Kill()
		p.Restart()
	}
	byHand()
	awaitSetting(t, replica, "old", "maxmemory-policy", "volatile-lru")
	s.AwaitStatus(0)
	s.MustTool(nil, "config", "unset", "maxmemory-policy")
	byHand()
	s.AwaitStatus(1, "vedette config set maxmemory-policy volatile-lru")
	s.MustTool(nil, "config", "ignore", "maxmemory-policy")
	s.AwaitStatus(0)
	s.RefusedTool("allkeys-random", "config", "diff", "--all")
}

// A rotation of the one password that applications, replicas and sentinels share survives a server that
// misses all of it, a failover in the middle, and a restart of everything.
func TestLongRotatePassword(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := newProtectedSet(t, "", harness.Vedette, harness.Vedette, harness.Need(t, "redis-server"), harness.Vedette)
	absent, file := s.Servers[3], filepath.Join(t.TempDir(), "password")
	absent.Kill()
	s.AwaitStatus(1, "is not running")
	s.MustTool([]string{"The old password is still valid"}, "rotate-password", "--new-password-file", file, "--generate")
	text, _ := os.ReadFile(file)
	password := strings.TrimSpace(string(text))
	s.AwaitStatus(1, "is being rotated")
	s.MustTool(nil, "failover", "--yes")
	for _, p := range s.Servers[:3] {
		if !canLogIn(p, "old") || !canLogIn(p, password) {
			t.Fatalf("%s does not accept both passwords", p.Addr())
		}
	}
	s.MustTool([]string{"only the new password"}, "rotate-password", "--finish")
	s.MustTool([]string{"No password rotation is in progress"}, "rotate-password", "--finish")
	s.MustTool([]string{"only the new password"}, "rotate-password", "--new-password-file", file, "--finish")

	s.Env = []string{"VEDETTE_DATA_PASSWORD=" + password}
	check := func() {
		t.Helper()
		s.AwaitStatus(0)
		for _, p := range s.Servers {
			if canLogIn(p, "old") || !canLogIn(p, password) {
				t.Errorf("%s does not accept only the new password", p.Addr())
			}
			awaitSetting(t, p, password, "requirepass", password)
			awaitNoOldPassword(t, p)
		}
	}
	absent.Restart()
	check()
	restartAll(s)
	check()
}

// awaitNoOldPassword waits until the password "old" is gone from the server's configuration file.
func awaitNoOldPassword(t *testing.T, p *harness.Process) {
	t.Helper()
	harness.Eventually(t, func() error {
		text, err := os.ReadFile(p.ConfFile)
		if line := regexp.MustCompile(`(?m)^\w+ "?old"?$`).Find(text); line != nil {
			return fmt.Errorf("the configuration of %s has the line %s", p.Addr(), line)
		}
		return err
	})
}

// If the sentinels know only the hash of the default user's new password, they clear requirepass, without
// opening the server.
func TestRevokedRequirePassIsCleared(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.Servers(harness.Vedette, harness.Need(t, "redis-server")),
		harness.ServerLines("requirepass old\nuser admin on >admin ~* &* +@all\nmasteruser admin\nmasterauth admin"),
		harness.SentinelLines(fmt.Sprintf("sentinel auth-user %s admin\nsentinel auth-pass %[1]s admin\n", harness.MasterName)))
	s.Env = []string{"VEDETTE_DATA_USER=admin", "VEDETTE_DATA_PASSWORD=admin"}
	s.AwaitStatus(0)
	s.RefusedTool("not a password of", "user", "set", "default", "<typo")
	s.MustTool(nil, "user", "set", "default", "<old", "#"+desired.Hash("new"))
	for _, p := range s.Servers {
		awaitSetting(t, p, "new", "requirepass", "")
		awaitNoOldPassword(t, p)
		p.Kill()
		p.Restart()
		if !canLogIn(p, "new") || canLogIn(p, "old") || canLogIn(p, "default any") {
			t.Errorf("%s does not accept only the new password", p.Addr())
		}
	}
}

// If passwords come from a file, the rotation waits for the operator to update it, and both passwords stay
// valid when that happens.
func TestLongRotatePasswordInFile(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	dir := t.TempDir()
	current, next := filepath.Join(dir, "current"), filepath.Join(dir, "next")
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(current, "old")
	write(next, "new")
	s := harness.StartSet(t, harness.Plain, harness.Replicas(1),
		harness.ServerLines(fmt.Sprintf("requirepass-file %s\nmasterauth-file %[1]s\n", current)),
		harness.SentinelLines(fmt.Sprintf("sentinel auth-pass-file %s %s\n", harness.MasterName, current)))
	s.Env = []string{"VEDETTE_DATA_PASSWORD=old"}
	s.AwaitStatus(0)
	s.RefusedTool("the password comes from "+current, "rotate-password", "--new-password-file", next, "--finish")
	write(current, "new")
	for _, p := range s.Servers {
		awaitSetting(t, p, "new", "requirepass", "new")
		if !canLogIn(p, "old") {
			t.Errorf("%s revoked the old password early", p.Addr())
		}
	}
	s.MustTool([]string{"only the new password"}, "rotate-password", "--finish")
	s.Env = []string{"VEDETTE_DATA_PASSWORD=new"}
	restartAll(s)
	s.AwaitStatus(0)
	if canLogIn(s.Servers[0], "old") {
		t.Error("the old password is still valid")
	}
}

// In a supervised cluster, one command changes every node, and one moves every master to another zone.
func TestLongManagedCluster(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	c := harness.StartCluster(t, 3, "")
	s := harness.Monitor(t, c.Nodes[0].Port, harness.Plain)
	var addrs []string
	for i, n := range c.Nodes {
		addrs = append(addrs, n.Addr())
		if _, err := harness.QueryAddr(n.Addr(), "CONFIG", "SET", "availability-zone", []string{"east", "west"}[i/3]); err != nil {
			t.Fatal(err)
		}
	}
	harness.AwaitShards(t, s.Sentinels[0], addrs[:3]...)
	s.AwaitStatus(0, addrs[3:]...)
	s.RefusedTool("name the cluster "+harness.MasterName, "config", "set", "hz", "20", "--master", harness.MasterName+"/2")
	s.MustTool(addrs, "config", "set", "maxmemory-policy", "allkeys-lru")
	s.MustTool(addrs, "user", "set", "shop", "on", ">secret", "+ping", "--master", harness.MasterName)
	s.MustTool(addrs[3:], "failover", harness.MasterName, "--zone", "west", "--yes")
	harness.AwaitShards(t, s.Sentinels[0], addrs[3:]...)
	s.MustTool([]string{"No differences on 6 servers"}, "config", "diff")
	for _, addr := range addrs {
		user, _ := harness.QueryAddr(addr, "ACL", "GETUSER", "shop")
		policy, _ := harness.QueryAddr(addr, "CONFIG", "GET", "maxmemory-policy")
		if !strings.Contains(user.Raw, "+ping") || !strings.Contains(policy.Raw, "allkeys-lru") {
			t.Errorf("%s has the user %q and the policy %q", addr, user.Raw, policy.Raw)
		}
	}
}
