package shell

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"

	"golang.org/x/term"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Script executes the lines of in, as a file that is piped in has them.
func (s *Session) Script(ctx context.Context, in io.Reader) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, conf.MaxFileBytes)
	for lines.Scan() {
		if done, err := s.line(ctx, lines.Text()); done || err != nil {
			return err
		}
	}
	return lines.Err()
}

// line executes one line; done: it asks for the end.
func (s *Session) line(ctx context.Context, text string) (done bool, err error) {
	words, err := conf.SplitArgs(text)
	switch {
	case err != nil:
		fmt.Fprintln(s.Out, "Invalid argument(s)")
		return false, nil
	case len(words) == 0:
		return false, nil
	}
	times := 1
	if n, err := strconv.Atoi(words[0]); err == nil && n > 0 && len(words) > 1 { // 3 incr counter
		times, words = n, words[1:]
	}
	switch name := strings.ToLower(words[0]); {
	case name == "quit" || name == "exit":
		return true, nil
	case name == "clear" && len(words) == 1:
		fmt.Fprint(s.Out, "\x1b[H\x1b[2J")
		return false, nil
	case name == "connect" && len(words) == 3:
		s.Close()
		s.Network, s.Addr, s.Locate = "tcp", net.JoinHostPort(words[1], words[2]), nil
		return false, s.Connect(ctx)
	case name == "help" || name == "?":
		return false, s.help(ctx, words[1:])
	case strings.HasPrefix(name, ":"): // preferences of redis-cli
		return false, nil
	}
	for range times {
		if _, err = s.Do(ctx, words); err != nil {
			break
		}
	}
	return false, err
}

// help has the server describe a command.
func (s *Session) help(ctx context.Context, words []string) error {
	if len(words) == 0 {
		fmt.Fprintln(s.Out, `help COMMAND says what a command does. quit ends, connect HOST PORT changes the server,
clear empties the screen, and a number before a command repeats it.`)
		return nil
	}
	name := strings.ToLower(strings.Join(words, "|"))
	v, err := s.ask(ctx, "COMMAND", "DOCS", name)
	if err != nil {
		return err
	}
	if len(v.Array) < 2 {
		fmt.Fprintln(s.Out, "The server describes no command "+s.plain(strings.Join(words, " ")))
		return nil
	}
	summary, _ := v.Array[1].Lookup("summary")
	since, _ := v.Array[1].Lookup("since")
	fmt.Fprintf(s.Out, "%s: %s (since %s)\n", strings.ToUpper(strings.Join(words, " ")), s.plain(summary.Text()), s.plain(since.Text()))
	return nil
}

// Prompt reads commands from a terminal until its user ends it.
func (s *Session) Prompt(ctx context.Context, in *os.File) error {
	screen := struct {
		io.Reader
		io.Writer
	}{in, s.Out}
	t := term.NewTerminal(screen, "")
	for ctx.Err() == nil {
		t.SetPrompt(s.prompt())
		text, err := readLine(t, in)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		done, err := s.line(ctx, text)
		if done {
			return nil
		}
		if err != nil {
			fmt.Fprintln(s.Out, Explain(s.Addr, err))
		}
	}
	return nil
}

// readLine has the terminal hand over each key while a line is edited, and only then: while
// a command runs, Ctrl-C ends it.
func readLine(t *term.Terminal, in *os.File) (string, error) {
	fd := int(in.Fd())
	was, err := term.MakeRaw(fd)
	if err != nil {
		return "", err
	}
	defer term.Restore(fd, was)
	if width, height, err := term.GetSize(fd); err == nil && width > 0 {
		_ = t.SetSize(width, height)
	}
	return t.ReadLine()
}

func (s *Session) prompt() string {
	switch {
	case s.conn == nil:
		return "not connected> "
	case s.DB != 0:
		return s.Addr + "[" + strconv.Itoa(s.DB) + "]> "
	}
	return s.Addr + "> "
}
