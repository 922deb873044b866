package apply

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// testTeam is the operators alice and bob, the members h1 to h3, and the backup host b1. Each host is a directory below
// root, in which a false ssh runs the real shell programs. It has no locks, as after a laptop has slept.
type testTeam struct {
	*testing.T
	root       string
	file       *deployfile.File
	identities map[string]*operators.Identity
}

const falseSSH = `#!/bin/sh
[ "$1" = -G ] && exit
while [ "$1" != -- ]; do shift; done
[ ! -e "$ROOT/$2.down" ] || { echo "No route to host" >&2; exit 255; }
exec sh -c "$(printf %s "$3" | sed "s|/etc/vedette-operators|$ROOT/$2|g; s|/srv/test-backups|$ROOT/$2|g")"
`

func newTestTeam(t *testing.T) *testTeam {
	w := &testTeam{T: t, root: t.TempDir(), identities: map[string]*operators.Identity{}}
	for name, script := range map[string]string{"ssh": falseSSH, "sudo": "#!/bin/sh\nshift; exec \"$@\"", "runuser": "#!/bin/sh\nshift 3; exec \"$@\""} {
		w.must(os.WriteFile(w.path(name), []byte(script), 0o755))
	}
	t.Setenv("PATH", w.root+":"+os.Getenv("PATH"))
	t.Setenv("ROOT", w.root)
	text := "hosts: [h1, h2, h3]\nsets:\n  orders:\n    backup: {host: b1, to: /srv/test-backups}\noperators:\n"
	for _, name := range []string{"alice", "bob"} {
		//lint:ignore SA1019 operators have X25519 keys
		key, err := age.GenerateX25519Identity()
		w.must(err)
		locked, err := operators.ParseIdentities([]byte(key.String()), nil)
		w.must(err)
		w.identities[name], err = locked[0].Unlock()
		w.must(err)
		text += fmt.Sprintln("  -", key.Recipient(), name)
	}
	var err error
	w.file, err = deployfile.Parse([]byte(text), deployfile.Checks{Backup: func(*bundle.BackupSpec) error { return nil }})
	w.must(err)
	w.run("alice", false)
	return w
}

func (w *testTeam) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *testTeam) path(name string) string { return filepath.Join(w.root, name) }

// without calls do while ssh does not reach some hosts.
func (w *testTeam) without(hosts []string, do func()) {
	for _, name := range hosts {
		w.must(os.WriteFile(w.path(name+".down"), nil, 0o600))
		defer os.Remove(w.path(name + ".down"))
	}
	do()
}

func (w *testTeam) erase(names ...string) {
	for _, name := range names {
		w.must(os.RemoveAll(w.path(name)))
	}
}

func (w *testTeam) survey(e *executor) {
	for _, member := range w.file.Hosts {
		h := plan.Host{Err: "No route to host"}
		if _, err := os.Stat(w.path(member.Name + ".down")); err != nil {
			text, _ := os.ReadFile(w.path(member.Name + "/directory"))
			h = plan.Host{Survey: plan.Survey{Machine: member.Name, Copy: openCopy(text, nil).Number, CopyDigest: host.Digest(text)}}
		}
		e.state.Hosts[member.Name] = h
	}
	e.state.Now, e.state.New, e.state.Spec = time.Now(), e.dir.IsNew(), e.dir.Spec
	w.must(e.observeCopy())
}

// begin fetches an operator's directory, and returns a run before its first step.
func (w *testTeam) begin(operator string) *executor {
	w.Helper()
	team := &Team{File: w.file, Dir: w.path(operator), Pool: new(host.Pool), Progress: func(line string) { w.Log(operator, line) },
		Identify: func([]operators.Key) (*operators.Identity, error) { return w.identities[operator], nil }}
	w.Cleanup(team.Pool.Close)
	w.must(team.Fetch(w.Context(), FetchOptions{}))
	d, err := bundle.Open(team.Dir)
	if _, missing := os.Stat(filepath.Join(team.Dir, bundle.SpecFile)); missing != nil {
		d, err = bundle.New(team.Dir, w.file.Spec(), time.Now())
	}
	w.must(err)
	e := newExecutor(d, Options{Goal: plan.Goal{File: w.file}, Pool: team.Pool, Team: team, Progress: team.Progress})
	e.state.Record, err = readRecord(d)
	w.must(err)
	w.survey(e)
	return e
}

