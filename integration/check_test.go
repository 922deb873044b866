package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// checkLive is vedette check --live, with time for a busy machine.
func checkLive(file string) *exec.Cmd {
	return exec.Command(vedette, "check", "--live", "--json", "--timeout", patience.String(), file)
}

// vedette check --live has nothing to say against users with exactly the rights of the manual, and
// names each right that is taken away. Nothing happens to the servers.
func TestCheckKnowsAllRights(t *testing.T) {
	t.Parallel()
	p := startVedette(t)
	host, port, _ := strings.Cut(p.Addr(), ":")
	for who, conf := range map[string]string{
		"a sentinel [(]": "port 0\nsentinel monitor m " + host + " " + port + " 2\nsentinel auth-user m u\nsentinel auth-pass m pw\n",
		"a replica":      "port 0\nreplicaof " + host + " " + port + "\nmasteruser u\nmasterauth pw\n",
	} {
		words := strings.Fields(userOfManual(t, "u", who))[1:]
		file := filepath.Join(t.TempDir(), "redis.conf")
		if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
			t.Fatal(err)
		}
		check := func(without string) string {
			t.Helper()
			args := []string{"redis-cli", "-p", port, "ACL", "SETUSER", "u", "reset"}
			for _, w := range words[1:] {
				if w != without {
					args = append(args, w)
				}
			}
			if out, err := output(t, exec.Command(vedette, args...), patience); err != nil || !strings.HasPrefix(out, "OK") {
				t.Fatalf("%q: %v %s", args, err, out)
			}
			out, _ := output(t, checkLive(file), patience)
			return out
		}
		if out := check(""); strings.Contains(out, "does not let") {
			t.Errorf("%s with all rights: %s", who, out)
		}
		for _, right := range words {
			if name, ok := strings.CutPrefix(right, "+"); ok && !strings.Contains(check(right), name) {
				t.Errorf("%s without %s: nothing says so", who, right)
			}
		}
	}
}

// No-loss operation and a cluster need one more right each.
func TestCheckKnowsRightsOfSettings(t *testing.T) {
	t.Parallel()
	p := startVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(freePort(t)))
	host, port, _ := strings.Cut(p.Addr(), ":")
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	conf := "port 0\nsentinel monitor m " + host + " " + port + " 2\nsentinel auth-user m u\nsentinel auth-pass m pw\nsentinel no-loss m yes\n"
	if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(userOfManual(t, "u", "a sentinel [(]"))[2:]
	for more, want := range map[string]string{"+ping": "noloss, cluster", "+noloss": "cluster", "+cluster": "noloss", "+@all": ""} {
		args := append([]string{"redis-cli", "-p", port, "ACL", "SETUSER", "u", "reset"}, append(words, more)...)
		if out, err := output(t, exec.Command(vedette, args...), patience); err != nil || !strings.HasPrefix(out, "OK") {
			t.Fatalf("%q: %v %s", args, err, out)
		}
		out, _ := output(t, checkLive(file), patience)
		_, lacks, _ := strings.Cut(out, "does not let the sentinels' user send ")
		if lacks, _, _ = strings.Cut(lacks, `"`); lacks != want {
			t.Errorf("with %s: it lacks %q, want %q\n%s", more, lacks, want, out)
		}
	}
}
