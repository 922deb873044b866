// Package service names the processes of a deployment and their units, runs programs and operators' templates on
// this machine, and waits for their effect. Package host reaches other machines.
package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Roles of a process.
const (
	Server   = "server"
	Sentinel = "sentinel"
	Proxy    = "proxy"
	Backup   = "backup"
)

// Process is a data server, a sentinel, a local proxy or a backup process.
type Process struct {
	Role     string
	Addr     string // host:port
	Instance string `json:",omitempty"` // tells the data servers, proxies or backups of one host apart
}

func (p Process) String() string { return p.Role + " " + p.Addr }

// Is reports whether p and q are the same process. Only one of them may know its instance.
func (p Process) Is(q Process) bool { return p.Role == q.Role && p.Addr == q.Addr }

// Unit returns the name of the process's systemd unit.
func (p Process) Unit() string {
	if p.Instance != "" {
		return "vedette-" + p.Role + "-" + p.Instance
	}
	return "vedette-" + p.Role
}

// Host returns the host of p.Addr.
func (p Process) Host() string {
	host, _, _ := net.SplitHostPort(p.Addr)
	return host
}

// inert matches values that neither a shell nor a program's option parser interprets. Addresses come from
// the network, and a template may pass them through several shells, where no quoting would be safe.
var inert = regexp.MustCompile(`^[A-Za-z0-9_:][A-Za-z0-9_.:-]*$`)

// CheckInert returns an error unless a user name or a host is safe to pass to a program.
func CheckInert(what, value string) error {
	if !inert.MatchString(value) {
		return fmt.Errorf("%q is not a %s", value, what)
	}
	return nil
}

// placeholder also matches ${name}, which belongs to the shell.
var placeholder = regexp.MustCompile(`\$?\{[a-z]+\}`)

// Expand replaces {host}, {name}, {port}, {role} and {service} in a shell command. {name} is the host's
// first DNS label.
func Expand(template string, p Process) (command string, err error) {
	host, port, _ := net.SplitHostPort(p.Addr)
	name := host
	if net.ParseIP(host) == nil {
		name, _, _ = strings.Cut(host, ".")
	}
	values := map[string]string{"{host}": host, "{name}": name, "{port}": port, "{role}": p.Role, "{service}": p.Unit()}
	command = placeholder.ReplaceAllStringFunc(template, func(key string) string {
		value, known := values[key]
		switch {
		case strings.HasPrefix(key, "$"):
			return key
		case !known:
			err = fmt.Errorf("unknown placeholder %s; use {host}, {name}, {port}, {role} or {service}", key)
		case !inert.MatchString(value):
			err = fmt.Errorf("the address %q is not safe to use in a command", p.Addr)
		}
		return value
	})
	return command, err
}

// IsLocal reports whether host is, or resolves to, an address of this host.
func IsLocal(ctx context.Context, host string) bool {
	own, _ := net.InterfaceAddrs()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host)
	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		})
	})
}

// maxOutput bounds how much of a command's output is kept.
const maxOutput = 4 << 10

// Run runs a program without input, and returns the end of its output, which an error also quotes.
func Run(ctx context.Context, program string, args ...string) (string, error) {
	// A file, unlike a pipe, may be inherited by a daemon that the command starts.
	out, err := os.CreateTemp("", "vedette-output-")
	if err != nil {
		return "", err
	}
	defer out.Close()
	_ = os.Remove(out.Name())
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = out, out, time.Second
	err = cmd.Run()
	size, _ := out.Seek(0, io.SeekCurrent)
	tail, _ := io.ReadAll(io.NewSectionReader(out, max(0, size-maxOutput), maxOutput))
	text := strings.TrimSpace(string(tail))
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil && text != "" {
		err = errors.New(err.Error() + ": " + text)
	}
	return text, err
}
