package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file installs and changes Vedette on a host.

// Survey passes the lines of scripts/survey.sh, which describes its arguments, to fact.
func (h *Host) Survey(ctx context.Context, fact func(line string), args ...string) error {
	return h.exec(ctx, nil, fact, script("survey", args...)...)
}

// Software is a binary or a package on this machine.
type Software struct {
	Path   string
	Digest string // SHA-256 of the file
	Format string // "deb" or "rpm", or "" for a binary
}

// send runs a script whose first arguments describe the software on its input.
func (h *Host) send(ctx context.Context, s Software, name string, args ...string) (lines []string, err error) {
	f, err := os.Open(s.Path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return h.collect(ctx, f, script(name, append([]string{s.Format, s.Digest}, args...)...)...)
}

// Trial is what software does on a host.
type Trial struct {
	Version   string
	Rejection string // why one of the host's processes would not start with it, or ""
}

// Try runs software without installing it. installed is the host's binary, or "". The configuration files count as
// lacking the directives in omitted.
func (h *Host) Try(ctx context.Context, s Software, installed string, omitted []string) (Trial, error) {
	lines, err := h.send(ctx, s, "try", installed, strings.Join(omitted, "|"))
	version, _, _ := strings.Cut(field(lines, "vedette "), " ")
	return Trial{version, field(lines, "rejected ")}, err
}

// Deliver replaces the host's binary, which is installed or "", unless one of its processes would then not start.
// It restarts nothing. With keepOld, a binary that no package owns stays as PATH.old. lockWait limits the wait for
// the package manager's lock.
func (h *Host) Deliver(ctx context.Context, s Software, installed string, keepOld bool, lockWait time.Duration) error {
	_, err := h.send(ctx, s, "deliver", installed, strconv.FormatBool(keepOld), strconv.Itoa(int(lockWait.Seconds())))
	return err
}

// Install runs vedette install with the bundle at a path of this machine.
func (h *Host) Install(ctx context.Context, binary, bundle string, flags ...string) error {
	f, err := os.Open(bundle)
	if err != nil {
		return err
	}
	defer f.Close()
	return h.exec(ctx, f, nil, script("run", slices.Concat([]string{binary, "install"}, flags, []string{"-"})...)...)
}

// Uninstall runs vedette uninstall. A host whose binary is gone or too old for that borrows the one that spare returns.
func (h *Host) Uninstall(ctx context.Context, binary string, spare func() (Software, error), flags ...string) error {
	args := append([]string{"uninstall"}, flags...)
	if help, err := h.collect(ctx, nil, script("run", binary, "--help")...); err == nil && strings.Contains(strings.Join(help, " "), " uninstall") {
		return h.exec(ctx, nil, nil, script("run", append([]string{binary}, args...)...)...)
	}
	s, err := spare()
	if err == nil {
		_, err = h.send(ctx, s, "borrow", args...)
	}
	return err
}

// Reset stops a member, and sets its configuration aside. It then has the manifest of a new member.
func (h *Host) Reset(ctx context.Context, manifest []byte) error {
	return h.exec(ctx, bytes.NewReader(manifest), nil, script("reset")...)
}

// Discard stops and removes a unit, and deletes the data and the configuration file conf in its directory. It returns
// where it has kept other files, or "".
func (h *Host) Discard(ctx context.Context, unit, dir, conf string) (kept string, err error) {
	lines, err := h.collect(ctx, nil, script("discard", unit, dir, conf)...)
	return field(lines, "kept "), err
}

// Reconfigure restarts a unit with other lines in its configuration file, unless binary rejects them. lines has the
// new one for each directive, or "" to delete it. A process that then fails to start gets its former lines back.
func (h *Host) Reconfigure(ctx context.Context, unit, binary, file string, lines map[string]string) error {
	names, text := slices.Sorted(maps.Keys(lines)), ""
	for _, name := range names {
		if lines[name] != "" {
			text += lines[name] + "\n"
		}
	}
	directives := strings.Join(names, "|")
	output, err := h.collect(ctx, nil, script("reconfigure", unit, binary, file, directives, text)...)
	if err != nil {
		return err
	}
	failure := h.Restart(ctx, unit)
	if failure == nil || ctx.Err() != nil {
		return failure
	}
	former := ""
	for _, line := range output {
		if line, found := strings.CutPrefix(line, "deleted "); found {
			former += line + "\n"
		}
	}
	if err = h.exec(ctx, nil, nil, script("reconfigure", unit, binary, file, directives, former)...); err == nil {
		err = h.Restart(ctx, unit)
	}
	if err != nil {
		return errors.Join(failure, fmt.Errorf("restore its former configuration: %w", err))
	}
	return errors.Join(failure, errors.New("it runs with its former configuration again"))
}

// Relocate moves the data servers' files to a directory or, if that is "", back to their usual one. Those of the
// units that are running stop meanwhile, and it does not wait for them to be ready again.
func (h *Host) Relocate(ctx context.Context, dir string, units ...string) error {
	return h.exec(ctx, nil, nil, script("relocate", append([]string{dir}, units...)...)...)
}

// Prunable returns the report of vedette backup prune --dry-run --json, with the keys of the installed backup name.
func (h *Host) Prunable(ctx context.Context, binary, name string, args ...string) ([]byte, error) {
	out, err := h.start(ctx, nil, script("prunable", append([]string{binary, name}, args...)...)...)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	report, err := io.ReadAll(io.LimitReader(out, maxLineBytes))
	return report[max(bytes.IndexByte(report, '{'), 0):], err // a login script may have printed something
}
