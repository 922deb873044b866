package sentinel

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// passwordFile writes pass to a file, restarts the sentinel with "sentinel DIRECTIVE FILE", and returns
// the file's path.
func (x *testSentinel) passwordFile(directive, pass string) (file string) {
	t := x.w.t
	file = filepath.Join(t.TempDir(), "pass")
	writePassword(t, file, pass)
	ds, err := conf.Parse("sentinel.conf", "sentinel monitor m 10.0.1.1 6379 2\nsentinel "+directive+" "+file+"\n")
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewConf("", ds)
	if err != nil {
		t.Fatal(err)
	}
	x.tune = func(to *Config) {
		to.Elsewhere, to.NodePasswords, to.ClusterSecret = c.Config.Elsewhere, c.Config.NodePasswords, c.Config.ClusterSecret
	}
	x.kill()
	x.start()
	return file
}

func writePassword(t *testing.T, file, pass string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(pass+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Rotating a password first in the sentinels' files and then on the data nodes causes no SDOWN, even if
// connections drop. In the reverse order, the sentinels are locked out until their files are updated,
// but start no failover.
func TestPasswordRotation(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		var files []string
		for _, x := range w.sentinels {
			files = append(files, x.passwordFile("auth-pass-file m", "one"))
		}
		for _, n := range w.set.nodes {
			n.setPassword("one")
		}
		healthy := func() bool {
			return !slices.ContainsFunc(w.sentinels, func(x *testSentinel) bool {
				m := x.master()
				return m["flags"] != "master" || m["num-slaves"] != "2" || m["trouble"] != ""
			})
		}
		w.await(10*time.Second, "authentication with the password files", healthy)
		before := len(w.events())
		for _, file := range files {
			writePassword(t, file, "two")
			time.Sleep(3 * time.Second)
		}
		for _, n := range w.set.nodes {
			n.setPassword("one") // force a reconnect while the node has the old password
			time.Sleep(3 * time.Second)
			n.setPassword("two")
			time.Sleep(3 * time.Second)
		}
		if !healthy() {
			t.Errorf("after the change:\n%s", w.state())
		}
		for _, e := range w.events()[before:] {
			if strings.Contains(e, "down") || strings.Contains(e, "trouble") {
				t.Errorf("while the password changed: %s", e)
			}
		}
		for _, n := range w.set.nodes {
			n.setPassword("three")
		}
		time.Sleep(10 * time.Second)
		if w.count("denied") == 0 || w.count("+try-failover") != 0 {
			t.Errorf("locked out:\n%s", strings.Join(w.events(), "\n"))
		}
		for _, file := range files {
			writePassword(t, file, "three")
		}
		w.await(5*time.Second, "login with the third password", healthy)
	})
}

// A running sentinel cluster can enable and then rotate cluster-secret one member at a time. The
// rotation causes no peer SDOWN or loss of quorum.
func TestSecretRotation(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		required := func() bool {
			return !slices.ContainsFunc(w.sentinels, func(x *testSentinel) bool {
				return x.s.quorum.Status().Secret != quorum.SecretRequired || x.master()["num-other-sentinels"] != "2"
			})
		}
		var files []string
		for _, x := range w.sentinels {
			files = append(files, x.passwordFile("cluster-secret-file", "sixteen characters"))
			time.Sleep(5 * time.Second)
		}
		w.await(20*time.Second, "required", required)
		before := len(w.events())
		for i, file := range files {
			writePassword(t, file, "sixteen other characters")
			time.Sleep(5 * time.Second)
			if s := w.sentinels[0].s.quorum.Status(); !s.Formed || i < 2 && s.Secret != quorum.SecretChanging {
				t.Errorf("after %d of 3: %+v", i+1, s)
			}
		}
		w.await(20*time.Second, "required again", required)
		w.set.nodes[0].kill()
		w.await(10*time.Second, "failover", func() bool { return w.count("+switch-master") > 0 })
		for _, e := range w.events()[before:] {
			if strings.Contains(e, "down sentinel") || strings.Contains(e, "no-quorum") {
				t.Errorf("while the secret changed: %s", e)
			}
		}
	})
}

// The handshake uses the renamed AUTH and CLIENT commands for data nodes, and the standard names for
// peers.
func TestHandshake(t *testing.T) {
	s := &Sentinel{id: strings.Repeat("0123456789", 4), config: Config{RequirePass: "ours"}}
	node := failover.Greeting{User: "u", Pass: "p", Auth: "LOGIN", Client: "GUEST", Subscribe: "LISTEN"}
	for _, c := range []struct {
		node failover.Node
		want string
	}{
		{failover.Node{Master: "m"}, "[[LOGIN u p] [GUEST SETNAME sentinel-01234567-cmd]]"},
		{failover.Node{Sentinel: "x"}, "[[AUTH ours] [CLIENT SETNAME sentinel-01234567-cmd]]"},
	} {
		l := link.New(c.node, link.Command, "", link.Env{})
		set := &linkSettings{Connect: failover.Connect{Greeting: node}}
		var args [][]any
		for _, first := range s.handshake(l, set) {
			args = append(args, first.Args)
		}
		if got := fmt.Sprint(args); got != c.want {
			t.Errorf("%+v: %s, want %s", c.node, got, c.want)
		}
	}
}
