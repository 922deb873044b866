package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

func TestCommandConventions(t *testing.T) {
	// These names have one meaning wherever they are a flag's first name.
	meanings := map[string]string{"timeout": "`TIME` to wait for", "master": "master `NAME`", "sentinel": "sentinel addresses", "yes": "", "json": "JSON"}
	_, help, _ := run(t, "vedette", "--help")
	walkCommands(newApp(nil, Streams{}).Commands, "", func(path string, c *cli.Command) {
		words := strings.Fields(path)
		if c.Usage == "" || c.Description == "" || !strings.Contains(c.UsageText, "vedette "+words[0]) {
			t.Errorf("vedette %s needs a summary, a synopsis and a description", path)
		}
		if len(words) == 1 && !strings.Contains(help, "\n     "+c.Name) {
			t.Errorf("vedette --help does not list %s", path)
		}
		if status, out, errs := run(t, slices.Concat([]string{"vedette"}, words, []string{"--help"})...); status != 0 || errs != "" || !strings.Contains(out, c.Usage) {
			t.Errorf("vedette %s --help: %d, %s%s", path, status, out, errs)
		}
		if len(c.Subcommands) == 0 && hasFlag(c, "json") == hasOwnFormat(path) {
			t.Errorf("vedette %s must either have --json or be listed in hasOwnFormat", path)
		}
		var names []string
		for _, f := range c.Flags {
			name, usage := f.Names()[0], f.(cli.DocGenerationFlag).GetUsage()
			if usage == "" && f.(cli.VisibleFlag).IsVisible() || !strings.Contains(usage, meanings[name]) {
				t.Errorf("vedette %s --%s: %q does not say %q", path, name, usage, meanings[name])
			}
			names = append(names, f.Names()...)
		}
		if slices.Sort(names); len(slices.Compact(slices.Clone(names))) != len(names) {
			t.Errorf("vedette %s has a flag twice: %q", path, names)
		}
	})
}

func TestReleasedFlagNamesStillWork(t *testing.T) {
	for line, want := range map[string]string{
		"cluster add --master 127.0.0.1:1 127.0.0.1:1 127.0.0.1:2": "--replica-of requires --replica",
		"cluster replace --master x 127.0.0.1:1 127.0.0.1:2":       "expected the old and new nodes",
		"cluster create --timeout 1ns 127.0.0.1:1":                 "timed out after 1ns",
		"check --sentinel " + os.DevNull:                           "sentinel",
	} {
		if _, out, errs := run(t, strings.Fields("vedette "+line)...); !strings.Contains(out+errs, want) {
			t.Errorf("%s: %s%s", line, out, errs)
		}
	}
}

func TestJSONOutcome(t *testing.T) {
	for line, want := range map[string]string{
		"version --json":                             `"redis_version"`,
		"failover --json --sentinel 127.0.0.1:1":     "no sentinel is responding",
		"config set a --sentinel 127.0.0.1:1 --json": "no sentinel is responding",
		"check-rdb --json " + os.DevNull:             `"exit_status": 1`,
	} {
		status, out, _ := run(t, strings.Fields("vedette "+line)...)
		var o outcome
		if err := json.Unmarshal([]byte(out), &o); err != nil || o.ExitStatus != status || o.OK != (status == 0) || !strings.HasPrefix(line, o.Command+" ") || !strings.Contains(out, want) {
			t.Errorf("%s: %d, %v\n%s", line, status, err, out)
		}
	}
}

func TestDestructiveCommandsAskOnATerminal(t *testing.T) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	keyboard, terminal := openTerminal(t)
	for path := range destructiveCommands() {
		for _, c := range []struct {
			in             *os.File
			option, answer string
			asks, proceeds bool
		}{{terminal, "", "n\n", true, false}, {terminal, "", "y\n", true, true}, {terminal, "--yes", "", false, true},
			{terminal, "-y", "", false, true}, {null, "", "", false, true}} {
			line := map[string]string{"cluster fix": "--accept-data-loss 127.0.0.1:1", "user delete": "--sentinel 127.0.0.1:1 u", "backup prune": t.TempDir(),
				"migrate run": "--sentinel 127.0.0.1:1 --replace 127.0.0.1:1", "migrate rollback": "--sentinel 127.0.0.1:1 --overwrite-source",
				"migrate finish": "--sentinel 127.0.0.1:1"}[path]
			if line == "" {
				line = "127.0.0.1:1"
			}
			fmt.Fprint(keyboard, c.answer)
			var out bytes.Buffer
			Run(t.Context(), strings.Fields("vedette "+path+" "+c.option+" "+line), Streams{In: c.in, Out: &out, Err: &out})
			if text := out.String(); strings.Contains(text, "[y/N]") != c.asks || strings.Contains(text, "vedette: nothing was changed") == c.proceeds {
				t.Errorf("%s %s with the answer %q: %s", path, c.option, c.answer, text)
			}
		}
	}
}

func TestPruneAsksAboutTheLocationInTheEnvironment(t *testing.T) {
	location := t.TempDir()
	t.Setenv(locationVariable, location)
	keyboard, terminal := openTerminal(t)
	fmt.Fprint(keyboard, "n\n")
	var out bytes.Buffer
	Run(t.Context(), strings.Fields("vedette backup prune --keep-last 1"), Streams{In: terminal, Out: &out, Err: &out})
	if text := out.String(); !strings.Contains(text, "Delete the backups in "+location) || !strings.Contains(text, "nothing was changed") {
		t.Error(text)
	}
}

// openTerminal returns both ends of a pseudoterminal.
func openTerminal(t *testing.T) (keyboard, terminal *os.File) {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		skip.Unsupported(t, "no pseudoterminal: ", err)
	}
	t.Cleanup(func() { keyboard.Close() })
	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	return keyboard, terminal
}
