package systemd

import (
	"context"
	"net"
	"path/filepath"
	"runtime"
	"testing"
)

func TestSystemdNotify(t *testing.T) {
	sockets := []string{filepath.Join(t.TempDir(), "notify")}
	if runtime.GOOS == "linux" {
		sockets = append(sockets, "@"+sockets[0]) // abstract
	}
	for _, socket := range sockets {
		conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		expect := func(want string) {
			b := make([]byte, 100)
			if n, err := conn.Read(b); string(b[:n]) != want {
				t.Errorf("received %q, %v, want %q", b[:n], err, want)
			}
		}
		t.Setenv("NOTIFY_SOCKET", socket)
		NewNotifier("no").Ready() // these two send nothing
		NewNotifier("upstart").Ready()
		n := NewNotifier("auto")
		if !n.Enabled() {
			t.Fatal("auto does not see NOTIFY_SOCKET")
		}
		ctx, cancel := context.WithCancel(t.Context())
		_ = n.Supervise(ctx, func(context.Context) error {
			n.Ready()
			expect("READY=1\nSTATUS=Ready to accept connections\n")
			cancel()
			expect("STOPPING=1\nSTATUS=Shutting down\n")
			return nil
		})
	}
	if t.Setenv("NOTIFY_SOCKET", ""); NewNotifier("systemd").Enabled() {
		t.Error("enabled without NOTIFY_SOCKET")
	}
}
