package integration

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// The tools of docs/tools.md work with our sentinels and with Redis's: they show a set that is
// well, move its master, and say what is wrong after a replica has died.
func TestToolsPage(t *testing.T) {
	t.Parallel()
	for name, bin := range map[string]string{"ours": vedette, "Redis's": "redis-server"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ours := bin == vedette
			own := duplicate(t, vedette) // --here asks all servers of the machine that run the same file
			s := newSet(t, own, own)
			s.program = own
			s.addSentinels(need(t, bin), 3)
			replica := s.data[1]

			s.healthy()
			args := []string{setName, "--yes"}
			if ours {
				args = append(args, "--to", replica.Addr(), "--here")
				s.elsewhere(args...)
			}
			if out, status := s.tool("failover", args...); status != 0 || !strings.Contains(out, replica.Addr()+" is the master now") {
				t.Fatalf("failover = %d\n%s", status, out)
			}
			if ours {
				s.healthy()
				s.paste(codeOf(t, "tools.md", "In short", "")[0])
				s.paste(codeOf(t, "tools.md", "status", "")[0])
			} else if out, status := s.tool("history"); status != 1 || !strings.Contains(out, "Redis's sentinels") {
				t.Errorf("history = %d\n%s", status, out)
			}
			var p admin.Snapshot
			s.look(&p)
			for _, n := range s.data {
				if n.Addr() != p.Masters[0].Addr {
					replica = n
				}
			}
			replica.Kill()
			eventually(t, func() error {
				out, status := s.look(&p)
				told := slices.ContainsFunc(p.Warnings, func(w admin.Warning) bool {
					return w.About == replica.Addr() && strings.HasPrefix(w.Text, "The replica "+replica.Addr()+" does not run")
				})
				if status != 1 || !told {
					return errors.New(out)
				}
				return nil
			})
			if out, status := s.tool("why"); status != 0 || !strings.Contains(out, replica.Addr()) {
				t.Errorf("why = %d\n%s", status, out)
			}
		})
	}
}

// tool runs a subcommand that asks the first sentinel.
func (s *set) tool(command string, args ...string) (out string, status int) {
	cmd := exec.Command(cmp.Or(s.program, vedette), append([]string{command, "--sentinel", s.sentinels[0].Addr(), "--timeout", patience.String()}, args...)...)
	cmd.Env = append(os.Environ(), s.env...)
	text, _ := cmd.CombinedOutput()
	return string(text), cmd.ProcessState.ExitCode()
}

// healthy waits until status finds nothing. On a busy machine it rightly finds, now and then, a
// server that has been silent for a second.
func (s *set) healthy() {
	s.t.Helper()
	eventually(s.t, func() error {
		if out, status := s.tool("status"); status != 0 || !strings.HasPrefix(out, "HEALTHY") {
			return fmt.Errorf("status = %d\n%s", status, out)
		}
		return nil
	})
}

func duplicate(t *testing.T, program string) string {
	t.Helper()
	other := filepath.Join(t.TempDir(), filepath.Base(program))
	if out, err := exec.Command("cp", program, other).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return other
}

// elsewhere runs failover --here as a program of which no server runs here: nothing happens.
func (s *set) elsewhere(args ...string) {
	s.t.Helper()
	cmd := exec.Command(duplicate(s.t, vedette), append([]string{"failover", "--sentinel", s.sentinels[0].Addr(), "--timeout", patience.String()}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "nothing to do") {
		s.t.Errorf("failover --here, elsewhere: %v: %s", err, out)
	}
}

func (s *set) look(p *admin.Snapshot) (out string, status int) {
	s.t.Helper()
	out, status = s.tool("status", "--json")
	*p = admin.Snapshot{}
	if err := json.Unmarshal([]byte(out), p); err != nil || len(p.Masters) == 0 {
		s.t.Fatalf("%v: %s", err, out)
	}
	return out, status
}

// paste runs the lines of a page, each of which has to succeed: status is waited for, as in
// [set.healthy]; the others have one try.
func (s *set) paste(block string) {
	s.t.Helper()
	block = fmt.Sprintf(`vedette() { until command vedette "$@"; do [[ $1 = status && $SECONDS -lt %.0f ]] || return; sleep 0.2; done; }`,
		patience.Seconds()) + "\n" + block
	cmd := exec.Command("bash", "-e")
	cmd.Stdin = strings.NewReader(strings.ReplaceAll(block, "127.0.0.1:26379", s.sentinels[0].Addr()))
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(vedette)+":"+os.Getenv("PATH"), "VEDETTE_SENTINELS="+s.sentinels[0].Addr(), "VEDETTE_TIMEOUT="+patience.String())
	if out, err := output(s.t, cmd, 3*patience); err != nil {
		s.t.Errorf("%v: %s\n%s", err, block, out)
	}
}

// vedette check finds what is wrong in a file, and, live, in what it names.
func TestCheckFindsEverything(t *testing.T) {
	t.Parallel()
	master := startVedette(t, "--requirepass", "secret")
	dir := t.TempDir()
	file := filepath.Join(dir, "sentinel.conf")
	text := "port 0\ndri " + dir + "\ndir " + dir + "\nsentinel monitor mymaster 127.0.0.1 " + strings.Split(master.Addr(), ":")[1] + " 2\n" +
		"sentinel auth-pass mymaster hush\nsentinel down-after-milliseconds other 5\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "redis.conf"), []byte("port 7000\nmaxmemory lots\nhttp-port 7000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	pasted := exec.Command("bash", "-c", codeOf(t, "tools.md", "check", "")[0])
	pasted.Dir, pasted.Env = dir, append(os.Environ(), "PATH="+filepath.Dir(vedette)+":"+os.Getenv("PATH"), "VEDETTE_TIMEOUT="+patience.String())
	if out, _ := output(t, pasted, patience); !strings.Contains(out, "fault  redis.conf:2  maxmemory") || !strings.Contains(out, "fault  redis.conf:3  http-port") || pasted.ProcessState.ExitCode() != 2 {
		t.Errorf("as the page has it: %s", out)
	}

	out, err := checkLive(file).Output()
	var findings []struct {
		Line                int
		Grade, Text, Remedy string
	}
	if jsonErr := json.Unmarshal(out, &findings); jsonErr != nil || err == nil {
		t.Fatalf("%v, %v: %s", err, jsonErr, out)
	}
	lines := map[int]bool{}
	for _, f := range findings {
		if f.Grade == "fault" {
			lines[f.Line] = true
		}
		if f.Remedy == "" {
			t.Errorf("no remedy for %q", f.Text)
		}
	}
	if len(lines) != 3 || !lines[2] || !lines[4] || !lines[6] || strings.Contains(string(out), "hush") {
		t.Errorf("faults in lines %v, want 2, 4 and 6, and no password: %s", lines, out)
	}
}
