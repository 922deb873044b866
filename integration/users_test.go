package integration

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// documentedUser returns a redis.conf user line with the permissions that docs/operations.md lists for
// role.
func documentedUser(t *testing.T, name, role string) string {
	t.Helper()
	text, err := os.ReadFile("../docs/operations.md")
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile("(?m)^\\| " + role + "[^\n]* \\| `([^`]+)` \\|$").FindSubmatch(text)
	if m == nil {
		t.Fatalf("docs/operations.md lists no permissions for %s", role)
	}
	return "user " + name + " on >pw " + strings.ReplaceAll(string(m[1]), `\|`, "|") + "\n"
}

// queryAs runs a command as user on a new connection. If the connection fails, as it can during a
// failover, the reply's raw field holds the error.
func queryAs(t *testing.T, p *process, user string, args ...string) reply {
	t.Helper()
	c := dial(t, p)
	defer c.c.Close()
	var r reply
	for _, command := range [][]string{{"AUTH", user, "pw"}, args} {
		_, err := c.c.Write(encode(command))
		if err == nil {
			r, err = c.read()
		}
		if err != nil {
			return reply{raw: err.Error()}
		}
	}
	return r
}

// The documented ACL permissions for sentinels, replicas and applications are sufficient on Vedette and
// Redis with the default user disabled. Writes and a planned failover succeed, and ACL LOG stays empty.
func TestDocumentedUsers(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"vedette", "redis-server"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := vedette
			if name != "vedette" {
				program = need(t, name)
			}
			lines := documentedUser(t, "sentinel", "a sentinel [(]") + documentedUser(t, "replica", "a replica") +
				documentedUser(t, "app", "an application") + "user admin on >pw ~* &* +@all\nuser default off\n"
			s := newSetWith(t, lines+"masteruser replica\nmasterauth pw\n", program, program)
			s.directives = fmt.Sprintf("sentinel auth-user %s sentinel\nsentinel auth-pass %s pw\n", setName, setName)
			s.addSentinels(vedette, 3)
			old, master := s.data[0], s.data[1]
			if r := queryAs(t, old, "app", "SET", "app:k", "v"); r.text != "OK" {
				t.Errorf("SET: %s", r.raw)
			}
			if r := queryAs(t, old, "app", "FLUSHALL"); !strings.HasPrefix(r.text, "NOPERM") {
				t.Errorf("FLUSHALL: %s", r.raw)
			}
			queryAs(t, old, "admin", "ACL", "LOG", "RESET")
			eventually(t, func() error { // the failOver helper does not authenticate
				m, err := queryMap(s.sentinels[0], "SENTINEL", "MASTER", setName)
				if err == nil && m["config-epoch"] == "0" {
					_, err = query(s.sentinels[0], "SENTINEL", "FAILOVER", setName)
				}
				return err
			})
			eventually(t, func() error {
				if r := queryAs(t, master, "admin", "ROLE"); len(r.elems) != 3 || r.elems[0].text != "master" || len(r.elems[2].elems) != 1 {
					return fmt.Errorf("the new master: %s", r.raw)
				}
				if r := queryAs(t, old, "admin", "INFO", "replication"); !strings.Contains(r.text, "master_link_status:up") {
					return fmt.Errorf("the old master: %s", r.text)
				}
				return nil
			})
			if r := queryAs(t, master, "app", "GET", "app:k"); r.text != "v" {
				t.Errorf("GET: %s", r.raw)
			}
			for _, p := range s.data {
				eventually(t, func() error { // reconfiguring a server's role disconnects its clients
					if r := queryAs(t, p, "admin", "ACL", "LOG"); r.raw != "*0\r\n" {
						return fmt.Errorf("ACL denials: %s", r.raw)
					}
					return nil
				})
			}
		})
	}
}
