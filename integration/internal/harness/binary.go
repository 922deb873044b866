package harness

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/checkout"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// Vedette is the path of the binary under test. [Main] sets it.
var Vedette string

// WithoutLineage is the last release whose sentinels record no replication history (lineage) in the
// Raft log.
const WithoutLineage = "e3a198b"

// Revision0 is the last release whose vedette init wrote revision 0 of the reference deployment.
const Revision0 = "f198edf"

// LatestRelease is the release from which users upgrade to the binary under test: 0.3.0.
const LatestRelease = "8997e38"

// Main is the TestMain of every end-to-end package. It builds the binary unless -binary is set.
func Main(m *testing.M) {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(defaultParallelism))
	}
	if *randomSeed == 0 { // chosen once, so that one value reproduces both the commands and the host size
		*randomSeed = rand.Uint64()%1_000_000 + 1
	}
	if err := runTests(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runTests sets [Vedette] and calls m.Run, whose result becomes the exit status when TestMain returns.
func runTests(m *testing.M) error {
	if err := checkHostSizeFlag(); err != nil {
		return err
	}
	if Vedette = *binary; Vedette == "" {
		dir, err := os.MkdirTemp("", "vedette-e2e")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		Vedette = filepath.Join(dir, "vedette")
		if err := buildShared("vedette", Vedette, func(shared string) error { return build(RepoPath("."), shared) }); err != nil {
			return fmt.Errorf("build vedette: %w", err)
		}
	}
	m.Run()
	return nil
}

// buildShared calls update for a binary in bin/test, one process at a time, so that only the first package
// of a run builds it. It copies the binary to path, where a later build cannot replace it.
func buildShared(name, path string, update func(shared string) error) error {
	shared := RepoPath("bin/test/" + name)
	if err := os.MkdirAll(filepath.Dir(shared), 0o755); err != nil {
		return err
	}
	lock, err := os.Create(shared + ".lock")
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	if err := update(shared); err != nil {
		return err
	}
	// A file that this process writes could be inherited by a concurrent fork, and fail with ETXTBSY.
	return exec.Command("install", shared, path).Run()
}

// build builds the module in dir. It uses the tests' flags, so that packages come from the build cache.
func build(dir, output string, flags ...string) error {
	cmd := exec.Command("go", slices.Concat([]string{"build", "-pgo=off", "-o", output}, flags, []string{"."})...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// BuildTool builds the program in a directory of the repository, and returns its path.
func BuildTool(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), filepath.Base(dir))
	Must(t, buildShared(filepath.Base(dir), path, func(shared string) error { return build(RepoPath(dir), shared) }))
	return path
}

// BuildWithFailpoints builds a binary in which the variable VEDETTE_MISTAKE enables a seeded bug.
func BuildWithFailpoints(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "vedette")
	Must(t, buildShared("vedette-failpoints", path, func(shared string) error { return build(RepoPath("."), shared, "-tags=failpoints") }))
	return path
}

// BuildRelease builds an earlier commit of this repository. It uses the current go.mod, whose
// dependencies are already downloaded.
func BuildRelease(t *testing.T, commit string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "earlier")
	Must(t, buildShared("vedette-"+commit, path, func(shared string) error {
		if _, err := os.Stat(shared); err == nil {
			return nil
		}
		return build(CheckOut(t, commit), shared)
	}))
	return path
}

// CheckOut returns a directory with the files of a commit, and the current go.mod.
func CheckOut(t *testing.T, commit string) string {
	t.Helper()
	git := Need(t, "git")
	if exec.Command(git, "-C", RepoPath("."), "cat-file", "-e", commit+"^{commit}").Run() != nil {
		skip.Missing(t, "commit "+commit+", from a full clone")
	}
	dir := t.TempDir()
	archive := exec.Command("git", "archive", commit)
	archive.Dir = RepoPath(".")
	unpack := exec.Command("tar", "x", "-C", dir)
	var err error
	if unpack.Stdin, err = archive.StdoutPipe(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(archive.Start(), unpack.Run(), archive.Wait()); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		b, err := os.ReadFile(RepoPath(name))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Need skips the test unless the program is installed.
func Need(t *testing.T, program string) string {
	t.Helper()
	return skip.WithoutProgram(t, program)
}

// RepoPath returns the absolute path of a file in the repository, such as docs/concepts/proxy.md.
func RepoPath(name string) string { return checkout.Path(name) }
