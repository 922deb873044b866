package integration

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Whatever a sentinel accepts at run time it reads back after a restart: users, masters,
// settings and its own parameters, with values that a careless writer of the file, or a
// stricter reader, would stumble over. No cluster is formed: the file is all it has.
func TestSentinelReadsBackWhatItAccepted(t *testing.T) {
	t.Parallel()
	for _, seed := range []uint64{1, 2} {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			dir, port := t.TempDir(), freePort(t)
			file := filepath.Join(dir, "sentinel.conf")
			text := fmt.Sprintf("port %d\nbind 127.0.0.1\ndir %s\nsentinel deny-scripts-reconfig no\n"+
				"sentinel resolve-hostnames yes\nsentinel monitor m 127.0.0.1 %d 1\n", port, dir, freePort(t))
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			p := launch(t, vedette, port, dir, file, "--sentinel")
			p.waitReady()
			o := operator{rand.New(rand.NewPCG(seed, 1)), freePort(t)}
			c, taken := dial(t, p), 0
			for range 400 {
				if r := c.do(o.command()...); r.kind != '-' {
					taken++
				}
			}
			if taken < 100 {
				t.Errorf("only %d commands were accepted", taken)
			}
			before := kept(t, c, file)
			p.stop()
			p.start()
			p.waitReady()
			c = dial(t, p)
			eventually(t, func() error { // a host name is shown until it has been looked up
				after := kept(t, c, file)
				if lost, added := without(before, after), without(after, before); len(lost)+len(added) > 0 {
					return fmt.Errorf("lost: %q\nnew: %q", lost, added)
				}
				return nil
			})
		})
	}
}

// kept is what a sentinel says of itself, and what its file says.
func kept(t *testing.T, c *peer, file string) []string {
	t.Helper()
	if r := c.do("SENTINEL", "FLUSHCONFIG"); r.kind == '-' {
		t.Fatal(r.text)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	lines = append(lines, c.do("ACL", "LIST").strings()...)
	config := c.do("SENTINEL", "CONFIG", "GET", "*").strings()
	for i := 0; i+1 < len(config); i += 2 {
		lines = append(lines, config[i]+" is "+config[i+1])
	}
	for _, m := range c.do("SENTINEL", "MASTERS").elems {
		f := pairs(m)
		for _, name := range []string{"ip", "port", "quorum", "down-after-milliseconds", "parallel-syncs",
			"notification-script", "client-reconfig-script"} {
			lines = append(lines, f["name"]+" has "+name+" "+f[name])
		}
	}
	return lines
}

// operator gives commands that change what a sentinel keeps.
type operator struct {
	rng  *rand.Rand
	port int // nobody listens there
}

func (o operator) one(of ...string) string { return of[o.rng.IntN(len(of))] }

// text is anything a client may send.
func (o operator) text() string {
	var b strings.Builder
	for range o.rng.IntN(6) {
		b.WriteString(o.one("a", "B", "7", `"`, "'", `\`, " ", "\t", "\n", "\r", "\x00", "\xff", "é", "\u00a0", "“", "#", "(", ")", "|", "*"))
	}
	return b.String()
}

func (o operator) user() string   { return cmp.Or(o.text(), "u"+o.one("1", "2", "3")) }
func (o operator) master() string { return o.one("m", "m", "m2", `q"'`, "#x", "é") }

func (o operator) command() []string {
	switch o.rng.IntN(10) {
	case 0:
		return []string{"SENTINEL", "MONITOR", o.master(), o.one("127.0.0.1", "localhost", "::1"), strconv.Itoa(o.port), o.one("1", "3")}
	case 1:
		return []string{"SENTINEL", "REMOVE", o.one("m2", "#x"), "NOW"}
	case 2:
		return []string{"ACL", "DELUSER", "u" + o.one("1", "2", "3")}
	case 3:
		name := o.one("announce-ip", "announce-port", "sentinel-user", "sentinel-pass", "loglevel", "resolve-hostnames", "announce-hostnames")
		return []string{"SENTINEL", "CONFIG", "SET", name, o.one(o.text(), "26380", "warning", "yes", "no", "127.0.0.1")}
	case 4, 5, 6:
		words := []string{"ACL", "SETUSER", o.user()}
		for range o.rng.IntN(4) {
			words = append(words, o.rule())
		}
		return words
	}
	options := []string{"down-after-milliseconds", "failover-timeout", "parallel-syncs", "quorum", "notification-script",
		"client-reconfig-script", "pre-failover-script", "auth-user", "auth-pass", "master-reboot-down-after-period",
		"crash-down-after-milliseconds", "failover-min-interval", "empty-master-guard"}
	if o.rng.IntN(4) == 0 {
		return []string{"SENTINEL", "SET", o.master(), "rename-command", o.one(o.text(), "PING", "config"), cmp.Or(o.text(), "x")}
	}
	return []string{"SENTINEL", "SET", o.master(), o.one(options...), o.one(o.text(), "1", "5000", "yes", "no", "/bin/true")}
}

// rule is one of a user's.
func (o operator) rule() string {
	plain := []string{"on", "off", "nopass", "resetpass", "reset", "allkeys", "allchannels", "resetchannels", "+@all", "-@all",
		"+sentinel|masters", "-sentinel|raft", "+ping", "+@pubsub", "-@dangerous", "+sentinel", "(+ping ~a)", "clearselectors", "+ping|x"}
	return o.one(o.one(plain...), o.one(">", "#", "~", "&", "%R~", "+ping|", "(+ping &", "+", "-")+o.text())
}
