package exits

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/topology"
)

// maxCrashBytes covers the message and the first goroutine of a crash report.
const maxCrashBytes = 8 << 10

// Read returns why the process at addr has ended, or nil if it is not on this host or has left no reason. For a
// process that is starting again, that is the reason of its previous run. usualConfig is the key to try if no
// process has announced addr since the host booted.
func Read(ctx context.Context, dir, addr, usualConfig string) *topology.Exit {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || dir == "" {
		return nil
	}
	local := LocalIPs(ctx, host)
	if len(local) == 0 {
		return nil
	}
	name := nameOf(usualConfig)
	for _, host := range append(local, anyHost) {
		if target, err := os.Readlink(filepath.Join(dir, linkName(host, port))); err == nil {
			name = filepath.Base(target)
			break
		}
	}
	return readNamed(dir, name)
}

// ReadBackup is like [Read] for the process that backs up into location.
func ReadBackup(dir, location string) *topology.Exit {
	if dir == "" {
		return nil
	}
	return readNamed(dir, nameOf(BackupKey(location)))
}

func readNamed(dir, name string) *topology.Exit {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	running := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) != nil
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN)
	return readExit(f, running)
}

// LocalIPs returns the addresses of host that belong to this machine.
func LocalIPs(ctx context.Context, host string) (list []string) {
	own, _ := net.InterfaceAddrs()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host)
	for _, ip := range ips {
		if ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool { n, ok := a.(*net.IPNet); return ok && n.IP.Equal(ip) }) {
			list = append(list, ip.String())
		}
	}
	return list
}

func readExit(f *os.File, running bool) *topology.Exit {
	st, err := f.Stat()
	if err != nil || !st.Mode().IsRegular() {
		return nil
	}
	text, _ := io.ReadAll(io.NewSectionReader(f, 0, headerBytes+maxCrashBytes))
	return parse(text, st.ModTime(), running, oomKills())
}

// parse interprets a record that was last written at modified. Any local user may have written it.
func parse(text []byte, modified time.Time, running bool, oomKills int64) *topology.Exit {
	var h header
	if len(text) < headerBytes || json.Unmarshal(text[:headerBytes], &h) != nil {
		return nil
	}
	if running {
		if h.Ready && modified.Sub(h.Started) >= stableAfter {
			return nil
		}
		return h.Previous.Bounded()
	}
	e := &topology.Exit{At: modified, Failures: 1, Starting: !h.Ready, Config: h.Config}
	if h.Previous != nil && (!h.Ready || modified.Sub(h.Started) < stableAfter) {
		e.Failures += h.Previous.Bounded().Failures
	}
	switch crash := string(text[headerBytes:]); {
	case h.Error != "":
		e.Cause, e.Reason = topology.ExitError, h.Error
	case strings.TrimSpace(crash) != "":
		e.Cause, e.Reason = describeCrash(crash)
	case oomKills > h.OOMKills:
		e.Cause, e.Reason = topology.ExitMemory, "it ran out of memory (it was killed, and the kernel counted an OOM kill)"
	default:
		e.Cause, e.Reason = topology.ExitKilled, "it was killed, as by SIGKILL"
	}
	return e.Bounded()
}

// describeCrash summarizes a crash report of the Go runtime. That of a fatal error lacks the message, so the
// stack of the failing goroutine must show a failed allocation.
func describeCrash(report string) (cause, reason string) {
	report = strings.TrimSpace(report)
	failing, _, _ := strings.Cut(report, "\n\ngoroutine ")
	for _, sign := range []string{"out of memory", "cannot allocate memory", "pthread_create failed", "runtime.sysMap", "runtime.(*mheap).", "runtime.(*mcache).",
		"runtime.persistentalloc", "runtime.stackalloc", "runtime.stackpoolalloc", "runtime.newArenaMayUnlock", "runtime.(*pageAlloc)."} {
		if strings.Contains(failing, sign) {
			return topology.ExitMemory, "it ran out of memory (an allocation failed)"
		}
	}
	switch first := info.Clip(signals.Redact(report), info.MaxSignalText); {
	case strings.HasPrefix(first, "SIGABRT"):
		return topology.ExitCrash, "it received SIGABRT, which systemd's watchdog sends to a stalled process"
	case strings.HasPrefix(first, "panic: "), strings.HasPrefix(first, "fatal error: "), strings.HasPrefix(first, "SIG"):
		return topology.ExitCrash, "it crashed (" + first + ")"
	}
	return topology.ExitCrash, "it crashed with a fatal error of the Go runtime"
}
