package sh

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"mvdan.cc/sh/v3/interp"
)

// tool is a small program. It returns its exit status.
type tool func(ctx context.Context, shell interp.HandlerContext, args []string) int

// tools are what health checks and commands call besides programs of Redis.
func tools() map[string]tool {
	return map[string]tool{"cat": cat, "grep": grep, "mkdir": mkdir, "sleep": sleep}
}

func complain(shell interp.HandlerContext, name string, err error) {
	fmt.Fprintf(shell.Stderr, "%s: %v\n", name, err)
}

// inputs calls do with each file, or with the standard input.
func inputs(shell interp.HandlerContext, name string, paths []string, do func(io.Reader) error) error {
	if len(paths) == 0 && shell.Stdin != nil {
		return do(shell.Stdin)
	}
	for _, path := range paths {
		f, err := os.Open(within(shell, path))
		if err == nil {
			err = do(f)
			f.Close()
		}
		if err != nil {
			complain(shell, name, err)
			return err
		}
	}
	return nil
}

func within(shell interp.HandlerContext, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(shell.Dir, path)
}

func cat(_ context.Context, shell interp.HandlerContext, args []string) int {
	err := inputs(shell, "cat", args, func(r io.Reader) error {
		_, err := io.Copy(shell.Stdout, r)
		return err
	})
	if err != nil {
		return 1
	}
	return 0
}

func mkdir(_ context.Context, shell interp.HandlerContext, args []string) int {
	create := os.Mkdir
	if len(args) > 0 && args[0] == "-p" {
		create, args = os.MkdirAll, args[1:]
	}
	for _, path := range args {
		if err := create(within(shell, path), 0o777); err != nil {
			complain(shell, "mkdir", err)
			return 1
		}
	}
	return 0
}

func sleep(ctx context.Context, shell interp.HandlerContext, args []string) int {
	for _, text := range args {
		if strings.Trim(text, "0123456789.") == "" {
			text += "s"
		}
		d, err := time.ParseDuration(text)
		if err != nil {
			complain(shell, "sleep", err)
			return 1
		}
		select {
		case <-time.After(d):
		case <-ctx.Done():
			return 1
		}
	}
	return 0
}

// Exit statuses of grep.
const (
	found      = 0
	notThere   = 1
	notAsked   = 2
	mostOfLine = 1 << 20
)

func grep(_ context.Context, shell interp.HandlerContext, args []string) int {
	var letters string
	for len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' {
		option := args[0]
		args = args[1:]
		if option == "--" {
			break
		}
		letters += option[1:]
		if strings.HasSuffix(option, "e") { // the pattern follows
			break
		}
	}
	if len(args) == 0 || strings.Trim(letters, "qsvcixwEFeo") != "" {
		fmt.Fprintln(shell.Stderr, "Usage: grep [-qsvcixwEFo] PATTERN [FILE ...]")
		return notAsked
	}
	has := func(letter string) bool { return strings.Contains(letters, letter) }
	pattern, err := regexp.Compile(expression(args[0], has))
	if err != nil {
		complain(shell, "grep", err)
		return notAsked
	}
	count := 0
	err = inputs(shell, "grep", args[1:], func(r io.Reader) error {
		lines := bufio.NewScanner(r)
		lines.Buffer(nil, mostOfLine)
		for lines.Scan() {
			line := strings.TrimSuffix(lines.Text(), "\r")
			if pattern.MatchString(line) == has("v") {
				continue
			}
			count++
			switch {
			case has("q"), has("c"):
			case has("o") && !has("v"):
				fmt.Fprintln(shell.Stdout, strings.Join(pattern.FindAllString(line, -1), "\n"))
			default:
				fmt.Fprintln(shell.Stdout, line)
			}
		}
		return lines.Err()
	})
	if has("c") {
		fmt.Fprintln(shell.Stdout, count)
	}
	switch {
	case err != nil:
		return notAsked
	case count > 0:
		return found
	}
	return notThere
}

// expression writes a pattern of grep as package regexp has it. Without -E, brackets and signs
// of repetition are plain letters unless a backslash stands in front.
func expression(pattern string, has func(string) bool) string {
	switch {
	case has("F"):
		pattern = regexp.QuoteMeta(pattern)
	case !has("E"):
		const signs = "+?(){}|"
		var b strings.Builder
		for i := 0; i < len(pattern); i++ {
			c := pattern[i]
			switch {
			case c == '\\' && i+1 < len(pattern):
				i++
				if strings.IndexByte(signs, pattern[i]) < 0 {
					b.WriteByte(c)
				}
				b.WriteByte(pattern[i])
			case strings.IndexByte(signs, c) >= 0:
				b.WriteString(`\` + string(c))
			default:
				b.WriteByte(c)
			}
		}
		pattern = b.String()
	}
	if has("w") {
		pattern = `\b(?:` + pattern + `)\b`
	}
	if has("x") {
		pattern = `^(?:` + pattern + `)$`
	}
	if has("i") {
		pattern = `(?i)` + pattern
	}
	return pattern
}
