package integration

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// userOfManual is the line of redis.conf for a user whose rights docs/operations.md lists.
func userOfManual(t *testing.T, name, who string) string {
	t.Helper()
	text, err := os.ReadFile("../docs/operations.md")
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile("(?m)^\\| " + who + "[^\n]* \\| `([^`]+)` \\|$").FindSubmatch(text)
	if m == nil {
		t.Fatalf("docs/operations.md has no rights for %s", who)
	}
	return "user " + name + " on >pw " + strings.ReplaceAll(string(m[1]), `\|`, "|") + "\n"
}

// as is the reply to a user's command, on a connection of its own. A failover may end the
// connection: then raw says so.
func as(t *testing.T, p *process, user string, args ...string) reply {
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

// A sentinel, a replica and an application do all they have to with the rights that the manual
// gives them, on our servers and on Redis's, while everybody else is shut out: a planned
// failover takes the old master back, an application writes, and nothing was refused.
func TestUsersOfManual(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"vedette", "redis-server"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := vedette
			if name != "vedette" {
				program = need(t, name)
			}
			lines := userOfManual(t, "sentinel", "a sentinel [(]") + userOfManual(t, "replica", "a replica") +
				userOfManual(t, "app", "an application") + "user admin on >pw ~* &* +@all\nuser default off\n"
			s := newSetWith(t, lines+"masteruser replica\nmasterauth pw\n", program, program)
			s.directives = fmt.Sprintf("sentinel auth-user %s sentinel\nsentinel auth-pass %s pw\n", setName, setName)
			s.addSentinels(vedette, 3)
			old, master := s.data[0], s.data[1]
			if r := as(t, old, "app", "SET", "app:k", "v"); r.text != "OK" {
				t.Errorf("SET: %s", r.raw)
			}
			if r := as(t, old, "app", "FLUSHALL"); !strings.HasPrefix(r.text, "NOPERM") {
				t.Errorf("FLUSHALL: %s", r.raw)
			}
			as(t, old, "admin", "ACL", "LOG", "RESET")
			eventually(t, func() error { // failOver would not log in
				m, err := askMap(s.sentinels[0], "SENTINEL", "MASTER", setName)
				if err == nil && m["config-epoch"] == "0" {
					_, err = ask(s.sentinels[0], "SENTINEL", "FAILOVER", setName)
				}
				return err
			})
			eventually(t, func() error {
				if r := as(t, master, "admin", "ROLE"); len(r.elems) != 3 || r.elems[0].text != "master" || len(r.elems[2].elems) != 1 {
					return fmt.Errorf("the new master: %s", r.raw)
				}
				if r := as(t, old, "admin", "INFO", "replication"); !strings.Contains(r.text, "master_link_status:up") {
					return fmt.Errorf("the old master: %s", r.text)
				}
				return nil
			})
			if r := as(t, master, "app", "GET", "app:k"); r.text != "v" {
				t.Errorf("GET: %s", r.raw)
			}
			for _, p := range s.data {
				eventually(t, func() error { // a server that is told its role again hangs up
					if r := as(t, p, "admin", "ACL", "LOG"); r.raw != "*0\r\n" {
						return fmt.Errorf("refused: %s", r.raw)
					}
					return nil
				})
			}
		})
	}
}
