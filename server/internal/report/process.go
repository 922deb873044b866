package report

import (
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/host"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// Process identifies the running server.
type Process struct {
	RunID string

	cfg            *config.Config
	loop           *loop.Loop
	build, os, exe string
}

// NewProcess describes this process. build is the Vedette version.
func NewProcess(cfg *config.Config, l *loop.Loop, runID, build string) *Process {
	exe, _ := os.Executable()
	return &Process{RunID: runID, cfg: cfg, loop: l, build: build, os: systemName(), exe: exe}
}

// Mode returns the server mode reported by INFO and HELLO.
func (p *Process) Mode() string {
	if p.cfg.ClusterEnabled {
		return "cluster"
	}
	return "standalone"
}

// AppendInfo appends the beginning of INFO server.
func (p *Process) AppendInfo(b []byte, ioThreads int) []byte {
	up := int64(p.loop.Mono() / time.Second)
	return info.Append(b,
		"redis_version", resp.RedisVersion,
		"vedette_version", p.build,
		"redis_git_sha1", "00000000",
		"redis_git_dirty", 0,
		"redis_build_id", "0000000000000000",
		"redis_mode", p.Mode(),
		"os", p.os,
		"arch_bits", 32<<(^uint(0)>>63),
		"monotonic_clock", "POSIX clock_gettime",
		"multiplexing_api", "epoll",
		"atomicvar_api", "go-atomic",
		"gcc_version", "0.0.0",
		"go_version", strings.TrimPrefix(runtime.Version(), "go"),
		"process_id", os.Getpid(),
		"process_supervised", supervisedNames[p.cfg.Supervised],
		"run_id", p.RunID,
		"tcp_port", p.cfg.Port,
		"server_time_usec", time.Now().UnixMicro(),
		"uptime_in_seconds", up,
		"uptime_in_days", up/(24*3600),
		"hz", p.cfg.Hz,
		"configured_hz", p.cfg.Hz,
		"lru_clock", uint32(p.loop.TurnWall/1000)&(1<<24-1),
		"executable", p.exe,
		"config_file", p.cfg.File(),
		"io_threads_active", bit.Of(ioThreads > 0),
		"availability_zone", p.cfg.AvailabilityZone,
		"vedette_host", host.Name(),
		"vedette_host_id", host.ID(),
	)
}

// supervisedNames maps [config.Supervised] to its INFO value.
var supervisedNames = [...]string{config.SupervisedNo: "no", config.SupervisedUpstart: "upstart",
	config.SupervisedSystemd: "systemd", config.SupervisedAuto: "no"}

// systemName returns the os field of INFO, such as "Linux 6.1.0 x86_64".
func systemName() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return runtime.GOOS
	}
	return unix.ByteSliceToString(u.Sysname[:]) + " " + unix.ByteSliceToString(u.Release[:]) + " " +
		unix.ByteSliceToString(u.Machine[:])
}
