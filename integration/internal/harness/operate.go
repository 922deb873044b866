package harness

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/reference"
)

// WriteKeys writes 100 keys to master and waits until all replicas acknowledge them.
func (s *Set) WriteKeys(master *Process, prefix string) {
	s.T.Helper()
	c := Dial(s.T, master)
	for i := range 100 {
		c.Do("SET", fmt.Sprintf("%s:%d", prefix, i), strconv.Itoa(i))
	}
	if r := c.Do("WAIT", strconv.Itoa(len(s.Servers)-1), "15000"); r.Raw != fmt.Sprintf(":%d\r\n", len(s.Servers)-1) {
		s.T.Fatalf("WAIT: %q", r.Raw)
	}
}

// CheckKeys checks that p has the keys written by WriteKeys.
func (s *Set) CheckKeys(p *Process, prefix string) {
	s.T.Helper()
	c := Dial(s.T, p)
	for i := range 100 {
		if r := c.Do("GET", fmt.Sprintf("%s:%d", prefix, i)); r.Text != strconv.Itoa(i) {
			s.T.Fatalf("%s lost %s:%d: %q", p.Name, prefix, i, r.Raw)
		}
	}
}

// FailOver sends SENTINEL FAILOVER to Vedette sentinel p and returns the new master. It retries on
// NOQUORUM (a stalled host can leave Raft without a leader), INPROG and the error codes in retryCodes.
func (s *Set) FailOver(p *Process, retryCodes ...string) *Process {
	s.T.Helper()
	old, err := s.AgreedMaster()
	if err != nil {
		s.T.Fatal(err)
	}
	retryable := regexp.MustCompile(": (" + strings.Join(append(retryCodes, "NOQUORUM", "INPROG"), "|") + ") ")
	Eventually(s.T, func() error {
		if now, err := s.AgreedMaster(); err == nil && now != old {
			return nil // an earlier attempt succeeded despite its error
		}
		_, err := Query(p, "SENTINEL", "FAILOVER", MasterName)
		if err != nil && !retryable.MatchString(err.Error()) {
			s.T.Fatal(err)
		}
		return err
	})
	return s.AwaitMaster(old)
}

// SetNoLoss enables or disables no-loss mode. The change may take effect after it returns.
func (s *Set) SetNoLoss(value string) {
	s.T.Helper()
	s.noLoss = value == "yes"
	Eventually(s.T, func() error {
		_, err := Query(s.Sentinels[0], "SENTINEL", "SET", MasterName, "no-loss", value)
		if err != nil && strings.Contains(err.Error(), "NOTYET") {
			return nil
		}
		return err
	})
}

// SentinelCommand sends a state-changing SENTINEL subcommand and retries until it succeeds. On a busy
// host it can fail because a Raft election is in progress.
func (s *Set) SentinelCommand(sentinel int, args ...string) {
	s.T.Helper()
	Eventually(s.T, func() error {
		_, err := Query(s.Sentinels[sentinel], append([]string{"SENTINEL"}, args...)...)
		if err != nil && strings.Contains(err.Error(), "Duplicate master name") {
			return nil // an earlier attempt was committed
		}
		return err
	})
}

// SwapReplica restarts a replica with bin, and waits until its master link is up.
func (s *Set) SwapReplica(p *Process, bin string) {
	s.T.Helper()
	p.Replace(bin)
	Eventually(s.T, func() error {
		r, err := Query(p, "INFO", "replication")
		if err == nil && !strings.Contains(r.Text, "master_link_status:up") {
			err = errors.New(r.Text)
		}
		return err
	})
}

// Tool runs a vedette subcommand against the first sentinel, with a timeout for a busy host.
func (s *Set) Tool(command string, args ...string) (out string, status int) {
	s.T.Helper()
	args = append([]string{command, "--sentinel", s.Sentinels[0].Addr(), "--timeout", WaitTimeout.String()}, args...)
	return s.run(exec.Command(cmp.Or(s.CLIBinary, Vedette), args...))
}

// run runs a tool as the administrator, and returns its combined output and exit status.
func (s *Set) run(cmd *exec.Cmd, env ...string) (string, int) {
	s.T.Helper()
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.Env = slices.Concat(os.Environ(), s.profileEnv(adminUser, reference.SentinelAdmin, reference.ServerAdmin), env, s.Env)
	Must(s.T, startOn(s.spec.hub, cmd.Start))
	_ = cmd.Wait() // its outcome is in cmd.ProcessState
	return out.String(), cmd.ProcessState.ExitCode()
}

// RunTool is like [Set.Tool], but selects the sentinel through the environment, so it suits nested
// subcommands. Its timeout is short, so it also suits frozen servers.
func (s *Set) RunTool(command ...string) (out string, status int) {
	s.T.Helper()
	return s.run(exec.Command(Vedette, command...), "VEDETTE_SENTINELS="+s.Sentinels[0].Addr(), "VEDETTE_TIMEOUT=5s")
}

// MustTool runs a subcommand that must succeed and print all of want.
func (s *Set) MustTool(want []string, command ...string) string {
	s.T.Helper()
	out, status := s.RunTool(command...)
	if status != 0 || missingText(out, want...) != "" {
		s.T.Fatalf("vedette %s: exit status %d, want 0 and %q:\n%s", strings.Join(command, " "), status, want, out)
	}
	return out
}

// RefusedTool runs a subcommand that must fail with a message that contains want.
func (s *Set) RefusedTool(want string, command ...string) {
	s.T.Helper()
	if out, status := s.RunTool(command...); status == 0 || missingText(out, want) != "" {
		s.T.Errorf("vedette %s: exit status %d, want a failure with %q:\n%s", strings.Join(command, " "), status, want, out)
	}
}

// AwaitStatus waits until vedette status exits with status and prints all of want.
func (s *Set) AwaitStatus(status int, want ...string) {
	s.T.Helper()
	Eventually(s.T, func() error {
		if out, got := s.RunTool("status"); got != status || missingText(out, want...) != "" {
			return fmt.Errorf("exit status %d, want %d and %q:\n%s", got, status, want, out)
		}
		return nil
	})
}

// AwaitHealthy waits until vedette status has no findings. On a busy host, it occasionally reports a
// server that really was unresponsive for a second.
func (s *Set) AwaitHealthy() {
	s.T.Helper()
	Eventually(s.T, func() error {
		if out, status := s.Tool("status"); status != 0 || !strings.HasPrefix(out, "HEALTHY") {
			return fmt.Errorf("status = %d\n%s", status, out)
		}
		return nil
	})
}

// StatusJSON runs vedette status --json, and decodes its output into p.
func (s *Set) StatusJSON(p *admin.Snapshot) (out string, status int) {
	s.T.Helper()
	out, status = s.Tool("status", "--json")
	*p = admin.Snapshot{}
	if err := json.Unmarshal([]byte(out), p); err != nil || len(p.Masters) == 0 {
		s.T.Fatalf("%v: %s", err, out)
	}
	return out, status
}

// SentinelSet runs SENTINEL SET on p. Committing it needs a majority, which can take several attempts
// on a busy host.
func SentinelSet(t *testing.T, p *Process, master, option, value string) {
	t.Helper()
	Eventually(t, func() error {
		_, err := Query(p, "SENTINEL", "SET", master, option, value)
		return err
	})
}
