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

	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/tools/shell"
)

// runShell does what the options of `vedette cli` ask for, and returns the exit status.
func runShell(c *cli.Context, s *shell.Session, std Streams) int {
	in, _ := std.In.(*os.File)
	words := c.Args().Slice()
	prompts := len(words) == 0 && c.String("eval") == "" && in != nil && isTerminal(in)
	fail := func(err error) int {
		var refused *resp.Error
		if errors.As(err, &refused) {
			fmt.Fprintln(std.Err, "Error: "+resp.Printable(err.Error()))
		} else {
			fmt.Fprintln(std.Err, shell.Explain(s.Addr, describe(err)))
		}
		return 1
	}
	if err := connect(c, s); err != nil {
		if mode(c) != nil || !prompts {
			return fail(err)
		}
		fmt.Fprintln(std.Err, shell.Explain(s.Addr, describe(err)))
	}
	if special := mode(c); special != nil {
		ok, err := special(c, s, std)
		switch {
		case err != nil && c.Context.Err() == nil:
			return fail(err)
		case !ok && err == nil:
			return 1
		}
		return 0
	}
	words, err := arguments(c, std.In, words)
	switch {
	case err != nil:
		fmt.Fprintln(std.Err, err)
		return 1
	case len(words) > 0:
		return repeat(c.Context, c.Int("repeat"), seconds(c), func() int { return once(c, s, words, fail) })
	case prompts:
		err = s.Prompt(c.Context, in)
	default:
		err = s.Script(c.Context, std.In)
	}
	if err != nil {
		return fail(err)
	}
	return 0
}

// connect gives up after the time of -t.
func connect(c *cli.Context, s *shell.Session) error {
	ctx := c.Context
	if patience := c.Float64("t"); patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(patience*float64(time.Second)))
		defer cancel()
	}
	return s.Connect(ctx)
}

func once(c *cli.Context, s *shell.Session, words []string, fail func(error) int) int {
	do := s.Do
	if c.Bool("e") {
		do = s.DoStrictly
	}
	ok, err := do(c.Context, words)
	switch {
	case err != nil:
		return fail(err)
	case !ok && c.Bool("e"):
		return 1
	}
	return 0
}

func seconds(c *cli.Context) time.Duration {
	return time.Duration(c.Float64("interval") * float64(time.Second))
}

// mode returns the function for an option such as --bigkeys that is used instead of a command; nil if there is
// none.
func mode(c *cli.Context) func(*cli.Context, *shell.Session, Streams) (ok bool, err error) {
	fine := func(err error) (bool, error) { return true, err }
	biggest := func(by shell.Measure) func(*cli.Context, *shell.Session, Streams) (bool, error) {
		return func(c *cli.Context, s *shell.Session, _ Streams) (bool, error) {
			q, err := search(c)
			if err != nil {
				return true, err
			}
			return fine(s.Biggest(c.Context, by, c.Int("memkeys-samples"), q))
		}
	}
	switch {
	case c.Bool("scan"):
		return func(c *cli.Context, s *shell.Session, _ Streams) (bool, error) {
			q, err := search(c)
			if err != nil {
				return true, err
			}
			return fine(s.Scan(c.Context, q))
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
		return biggest(shell.ByUse)
	case c.Bool("stat"):
		return func(c *cli.Context, s *shell.Session, _ Streams) (bool, error) {
			times := -1
			if c.IsSet("repeat") {
				times = c.Int("repeat")
			}
			return fine(s.Stat(c.Context, seconds(c), times))
		}
	case c.Bool("latency") || c.Bool("latency-history"):
		return latency
	case c.String("rdb") != "" || c.String("functions-rdb") != "":
		return func(c *cli.Context, s *shell.Session, _ Streams) (bool, error) {
			functions := c.String("functions-rdb")
			return fine(s.Snapshot(c.Context, c.String("rdb")+functions, functions != ""))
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
		span = seconds(c)
	}
	live := isTerminal(std.Out) && s.Format.Style != shell.Raw && s.Format.Style != shell.CSV
	return true, s.Latency(c.Context, live, history, span)
}

func search(c *cli.Context) (q shell.Search, err error) {
	q = shell.Search{Pattern: c.String("pattern"), Type: c.String("type"), Count: c.Int("count"), Pause: seconds(c)}
	if quoted := c.String("quoted-pattern"); quoted != "" {
		q.Pattern, err = unquoted(quoted)
	}
	return q, err
}

// arguments are the words of a command, with what standard input, a script and quotes add.
func arguments(c *cli.Context, in io.Reader, words []string) ([]string, error) {
	var err error
	if c.Bool("quoted-input") {
		for i, w := range words {
			if words[i], err = unquoted(w); err != nil {
				return nil, err
			}
		}
	}
	if path := c.String("eval"); path != "" {
		if words, err = evalWords(path, words); err != nil {
			return nil, err
		}
	}
	tag := c.String("X")
	switch {
	case !c.Bool("x") && tag == "":
		return words, nil
	case c.Bool("x") && tag != "":
		return nil, errors.New("Options -x and -X are mutually exclusive.")
	case tag != "" && !slices.Contains(words, tag):
		return nil, errors.New("Using -X option but stdin tag not match.")
	}
	text, err := io.ReadAll(in)
	if err != nil {
		return nil, fmt.Errorf("read standard input: %w", err)
	}
	if tag == "" {
		return append(words, string(text)), nil
	}
	words[slices.Index(words, tag)] = string(text)
	return words, nil
}

// unquoted is a word without quotes as it is, and else what its quotes mean.
func unquoted(word string) (string, error) {
	if word == "" || word[0] != '"' && word[0] != '\'' {
		return word, nil
	}
	parts, err := conf.SplitArgs(word)
	if err != nil || len(parts) != 1 {
		return "", errors.New("Invalid quoted string")
	}
	return parts[0], nil
}

// evalWords is EVAL with a script of a file. A comma ends the keys.
func evalWords(path string, words []string) ([]string, error) {
	script, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("Can't open file '%s': %w", path, errno.Error(err))
	}
	keys, args := words, []string(nil)
	if i := slices.Index(words, ","); i >= 0 {
		keys, args = words[:i], words[i+1:]
	}
	return slices.Concat([]string{"EVAL", string(script), strconv.Itoa(len(keys))}, keys, args), nil
}

// repeat does something n times, for ever if that is negative, until it fails or ctx ends.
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
