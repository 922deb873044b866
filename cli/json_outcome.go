package cli

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"
)

// outcome is the output of --json for the commands that have no report of their own.
type outcome struct {
	Command    string   `json:"command"`
	OK         bool     `json:"ok"`
	ExitStatus int      `json:"exit_status"`
	Error      string   `json:"error,omitempty"`
	Messages   []string `json:"messages"`         // the lines that the command prints without --json
	Result     any      `json:"result,omitempty"` // see setResult
}

// resultKey is the key of App.Metadata under which setResult leaves its value.
const resultKey = "result"

// setResult provides the result field of the command's outcome.
func setResult(c *cli.Context, result any) {
	if c.App.Metadata != nil {
		c.App.Metadata[resultKey] = result
	}
}

// addJSONOutcome adds --json to a command. With it, the usual output goes to standard error as progress.
func addJSONOutcome(command *cli.Command, path string, args []string, std Streams) {
	command.Flags = append(command.Flags, switchFlag("json", "print the outcome as JSON, and progress on standard error"))
	plain := command.Action
	command.Action = func(c *cli.Context) error {
		if !c.Bool("json") {
			return plain(c)
		}
		var err error
		recorded, text := std, &transcript{progress: std.Err}
		recorded.Out = text
		// A command has its streams from its construction.
		walkCommands(flatten(commandGroups(args, recorded)), "", func(other string, twin *cli.Command) {
			if other == path {
				err = twin.Action(c)
			}
		})
		o := outcomeOf(path, err, text)
		o.Result = c.App.Metadata[resultKey]
		if writeErr := writeJSON(std.Out, o); err == nil {
			return writeErr
		}
		return err
	}
}

func outcomeOf(command string, err error, text *transcript) outcome {
	o := outcome{Command: command, OK: err == nil, Messages: text.lines()}
	if status := exitStatus(1); errors.As(err, &status) {
		o.ExitStatus = int(status)
	} else if err != nil {
		o.ExitStatus, o.Error = 1, err.Error()
	}
	return o
}

// transcript keeps a copy of what it passes on. It is safe for concurrent use.
type transcript struct {
	progress io.Writer

	mu   sync.Mutex
	text bytes.Buffer
}

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, _ = t.progress.Write(p) // the outcome is complete without it
	return t.text.Write(p)
}

func (t *transcript) lines() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	lines := []string{} // non-nil, to encode as []
	for line := range strings.Lines(t.text.String()) {
		if line = strings.TrimRight(line, " \n"); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}
