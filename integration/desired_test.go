package integration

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

	"github.com/vedette-ha/vedette/internal/desired"
)

// queryWithLogin logs in on a new connection and sends one command. login is "PASSWORD" or "USER PASSWORD".
func queryWithLogin(p *process, login string, args ...string) (reply, error) {
	conn, err := net.DialTimeout("tcp", p.Addr(), waitTimeout)
	if err != nil {
		return reply{}, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	if _, err := conn.Write(append(encode(append([]string{"AUTH"}, strings.Fields(login)...)), encode(args)...)); err != nil {
		return reply{}, err
	}
	br := bufio.NewReader(conn)
	var r reply
	for range 2 {
		if r, err = readReply(br); err != nil {
			return r, err
		}
		if strings.HasPrefix(r.raw, "-") {
			return r, fmt.Errorf("%s: %s", p.Addr(), strings.TrimSpace(r.raw))
		}
	}
	return r, nil
}

func canLogIn(p *process, login string) bool {
	_, err := queryWithLogin(p, login, "PING")
	return err == nil || strings.Contains(err.Error(), "NOPERM")
}

// newProtectedSet starts servers whose password is "old", with the extra configuration lines, and three
// sentinels without a password.
func newProtectedSet(t *testing.T, lines string, programs ...string) *replicaSet {
	t.Helper()
	s := newSetWith(t, "requirepass old\nmasterauth old\n"+lines, programs...)
	s.directives, s.env = "sentinel auth-pass "+setName+" old\n", []string{"VEDETTE_DATA_PASSWORD=old"}
	s.addSentinels(vedette, 3)
	s.awaitStatus(0)
	return s
}

// refusedTool runs a subcommand that must fail with a message that contains want.
func (s *replicaSet) refusedTool(want string, command ...string) {
	s.t.Helper()
	if out, status := s.runTool(command...); status == 0 || missingText(out, want) != "" {
		s.t.Errorf("vedette %s: exit status %d, want a failure with %q:\n%s", strings.Join(command, " "), status, want, out)
	}
}

// awaitSetting waits until a server has a value.
func awaitSetting(t *testing.T, p *process, login, name, want string) {
	t.Helper()
	eventually(t, func() error {
		r, err := queryWithLogin(p, login, "CONFIG", "GET", name)
		if got := pairs(r)[name]; err == nil && got != want {
			err = fmt.Errorf("%s on %s is %q, want %q", name, p.Addr(), got, want)
		}
		return err
	})
}

func (s *replicaSet) restartAll() {
	all := slices.Concat(s.data, s.sentinels)
	for _, p := range all {
		p.Kill()
	}
	for _, p := range all {
		p.restart()
	}
}

// checkRefusedChanges checks that invalid and unsafe changes reach no server. The last server is Redis.
func (s *replicaSet) checkRefusedChanges() {
	s.refusedTool("rejects the setting maxmemory-policy", "config", "set", "hz", "20", "maxmemory-policy", "sometimes")
	s.refusedTool(s.data[2].Addr()+" rejects the setting rescue-files", "config", "set", "rescue-files", "5")
	s.refusedTool("immutable", "config", "set", "databases", "4")
	s.refusedTool("+nonsense", "user", "set", "new", "on", "+nonsense")
	s.refusedTool("the sentinels, logged in as \"default\", would lose the permission +subscribe", "user", "set", "default", "resetchannels")
	s.refusedTool("the sentinels could not log in", "user", "set", "default", "resetpass", ">new")
	for _, p := range s.data {
		awaitSetting(s.t, p, "old", "hz", "10")
	}
}

// A user that was deleted only on the master is reported by every tool, and the advised command fixes it
// on Vedette and on Redis, also on a server that is down.
func TestDriftIsReportedAndManaged(t *testing.T) {
	t.Parallel()
	s := newProtectedSet(t, "user app on >app-secret ~app:* +@read +@write -@dangerous\n", vedette, vedette, need(t, "redis-server"))
	master, absent := s.data[0], s.data[1]
	s.mustTool([]string{"No differences on 3 servers"}, "config", "diff")
	if _, err := queryWithLogin(master, "old", "ACL", "DELUSER", "app"); err != nil {
		t.Fatal(err)
	}
	const drift = `The user "app" exists on 127.0.0.1:`
	s.awaitStatus(1, drift, "vedette user delete app --master "+setName)
	s.refusedTool(drift, "config", "diff")
	s.refusedTool("Warning: "+drift, "failover")
	eventually(t, func() error {
		if why, _ := query(s.sentinels[1], "SENTINEL", "WHY", setName); !strings.Contains(why.raw, drift) {
			return fmt.Errorf("SENTINEL WHY: %s", why.raw)
		}
		return nil
	})

	s.checkRefusedChanges()

	events := recordEvents(t, s.sentinels[0])
	absent.Kill()
	s.awaitStatus(1, "is not running")
	s.mustTool([]string{absent.Addr() + " not reachable"}, "user", "delete", "app")
	absent.restart()
	s.mustTool([]string{"applied and saved"}, "config", "set", "maxmemory", "1gb", "slowlog-log-slower-than", "-1")
	s.mustTool(nil, "user", "set", "shop", "on", ">shop-secret", "~shop:*", "+@all", "-@dangerous", "-wait")
	for _, p := range s.data {
		awaitSetting(t, p, "old", "maxmemory", "1073741824")
		eventually(t, func() error { _, err := queryWithLogin(p, "shop shop-secret", "PING"); return err })
		if canLogIn(p, "app app-secret") {
			t.Errorf("the deleted user logs in to %s", p.Addr())
		}
	}
	s.awaitStatus(0)
	listing := s.mustTool([]string{"app deleted managed", "shop on 1 password managed ~shop:* +@all -@dangerous -wait"}, "user", "list") +
		s.mustTool([]string{"maxmemory 1073741824 managed", "masterauth (hidden)"}, "config", "get", "max*", "masterauth")
	facts, _ := query(s.sentinels[0], "SENTINEL", "FACTS", setName)
	for _, p := range s.sentinels {
		listing += p.out.String()
	}
	if text := listing + facts.raw + strings.Join(events.seen(), "\n"); strings.Contains(text, "shop-secret") || strings.Contains(text, desired.Hash("shop-secret")) {
		t.Errorf("a secret is revealed:\n%s", text)
	}

	// Access to a sentinel is not enough.
	s.env = []string{"VEDETTE_DATA_PASSWORD=shop-secret"}
	s.refusedTool("NOPERM this change requires", "user", "set", "shop", "+@all", "--data-user", "shop")
	s.env = nil
	s.refusedTool("NOPERM this change requires", "config", "set", "hz", "20")

	// The servers keep the changes without the sentinels.
	for _, p := range slices.Concat(s.sentinels, s.data) {
		p.Kill()
	}
	for _, p := range s.data {
		p.restart()
		awaitSetting(t, p, "old", "maxmemory", "1073741824")
		if canLogIn(p, "app app-secret") || !canLogIn(p, "shop shop-secret") {
			t.Errorf("%s has not saved its users", p.Addr())
		}
	}
}

// The sentinels revert changes by hand until a setting is unset, and a difference can be ignored.
func TestLongManagedSettingsAreKept(t *testing.T) {
	needLong(t)
	t.Parallel()
	s := newProtectedSet(t, "", vedette, vedette)
	replica := s.data[1]
	byHand := func() {
		if _, err := queryWithLogin(replica, "old", "CONFIG", "SET", "maxmemory-policy", "allkeys-random"); err != nil {
			t.Fatal(err)
		}
	}
	s.mustTool(nil, "config", "set", "maxmemory-policy", "volatile-lru")
	for _, p := range s.sentinels { // any of them may be the leader
		p.Kill()
		p.restart()
	}
	byHand()
	awaitSetting(t, replica, "old", "maxmemory-policy", "volatile-lru")
	s.awaitStatus(0)
	s.mustTool(nil, "config", "unset", "maxmemory-policy")
	byHand()
	s.awaitStatus(1, "vedette config set maxmemory-policy volatile-lru")
	s.mustTool(nil, "config", "ignore", "maxmemory-policy")
	s.awaitStatus(0)
	s.refusedTool("allkeys-random", "config", "diff", "--all")
}

// A rotation of the one password that applications, replicas and sentinels share survives a server that
// misses all of it, a failover in the middle, and a restart of everything.
func TestLongRotatePassword(t *testing.T) {
	needLong(t)
	t.Parallel()
	s := newProtectedSet(t, "", vedette, vedette, need(t, "redis-server"), vedette)
	absent, file := s.data[3], filepath.Join(t.TempDir(), "password")
	absent.Kill()
	s.awaitStatus(1, "is not running")
	s.mustTool([]string{"The old password is still valid"}, "rotate-password", "--new-password-file", file, "--generate")
	text, _ := os.ReadFile(file)
	password := strings.TrimSpace(string(text))
	s.awaitStatus(1, "is being rotated")
	s.mustTool(nil, "failover", "--yes")
	for _, p := range s.data[:3] {
		if !canLogIn(p, "old") || !canLogIn(p, password) {
			t.Fatalf("%s does not accept both passwords", p.Addr())
		}
	}
	s.mustTool([]string{"only the new password"}, "rotate-password", "--finish")
	s.mustTool([]string{"No password rotation is in progress"}, "rotate-password", "--finish")
	s.mustTool([]string{"only the new password"}, "rotate-password", "--new-password-file", file, "--finish")

	s.env = []string{"VEDETTE_DATA_PASSWORD=" + password}
	check := func() {
		t.Helper()
		s.awaitStatus(0)
		for _, p := range s.data {
			if canLogIn(p, "old") || !canLogIn(p, password) {
				t.Errorf("%s does not accept only the new password", p.Addr())
			}
			awaitSetting(t, p, password, "requirepass", password)
			awaitNoOldPassword(t, p)
		}
	}
	absent.restart()
	check()
	s.restartAll()
	check()
}

// awaitNoOldPassword waits until the password "old" is gone from the server's configuration file.
func awaitNoOldPassword(t *testing.T, p *process) {
	t.Helper()
	eventually(t, func() error {
		text, err := os.ReadFile(p.Args[slices.IndexFunc(p.Args, func(arg string) bool { return strings.HasSuffix(arg, ".conf") })])
		if line := regexp.MustCompile(`(?m)^\w+ "?old"?$`).Find(text); line != nil {
			return fmt.Errorf("the configuration of %s has the line %s", p.Addr(), line)
		}
		return err
	})
}

// If the sentinels know only the hash of the default user's new password, they clear requirepass, without
// opening the server.
func TestRevokedRequirePassIsCleared(t *testing.T) {
	t.Parallel()
	s := newSetWith(t, "requirepass old\nuser admin on >admin ~* &* +@all\nmasteruser admin\nmasterauth admin\n", vedette, need(t, "redis-server"))
	s.directives = fmt.Sprintf("sentinel auth-user %s admin\nsentinel auth-pass %[1]s admin\n", setName)
	s.env = []string{"VEDETTE_DATA_USER=admin", "VEDETTE_DATA_PASSWORD=admin"}
	s.addSentinels(vedette, 3)
	s.awaitStatus(0)
	s.refusedTool("not a password of", "user", "set", "default", "<typo")
	s.mustTool(nil, "user", "set", "default", "<old", "#"+desired.Hash("new"))
	for _, p := range s.data {
		awaitSetting(t, p, "new", "requirepass", "")
		awaitNoOldPassword(t, p)
		p.Kill()
		p.restart()
		if !canLogIn(p, "new") || canLogIn(p, "old") || canLogIn(p, "default any") {
			t.Errorf("%s does not accept only the new password", p.Addr())
		}
	}
}

// If passwords come from a file, the rotation waits for the operator to update it, and both passwords stay
// valid when that happens.
func TestLongRotatePasswordInFile(t *testing.T) {
	needLong(t)
	t.Parallel()
	dir := t.TempDir()
	current, next := filepath.Join(dir, "current"), filepath.Join(dir, "next")
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(current, "old")
	write(next, "new")
	s := newSetWith(t, fmt.Sprintf("requirepass-file %s\nmasterauth-file %[1]s\n", current), vedette, vedette)
	s.directives, s.env = fmt.Sprintf("sentinel auth-pass-file %s %s\n", setName, current), []string{"VEDETTE_DATA_PASSWORD=old"}
	s.addSentinels(vedette, 3)
	s.awaitStatus(0)
	s.refusedTool("the password comes from "+current, "rotate-password", "--new-password-file", next, "--finish")
	write(current, "new")
	for _, p := range s.data {
		awaitSetting(t, p, "new", "requirepass", "new")
		if !canLogIn(p, "old") {
			t.Errorf("%s revoked the old password early", p.Addr())
		}
	}
	s.mustTool([]string{"only the new password"}, "rotate-password", "--finish")
	s.env = []string{"VEDETTE_DATA_PASSWORD=new"}
	s.restartAll()
	s.awaitStatus(0)
	if canLogIn(s.data[0], "old") {
		t.Error("the old password is still valid")
	}
}

// In a supervised cluster, one command changes every node, and one moves every master to another zone.
func TestLongManagedCluster(t *testing.T) {
	needLong(t)
	t.Parallel()
	c := startCluster(t, 3, "")
	s := &replicaSet{t: t, sentinels: startSentinelsFor(t, c.Nodes[0].Port)}
	var addrs []string
	for i, n := range c.Nodes {
		addrs = append(addrs, n.Addr())
		if _, err := queryAddr(n.Addr(), "CONFIG", "SET", "availability-zone", []string{"east", "west"}[i/3]); err != nil {
			t.Fatal(err)
		}
	}
	awaitShards(t, s.sentinels[0], addrs[:3]...)
	s.awaitStatus(0, addrs[3:]...)
	s.refusedTool("name the cluster "+setName, "config", "set", "hz", "20", "--master", setName+"/2")
	s.mustTool(addrs, "config", "set", "maxmemory-policy", "allkeys-lru")
	s.mustTool(addrs, "user", "set", "shop", "on", ">secret", "+ping", "--master", setName)
	s.mustTool(addrs[3:], "failover", setName, "--zone", "west", "--yes")
	awaitShards(t, s.sentinels[0], addrs[3:]...)
	s.mustTool([]string{"No differences on 6 servers"}, "config", "diff")
	for _, addr := range addrs {
		user, _ := queryAddr(addr, "ACL", "GETUSER", "shop")
		policy, _ := queryAddr(addr, "CONFIG", "GET", "maxmemory-policy")
		if !strings.Contains(user.raw, "+ping") || !strings.Contains(policy.raw, "allkeys-lru") {
			t.Errorf("%s has the user %q and the policy %q", addr, user.raw, policy.raw)
		}
	}
}
