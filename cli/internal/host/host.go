// Package host runs programs as root on the hosts of a deployment, and reaches their ports. It is the only code
// that knows ssh, with the user's configuration, and the hosts' systemd. It decides nothing.
//
// The shell programs are in scripts/. Values reach one only as its arguments, and secrets only on its standard
// input. Each can be interrupted at any line, and run again.
package host

import (
	"bufio"
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// Host is one machine. It is safe for concurrent use.
type Host struct {
	conn *connection
	// Patience, if positive, is for how long a program may be silent, and Progress gets its lines.
	Patience time.Duration
	Progress func(line string)
}

// Pool holds one connection for each address. The zero value is ready, and safe for concurrent use.
type Pool struct {
	mu    sync.Mutex
	conns map[Address]*connection
}

// Host returns a host, which connects when it is first used.
func (p *Pool) Host(a Address) *Host {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		p.conns = map[Address]*connection{}
	}
	if p.conns[a] == nil {
		p.conns[a] = newConnection(a)
	}
	return &Host{conn: p.conns[a]}
}

// Close ends all connections.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	var closing sync.WaitGroup
	for _, c := range p.conns {
		closing.Go(c.close)
	}
	closing.Wait()
}

// Describe returns how an operator would run a command on h.
func (h *Host) Describe(command string) string {
	switch a := h.conn.Address; {
	case a.Destination == "":
		return command
	case a.User != "" && !strings.Contains(a.Destination, "@"):
		return "ssh " + a.User + "@" + a.Destination + " " + command
	default:
		return "ssh " + a.Destination + " " + command
	}
}

// asRoot runs its arguments as root. A user's PATH may lack the administrator's programs.
const asRoot = `PATH=$PATH:/usr/sbin:/sbin; [ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"`

// command returns a run of a program as root.
func (h *Host) command(ctx context.Context, program ...string) (*exec.Cmd, error) {
	words := append([]string{"sh", "-c", asRoot, "sh"}, program...)
	if h.conn.Destination == "" {
		cmd := exec.CommandContext(ctx, "sh", words[1:]...)
		cmd.WaitDelay = time.Second
		return cmd, nil
	}
	m, err := h.conn.connect(ctx)
	if err != nil {
		return nil, err
	}
	for i := range words {
		words[i] = shellquote.Quote(words[i])
	}
	return h.conn.ssh(ctx, slices.Clone(m.options), strings.Join(words, " ")), nil
}

// start starts a program, and returns its output. Reading that ends with the program's error, or with io.EOF.
func (h *Host) start(ctx context.Context, in io.Reader, program ...string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	cmd, err := h.command(ctx, program...)
	if err != nil {
		cancel()
		return nil, err
	}
	o := &output{cancel: cancel}
	stderr := new(tail)
	cmd.Stdin, cmd.Stderr = in, stderr
	if o.pipe, err = cmd.StdoutPipe(); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		cancel()
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { o.pipe.Close() }) // the master may keep the pipe open
	o.wait = sync.OnceValue(func() error {
		defer stop()
		if err := cmd.Wait(); (err != nil && !errors.Is(err, exec.ErrWaitDelay)) || ctx.Err() != nil {
			return cmp.Or(context.Cause(ctx), h.conn.explain(stderr.String(), err))
		}
		return io.EOF
	})
	return o, nil
}

// output is the standard output of a running program.
type output struct {
	pipe   io.ReadCloser
	cancel context.CancelFunc
	wait   func() error
}

func (o *output) Read(p []byte) (int, error) {
	n, err := o.pipe.Read(p)
	if err != nil {
		err = o.wait()
	}
	return n, err
}

// Close ends the program, if it still runs.
func (o *output) Close() error {
	o.cancel()
	_ = o.wait() // Read has reported it, or it no longer matters
	return nil
}

// exec runs a program, and passes each line of its output to line. in and line may be nil.
func (h *Host) exec(ctx context.Context, in io.Reader, line func(string), program ...string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	heard := func() {}
	if h.Patience > 0 {
		silence := time.AfterFunc(h.Patience, func() { cancel(fmt.Errorf("no progress for %v (see --wait)", h.Patience)) })
		defer silence.Stop()
		heard = func() { silence.Reset(h.Patience) }
	}
	out, err := h.start(ctx, in, program...)
	if err != nil {
		return err
	}
	defer out.Close()
	lines := bufio.NewScanner(out)
	for lines.Buffer(nil, maxLineBytes); lines.Scan(); heard() {
		for _, receiver := range []func(string){line, h.Progress} {
			if receiver != nil {
				receiver(lines.Text())
			}
		}
	}
	return lines.Err()
}

// maxLineBytes allows for a report in JSON.
const maxLineBytes = 4 << 20

//go:embed scripts
var scripts embed.FS

// script returns the command line of scripts/NAME.sh, which stops at its first failure.
func script(name string, args ...string) []string {
	text := ""
	for _, file := range []string{"common", name} {
		contents, err := scripts.ReadFile("scripts/" + file + ".sh")
		if err != nil {
			panic("host: " + err.Error())
		}
		text += string(contents)
	}
	return append([]string{"sh", "-ec", text, "vedette-" + name}, args...)
}

// collect runs a program, and returns its lines.
func (h *Host) collect(ctx context.Context, in io.Reader, program ...string) (lines []string, err error) {
	err = h.exec(ctx, in, func(line string) { lines = append(lines, line) }, program...)
	return lines, err
}

// field returns the rest of the last line that begins with prefix, or "". Other lines may come from a login script.
func field(lines []string, prefix string) string {
	for _, line := range slices.Backward(lines) {
		if value, found := strings.CutPrefix(line, prefix); found {
			return value
		}
	}
	return ""
}
