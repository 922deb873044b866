package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/shell"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// runShell runs `vedette cli` in the mode that its flags select, and returns the exit status.
func runShell(c *cli.Context, s *shell.Session, std Streams) int {
	in, _ := std.In.(*os.File)
	argv := c.Args().Slice()
	interactive := len(argv) == 0 && c.String("eval") == "" && in != nil && screen.IsTerminal(in)
	fail := func(err error) int {
		if _, ok := errors.AsType[*resp.Error](err); ok {
			fmt.Fprintln(std.Err, "Error: "+resp.Printable(err.Error()))
		} else {
			fmt.Fprintln(std.Err, shell.FormatError(s.Addr, simplifyTimeout(err)))
		}
		return 1
	}
	if err := connect(c, s); err != nil {
		if specialMode(c) != nil || !interactive {
			return fail(err)
		}
		fmt.Fprintln(std.Err, shell.FormatError(s.Addr, simplifyTimeout(err)))
	}
	if special := specialMode(c); special != nil {
		ok, err := special(c, s, std)
		switch {
		case err != nil && c.Context.Err() == nil:
			return fail(err)
		case !ok && err == nil:
			return 1
		}
		return 0
	}
	argv, err := buildArgs(c, std.In, argv)
	switch {
	case err != nil:
		fmt.Fprintln(std.Err, err)
		return 1
	case len(argv) > 0:
		return repeat(c.Context, c.Int("repeat"), intervalFlag(c), func() int { return runOnce(c, s, argv, fail) })
	case interactive:
		err = s.Prompt(c.Context, in)
	default:
		err = s.Script(c.Context, std.In)
	}
	if err != nil {
		return fail(err)
	}
	return 0
}

// connect opens the session's connection, within the -t timeout.
func connect(c *cli.Context, s *shell.Session) error {
	ctx := c.Context
	if timeout := c.Float64("t"); timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(timeout*float64(time.Second)))
		defer cancel()
	}
	return s.Connect(ctx)
}

func runOnce(c *cli.Context, s *shell.Session, argv []string, fail func(error) int) int {
	do := s.Do
	if c.Bool("e") {
		do = s.DoStrictly
	}
	ok, err := do(c.Context, argv)
	switch {
	case err != nil:
		return fail(err)
	case !ok && c.Bool("e"):
		return 1
	}
	return 0
}

func intervalFlag(c *cli.Context) time.Duration {
	return time.Duration(c.Float64("interval") * float64(time.Second))
}

// specialMode returns the handler for a flag that replaces the command, such as --bigkeys, or nil.
func specialMode(c *cli.Context) func(*cli.Context, *shell.Session, Streams) (ok bool, err error) {
	okWith := func(err error) (bool, error) { return true, err }
	biggest := func(by shell.Measure) func(*cli.Context, *shell.Session, Streams) (bool, error) {
		return func(c *cli.Context, s *shell.Session, _ Streams) (bool, error) {
			q, err := search(c)
			if err != nil {
				return true, err
			}
			return okWith(s.Biggest(c.Context, by, c.Int("memkeys-samples"), q))
		}
	}
	switch {
	case c.Bool("scan"):
		return func(c *cli.Context, s *shell.Session, _ Streams) (bool, error) {
			q, err := search(c)
			if err != nil {
				return true, err
			}
			return okWith(s.Scan(c.Context, q))
		}
	case c.Bool("pipe"):
		return func(c *cli.Context, s *shell.Session, std Streams) (bool, error) {
			return s.Pipe(c.Context, std.In, time.Duration(c.Int("pipe-timeout"))*time.Second)
		}
	case c.Bool("bigkeys"):
		return biggest(shell.ByElements)
	case c.Bool("memkeys") || c.IsSet("memkeys-samples"):
		return biggest(shell.ByMemory)
	case c.Bool("hotkeys"):
		return biggest(shell.ByFrequency)
	case c.Bool("stat"):
		return func(c *cli.Context, s *shell.Session, _ Streams) (bool, error) {
			times := -1
			if c.IsSet("repeat") {
				times = c.Int("repeat")
			}
			return okWith(s.Stat(c.Context, intervalFlag(c), times))
		}
	case c.Bool("latency") || c.Bool("latency-history"):
		return latency
	case c.String("rdb") != "" || c.String("functions-rdb") != "":
		return func(c *cli.Context, s *shell.Session, _ Streams) (bool, error) {
			functions := c.String("functions-rdb")
			return okWith(s.Snapshot(c.Context, c.String("rdb")+functions, functions != ""))
		}
	}
	return nil
}

