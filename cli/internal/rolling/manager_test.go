package rolling

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/cli/internal/service"
)

// Stand-ins for ssh and sudo lead to systemctl. This sudo allows no other program, as an operator's may.
func TestSystemdThroughSSH(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for name, script := range map[string]string{
		"ssh": `[ "$1" = -G ] && exit; for last; do :; done; exec sh -c "$last"`, "id": "echo 1000", "sudo": `shift; [ "$1" = systemctl ] && exec "$@"`,
		"systemctl": `[ $1 = show ] && echo MainPID=42 || echo "$@" > ` + dir + "/ran",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	var pool host.Pool
	defer pool.Close()
	m := Systemd(func(_ context.Context, name string) *host.Host {
		return pool.Host(host.Address{Destination: name, User: "deploy"})
	})
	p := service.Process{Role: service.Sentinel, Addr: "203.0.113.1:26379"}
	err := m.Restart(t.Context(), p)
	if ran, _ := os.ReadFile(dir + "/ran"); err != nil || string(ran) != "restart vedette-sentinel\n" {
		t.Errorf("systemctl %q: %v", ran, err)
	}
	if err := m.Check(t.Context(), p, 42); err != nil {
		t.Error(err)
	}
	if err := m.Check(t.Context(), p, 4); err == nil || !strings.Contains(err.Error(), "does not run this process") {
		t.Errorf("another PID: %v", err)
	}
	if _, err := m.Command(t.Context(), service.Process{Addr: "-oProxyCommand=x:1"}); err == nil {
		t.Error("an option passes for a host")
	}
}
