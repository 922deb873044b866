// Package exits leaves the reason why a process has ended where the sentinel on its host can read it.
//
// Each process holds a lock on a small record in a directory that the processes of a host share. It
// writes a fatal error there, the Go runtime appends a crash report, and a graceful shutdown deletes the
// record. So an unlocked record without a reason belongs to a process that was killed. The record is named
// after the configuration file, which is known even if it cannot be read. Symbolic links map addresses to it.
//
// Records only explain why a process does not respond. They never affect a failover, so every error is ignored.
package exits

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

const (
	// DirVariable names the directory of the records, for containers that share a volume.
	DirVariable = "VEDETTE_EXIT_DIR"
	// systemDir is created by the systemd units, whose processes have different users and private /tmp.
	systemDir = "/run/vedette"

	headerBytes = 4 << 10 // the JSON header is padded to this size; a crash report follows
	// RefreshInterval is how often a process calls [Record.Refresh].
	RefreshInterval = 5 * time.Second
	// stableAfter is the uptime after which an exit no longer continues a restart loop.
	stableAfter = time.Minute
)

// header is the JSON at the start of a record. Other versions read it.
type header struct {
	Config   string         `json:"config,omitempty"`
	Started  time.Time      `json:"started"`
	Ready    bool           `json:"ready,omitempty"`
	OOMKills int64          `json:"oom_kills"` // of the whole host, at the last refresh
	Error    string         `json:"error,omitempty"`
	Previous *topology.Exit `json:"previous,omitempty"`
}

// Record is the record of the running process. It is safe for concurrent use. A nil Record does nothing.
type Record struct {
	mu    sync.Mutex // guards what follows
	file  *os.File   // nil after the end
	taken bool       // see TakePreviousExit
	header
}

// Dir returns the directory of the records, or "" if there is none that is safe to use.
func Dir() string {
	if dir := os.Getenv(DirVariable); dir != "" {
		_ = os.Mkdir(dir, 0o755)
		return dir
	}
	const writable = 2
	if syscall.Access(systemDir, writable) == nil {
		return systemDir
	}
	parent := os.TempDir()
	if syscall.Access(parent, writable) != nil {
		parent = "/dev/shm" // a pod with a read-only root has that, and keeps it while its container restarts
	}
	dir := filepath.Join(parent, "vedette-exits-"+strconv.Itoa(os.Geteuid()))
	_ = os.Mkdir(dir, 0o700)
	if st, err := os.Lstat(dir); err != nil || !st.IsDir() || int(st.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return ""
	}
	return dir
}

func nameOf(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:10]) + ".exit"
}

// BackupKey returns the key of the process that backs up into location.
func BackupKey(location string) string {
	if abs, err := filepath.Abs(location); err == nil && !strings.Contains(location, "://") {
		location = abs
	}
	return "backup " + strings.TrimRight(location, "/")
}

// Begin takes over the record of an earlier run. key identifies the process across restarts, and config is the
// absolute path of its configuration file, if any. It returns nil if another process holds the record.
func Begin(dir, key, config string) *Record {
	if dir == "" {
		return nil
	}
	f, err := os.OpenFile(filepath.Join(dir, nameOf(key)), os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return nil
	}
	if st, err := f.Stat(); err != nil || !isOwnFile(st) || !lock(f) {
		f.Close()
		return nil
	}
	r := &Record{file: f, header: header{Config: info.Clip(config, info.MaxSignalText), Started: time.Now(), Previous: readExit(f, false)}}
	_ = f.Chmod(0o644)
	r.Refresh()
	_ = f.Truncate(headerBytes)
	return r
}

// isOwnFile rejects what another user may have put in a shared directory, including a hard link.
func isOwnFile(st os.FileInfo) bool {
	sys := st.Sys().(*syscall.Stat_t)
	return st.Mode().IsRegular() && int(sys.Uid) == os.Geteuid() && sys.Nlink == 1
}

// lock takes the lock of the running process. A reader holds it for a moment at most.
func lock(f *os.File) bool {
	for range 3 {
		if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			return true
		}
		time.Sleep(5 * time.Millisecond)
	}
	return false
}

// CatchCrashes makes the Go runtime append its crash report. It affects the whole process.
func (r *Record) CatchCrashes() {
	r.update(func() {
		if _, err := r.file.Seek(headerBytes, io.SeekStart); err == nil {
			_ = debug.SetCrashOutput(r.file, debug.CrashOptions{})
		}
	})
}

// Announce makes the record known under the addresses of a port. bind has the values of that directive.
func (r *Record) Announce(bind []string, port int) {
	r.update(func() {
		for _, host := range bind {
			if ip := net.ParseIP(strings.TrimPrefix(host, "-")); ip == nil || ip.IsUnspecified() {
				host = anyHost
			}
			link := filepath.Join(filepath.Dir(r.file.Name()), linkName(strings.TrimPrefix(host, "-"), strconv.Itoa(port)))
			_ = os.Remove(link)
			_ = os.Symlink(filepath.Base(r.file.Name()), link)
		}
	})
}

const anyHost = "any"

func linkName(host, port string) string { return host + "-" + port }

// TakePreviousExit returns how the previous run ended, or nil if it was shut down gracefully. Later calls
// return nil.
func (r *Record) TakePreviousExit() (e *topology.Exit) {
	r.update(func() {
		if !r.taken {
			e, r.taken = r.Previous, true
		}
	})
	return e
}

// SetReady records that the process accepts clients.
func (r *Record) SetReady() { r.update(func() { r.Ready = true }) }

// Refresh records that the process has survived the OOM kills so far.
func (r *Record) Refresh() { r.update(func() { r.OOMKills = oomKills() }) }

// Fail records a fatal error, which must have no secrets.
func (r *Record) Fail(reason string) {
	r.update(func() { r.Error = info.Clip(reason, info.MaxSignalText) })
	r.end(false)
}

// Stop deletes the record after a graceful shutdown. It does nothing after [Record.Fail].
func (r *Record) Stop() { r.end(true) }

func (r *Record) end(remove bool) {
	r.update(func() {
		if remove {
			_ = os.Remove(r.file.Name())
		}
		_ = syscall.Flock(int(r.file.Fd()), syscall.LOCK_UN) // the runtime may have a duplicate of the descriptor
		r.file.Close()
		r.file = nil
	})
}

// update calls change and writes the header, unless the record has ended.
func (r *Record) update(change func()) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil {
		return
	}
	change()
	if text, _ := json.Marshal(r.header); r.file != nil && len(text) < headerBytes {
		_, _ = r.file.WriteAt(append(text, bytes.Repeat([]byte{' '}, headerBytes-len(text))...), 0)
	}
}

// oomKills returns the number of processes that the kernel has killed for lack of memory, including that of a
// control group. It returns 0 if that is unknown.
func oomKills() int64 {
	text, _ := os.ReadFile("/proc/vmstat")
	_, rest, _ := strings.Cut(string(text), "\noom_kill ")
	count, _, _ := strings.Cut(rest, "\n")
	return info.Int(count, 0)
}