func latency(c *cli.Context, s *shell.Session, std Streams) (bool, error) {
	history, span := c.Bool("latency-history"), time.Second
	if history {
		span = 15 * time.Second
	}
	if c.Float64("interval") > 0 {
		span = intervalFlag(c)
	}
	live := screen.IsTerminal(std.Out) && s.Format.Style != shell.Raw && s.Format.Style != shell.CSV
	return true, s.Latency(c.Context, live, history, span)
}

func search(c *cli.Context) (q shell.ScanOptions, err error) {
	q = shell.ScanOptions{Pattern: c.String("pattern"), Type: c.String("type"), Count: c.Int("count"), Pause: intervalFlag(c)}
	if quoted := c.String("quoted-pattern"); quoted != "" {
		q.Pattern, err = unquoted(quoted)
	}
	return q, err
}

// buildArgs applies --quoted-input, --eval, -x and -X to the command's arguments.
func buildArgs(c *cli.Context, in io.Reader, argv []string) ([]string, error) {
	var err error
	if c.Bool("quoted-input") {
		for i, w := range argv {
			if argv[i], err = unquoted(w); err != nil {
				return nil, err
			}
		}
	}
	if path := c.String("eval"); path != "" {
		if argv, err = evalArgs(path, argv); err != nil {
			return nil, err
		}
	}
	tag := c.String("X")
	switch {
	case !c.Bool("x") && tag == "":
		return argv, nil
	case c.Bool("x") && tag != "":
		return nil, errors.New("Options -x and -X are mutually exclusive.")
	case tag != "" && !slices.Contains(argv, tag):
		return nil, errors.New("Using -X option but stdin tag not match.")
	}
	text, err := io.ReadAll(in)
	if err != nil {
		return nil, fmt.Errorf("read standard input: %w", err)
	}
	if tag == "" {
		return append(argv, string(text)), nil
	}
	argv[slices.Index(argv, tag)] = string(text)
	return argv, nil
}

// unquoted decodes an argument that starts with a quote, and returns any other unchanged.
func unquoted(arg string) (string, error) {
	if arg == "" || arg[0] != '"' && arg[0] != '\'' {
		return arg, nil
	}
	parts, err := conf.SplitArgs(arg)
	if err != nil || len(parts) != 1 {
		return "", errors.New("Invalid quoted string")
	}
	return parts[0], nil
}

// evalArgs builds an EVAL command from a script file. A "," argument separates the keys from the other
// arguments.
func evalArgs(path string, argv []string) ([]string, error) {
	script, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("Can't open file '%s': %w", path, errno.Error(err))
	}
	keys, args := argv, []string(nil)
	if i := slices.Index(argv, ","); i >= 0 {
		keys, args = argv[:i], argv[i+1:]
	}
	return slices.Concat([]string{"EVAL", string(script), strconv.Itoa(len(keys))}, keys, args), nil
}

// repeat calls do n times, or indefinitely if n is negative. It stops early if do fails or ctx is done.
func repeat(ctx context.Context, n int, pause time.Duration, do func() int) int {
	for i := 0; n < 0 || i < n; i++ {
		if i > 0 {
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			return 0
		}
		if status := do(); status != 0 {
			return status
		}
	}
	return 0
}
