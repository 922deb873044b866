package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/daemon"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// redisProgram returns the Redis binary that a program name refers to, or "". It also accepts variants
// such as redis-server-7 and valkey-server.
func redisProgram(name string) string {
	name = strings.ReplaceAll(filepath.Base(name), "valkey-", "redis-")
	for _, p := range []string{"redis-server", "redis-sentinel", "redis-cli", "redis-check-rdb", "redis-check-aof", "redis-benchmark"} {
		if strings.Contains(name, p) {
			return p
		}
	}
	return ""
}

// isShell reports whether path names sh or bash, which the binary emulates for container health checks.
func isShell(path string) bool {
	name := filepath.Base(path)
	return name == "sh" || name == "bash"
}

// shiftProgramName turns `vedette redis-server …` into `redis-server …`, so that commands written
// for the Redis container image work.
func shiftProgramName(args []string) []string {
	if len(args) < 2 || redisProgram(args[0]) != "" {
		return args
	}
	name := filepath.Base(args[1])
	if isShell(name) {
		return args[1:]
	}
	if p := redisProgram(name); p == "" || name != p && name != strings.Replace(p, "redis-", "valkey-", 1) {
		return args // a file such as redis-server.conf
	}
	return args[1:]
}

// parseRedisStyle parses a Redis-style command line: the program is named redis-server or
// redis-sentinel, or the form is `vedette FILE …`, `vedette --port …` or `vedette -`. ok is false
// for vedette's subcommands and its help and version flags.
func parseRedisStyle(args []string, subcommands []string) (inv daemon.Invocation, ok bool) {
	name := redisProgram(args[0])
	if name != "redis-server" && name != "redis-sentinel" {
		if len(args) < 2 || slices.Contains(subcommands, args[1]) || isHelp(args[1]) ||
			isVersion(args[1]) || !looksLikeServer(args[1]) {
			return inv, false
		}
	}
	inv = parseInvocation(args[1:])
	inv.AsRedis = true
	if name == "redis-sentinel" || slices.Contains(args[1:], "--sentinel") {
		inv.Role = daemon.Sentinel
	}
	return inv, true
}

// looksLikeServer reports whether arg is a directive, "-" or a file path, rather than a mistyped
// subcommand.
func looksLikeServer(arg string) bool {
	if arg == "-" || strings.HasPrefix(arg, "--") || strings.ContainsAny(arg, "./") {
		return true
	}
	_, err := os.Stat(arg)
	return err == nil
}

func isHelp(arg string) bool    { return arg == "-h" || arg == "--help" || arg == "help" }
func isVersion(arg string) bool { return arg == "-v" || arg == "--version" }

// parseInvocation parses [FILE] [--directive value …] [-] as redis-server does. Directives become
// configuration lines: "--port 7000" becomes `port "7000"`. An argument that starts with two dashes
// begins a new directive, unless the previous one has no value yet.
func parseInvocation(args []string) daemon.Invocation {
	var inv daemon.Invocation
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		inv.File, args = args[0], args[1:]
	}
	var o optionLines
	for i, arg := range args {
		if arg == "-" && (i == 0 && inv.File == "" || i == len(args)-1) {
			inv.Stdin = true
			continue
		}
		next := ""
		if i+1 < len(args) {
			next = args[i+1]
		}
		o.add(arg, next, i == len(args)-1)
	}
	inv.Options = o.text()
	return inv
}

// optionLines converts command-line arguments to configuration lines.
type optionLines struct {
	lines    []string
	wantsArg bool // the next argument is a value, even if it starts with dashes
}

func (o *optionLines) add(arg, next string, last bool) {
	name, isName := strings.CutPrefix(arg, "--")
	if !isName || o.wantsArg {
		o.value(conf.Quote(arg))
		o.wantsArg = false
		return
	}
	o.lines = append(o.lines, name)
	words, err := conf.SplitArgs(arg)
	o.wantsArg = err == nil && len(words) == 1
	if !o.wantsArg || !last && !strings.HasPrefix(next, "--") {
		return
	}
	switch strings.ToLower(arg) {
	case "--save": // without a value, this means save ""
		o.value(`""`)
		o.wantsArg = false
	case "--sentinel": // never has a value
		o.lines = o.lines[:len(o.lines)-1]
		o.wantsArg = false
	}
}

func (o *optionLines) value(quoted string) {
	if len(o.lines) == 0 {
		o.lines = append(o.lines, "")
	}
	o.lines[len(o.lines)-1] += " " + quoted
}

func (o *optionLines) text() string { return strings.Join(o.lines, "\n") }

// usageError reports an invalid command line.
type usageError struct{ text string }

func (e usageError) Error() string { return e.text }

func usagef(format string, args ...any) error { return usageError{fmt.Sprintf(format, args...)} }
