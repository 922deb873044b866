package runner

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// Tool breaks nodes, or mends them, in another way than Redis's commands do.
type Tool struct {
	Text  string // what happens to the node: "is hit by --exec-fault"
	Alone bool   // it reaches the process alone, and nobody else on its machine
	Use   func(context.Context, Target) error
}

// Target is the node that a tool is used on.
type Target struct {
	Addr     string // host:port
	Role     string // master, replica or sentinel
	Master   string // its name
	Scenario string
}

// text is what happens to a node, "" without a tool.
func (t *Tool) text() string {
	if t == nil {
		return ""
	}
	return t.Text
}

// shellPatience is how long a command of the operator may take.
const shellPatience = time.Minute

// Shell is a tool that has sh run a command of the operator, with the node in its environment; nil
// if there is no command. text is what happens to the node, and option what errors name: the command
// may hold a password, and others read the report.
func Shell(text, option, command string) *Tool {
	if command == "" {
		return nil
	}
	return &Tool{Text: text, Use: func(ctx context.Context, t Target) error {
		ctx, cancel := context.WithTimeout(ctx, shellPatience)
		defer cancel()
		host, port, _ := net.SplitHostPort(t.Addr)
		cmd := exec.CommandContext(ctx, "sh", "-c", command)
		cmd.Env = append(os.Environ(), "DRILL_NODE="+t.Addr, "DRILL_HOST="+host, "DRILL_PORT="+port,
			"DRILL_ROLE="+t.Role, "DRILL_MASTER="+t.Master, "DRILL_SCENARIO="+t.Scenario)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C is for us: it must not end a repair
		cmd.WaitDelay = time.Second                           // for a child that keeps the output open
		out, err := cmd.CombinedOutput()
		if err == nil || errors.Is(err, exec.ErrWaitDelay) {
			return nil
		}
		if ctx.Err() != nil {
			err = fmt.Errorf("not done after %v", shellPatience)
		}
		if words := strings.TrimSpace(string(out)); words != "" {
			return fmt.Errorf("%s: %w: %s", option, err, words)
		}
		return fmt.Errorf("%s: %w", option, err)
	}}
}