func (w *testTeam) save(e *executor) error {
	return execute(w.Context(), e, plan.Step{Action: plan.Save})
}

// run is a whole run that writes new bundles.
func (w *testTeam) run(operator string, newBackupKey bool) {
	w.Helper()
	e := w.begin(operator)
	e.NewBackupKey = newBackupKey
	w.must(w.save(e))
	w.must(e.shareAtEnd(w.Context()))
}

// expectKeys counts the backup keys that a fresh checkout gets.
func (w *testTeam) expectKeys(want int) {
	w.Helper()
	w.erase("bob")
	keys, err := w.begin("bob").dir.OptionalFile(bundle.IdentityFile)
	if got := strings.Count(string(keys), "AGE-SECRET-KEY-"); got != want || err != nil {
		w.Errorf("a fresh checkout has %d backup keys, want %d (%v)", got, want, err)
	}
}

func TestRunWithoutLocksKeepsANewerCopy(t *testing.T) {
	for _, hasSeenIt := range []bool{false, true} {
		w := newTestTeam(t)
		e := w.begin("alice")
		w.must(w.save(e))
		w.run("bob", true)
		if hasSeenIt {
			w.survey(e)
		}
		for range 4 { // until its numbers have passed bob's
			w.must(e.dir.Save(time.Now(), true))
			if err := w.save(e); err == nil || !strings.Contains(err.Error(), "another run has") {
				t.Errorf("a step: %v", err)
			}
		}
		if e.shareAtEnd(t.Context()) == nil {
			t.Error("the end of the run has stored a copy")
		}
		w.expectKeys(2)
		w.erase("h1", "h2", "h3")
		w.expectKeys(2)
	}
}

func TestBackupsHaveTheCopyThatASurvivorHasMissed(t *testing.T) {
	w := newTestTeam(t)
	w.without([]string{"h3"}, func() { w.run("alice", true) })
	w.erase("h1", "h2")
	w.expectKeys(2)
}

func TestLastCopyOfABackupKeyStays(t *testing.T) {
	w := newTestTeam(t)
	w.without([]string{"h3"}, func() { w.run("alice", true) })
	w.erase("h1", "h2")
	w.without([]string{"b1"}, func() { w.run("bob", false); w.run("bob", false) })
	w.run("bob", false)
	w.begin("alice")
	if kept, _ := filepath.Glob(w.path("alice/superseded/*/" + bundle.IdentityFile)); len(kept) != 1 {
		t.Error("the workstation has not kept its key")
	}
	w.erase("h1", "h2", "h3")
	w.expectKeys(2)
}

func TestBackupHostGetsNoKeyThatItsCopyLacks(t *testing.T) {
	w := newTestTeam(t)
	e := w.begin("alice")
	e.NewBackupKey = true
	w.must(w.save(e))
	w.must(e.shareBackupKey(t.Context(), "orders"))
	w.erase("h1", "h2", "h3")
	w.expectKeys(2)
}

// Any hosts may fail after the survey. The next operator still continues, and every key that was stored survives.
func TestFailedRunsKeepOneHistory(t *testing.T) {
	for seed := range uint64(3) {
		w, rng, keys := newTestTeam(t), rand.New(rand.NewPCG(seed, 0)), 1
		for range 2 {
			failing, next := "alice", "bob"
			if rng.IntN(2) == 0 {
				failing, next = next, failing
			}
			down := []string{"h1", "h2", "h3"}[:1+rng.IntN(3)]
			for range 1 + rng.IntN(3) {
				e := w.begin(failing)
				w.without(down, func() {
					if w.save(e) == nil || e.shareAtEnd(t.Context()) == nil {
						t.Errorf("seed %d: a run has succeeded without %v", seed, down)
					}
				})
			}
			w.run(next, true)
			keys++
			w.run(failing, false)
		}
		w.erase("h1", "h2", "h3")
		w.expectKeys(keys)
	}
}

func TestCopyFollowsOnlyOwnLinks(t *testing.T) {
	w := newTestTeam(t)
	w.must(os.Rename(w.path("alice/secrets"), w.path("volume")))
	for name, target := range map[string]string{"secrets": w.path("volume"), "elsewhere": w.root, ".#notes": "gone"} {
		w.must(os.Symlink(target, w.path("alice/"+name)))
	}
	w.run("alice", true)
	w.expectKeys(2)
	if _, err := os.Stat(w.path("bob/elsewhere")); err == nil {
		t.Error("the copy has files from outside the directory")
	}
}
