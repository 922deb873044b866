// Package sh is the shell of the container image: enough for the health checks and commands that
// Compose files have for Redis, such as
//
//	sh -c 'redis-cli ping | grep PONG'
//	sh -c 'exec redis-server --requirepass "$PASSWORD"'
//
// The programs are those of the image, and a few small ones of this package ([tools]). It is the
// door to mvdan.cc/sh, which reads and runs the scripts.
package sh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"
)

// Shell runs scripts.
type Shell struct {
	In       io.Reader
	Out, Err io.Writer
	// Exec puts a program in the place of this process, so that a server gets the signals of its
	// container; nil: it runs beside the shell.
	Exec func(path string, args, env []string) error
}

// These are what shells answer for a script or a program that cannot be run.
const (
	badScript = 2
	notFound  = 127
)

// patience is how long programs may take to end when the shell has to.
const patience = time.Minute

// Run does what `sh ARGS…` asks for, and returns the exit status.
func (s *Shell) Run(ctx context.Context, args []string) int {
	options, args, command := parse(args)
	text, name := io.Reader(s.In), "sh"
	switch {
	case command && len(args) == 0:
		fmt.Fprintln(s.Err, "sh: -c requires an argument")
		return badScript
	case command:
		text, args = strings.NewReader(args[0]), args[1:]
		if len(args) > 0 {
			name, args = args[0], args[1:] // $0
		}
	case len(args) > 0:
		f, err := os.Open(args[0])
		if err != nil {
			fmt.Fprintln(s.Err, "sh:", err)
			return notFound
		}
		defer f.Close()
		text, name, args = f, args[0], args[1:]
	}
	script, err := syntax.NewParser().Parse(text, name)
	if err != nil {
		fmt.Fprintln(s.Err, "sh:", err)
		return badScript
	}
	handOver(script.Stmts)
	runner, err := interp.New(interp.StdIO(s.In, s.Out, s.Err), interp.Params(append(append(options, "--"), args...)...),
		interp.CallHandler(s.replace), interp.ExecHandlers(withTools))
	if err == nil {
		err = runner.Run(ctx, script)
	}
	var status interp.ExitStatus
	switch {
	case err == nil:
		return 0
	case errors.As(err, &status):
		return int(status)
	}
	fmt.Fprintln(s.Err, "sh:", err)
	return 1
}

// parse takes the options of a shell apart. Those that are about terminals have no effect.
func parse(args []string) (options, rest []string, command bool) {
	for len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' && args[0] != "--" {
		letters := args[0][1:]
		command = command || strings.Contains(letters, "c")
		if letters = strings.Trim(letters, "cil"); letters != "" {
			options = append(options, "-"+letters)
		}
		args = args[1:]
		if strings.HasSuffix(letters, "o") && len(args) > 0 {
			options, args = append(options, args[0]), args[1:]
		}
	}
	if len(args) > 0 && args[0] == "--" {
		args = args[1:]
	}
	return options, args, command
}

// last is put in front of the last command of a script. No command has this name.
const last = "\x00last"

// handOver marks the command with which a script ends, if nothing follows that the shell would have
// to do: other shells let it take their place, too.
func handOver(script []*syntax.Stmt) {
	if len(script) == 0 {
		return
	}
	s := script[len(script)-1]
	for {
		both, ok := s.Cmd.(*syntax.BinaryCmd)
		if !ok || s.Background || s.Negated || len(s.Redirs) > 0 || both.Op != syntax.AndStmt && both.Op != syntax.OrStmt {
			break
		}
		s = both.Y
	}
	call, ok := s.Cmd.(*syntax.CallExpr)
	if !ok || s.Background || s.Negated || len(s.Redirs) > 0 || len(call.Assigns) > 0 || len(call.Args) == 0 {
		return
	}
	if call.Args[0].Lit() == "exec" && len(call.Args) > 1 {
		call.Args = call.Args[1:]
	}
	mark := &syntax.Word{Parts: []syntax.WordPart{&syntax.Lit{Value: last}}}
	call.Args = append([]*syntax.Word{mark}, call.Args...)
}

// replace lets the last command take the place of this process, if it is a program.
func (s *Shell) replace(ctx context.Context, args []string) ([]string, error) {
	if args[0] != last {
		return args, nil
	}
	if args = args[1:]; len(args) == 0 {
		return []string{"true"}, nil
	}
	shell := interp.HandlerCtx(ctx)
	path, err := interp.LookPathDir(shell.Dir, shell.Env, args[0])
	if err != nil || s.Exec == nil || interp.IsBuiltin(args[0]) || tools()[args[0]] != nil {
		return args, nil
	}
	if err := os.Chdir(shell.Dir); err != nil {
		return args, nil
	}
	var env []string
	shell.Env.Each(func(name string, v expand.Variable) bool {
		if v.Exported && v.IsSet() {
			env = append(env, name+"="+v.String())
		}
		return true
	})
	return nil, s.Exec(path, args, env)
}

// Replace is [Shell.Exec] of a process that is nothing but a shell.
func Replace(path string, args, env []string) error { return syscall.Exec(path, args, env) }

// withTools runs the programs of this package, and others beside the shell.
func withTools(interp.ExecHandlerFunc) interp.ExecHandlerFunc {
	program := interp.DefaultExecHandler(patience)
	return func(ctx context.Context, args []string) error {
		shell := interp.HandlerCtx(ctx)
		if tool := tools()[args[0]]; tool != nil {
			return exitStatus(tool(ctx, shell, args[1:]))
		}
		if _, err := interp.LookPathDir(shell.Dir, shell.Env, args[0]); err != nil {
			fmt.Fprintf(shell.Stderr, "sh: %s: not found. Besides the programs of Vedette and Redis there are cat, grep, mkdir and sleep here. "+
				"An image with more: BUSYBOX=/bin/busybox make image\n", args[0])
			return interp.ExitStatus(notFound)
		}
		return program(ctx, args)
	}
}

func exitStatus(n int) error {
	if n == 0 {
		return nil
	}
	return interp.ExitStatus(n)
}
