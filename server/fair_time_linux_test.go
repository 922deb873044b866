package server

import (
	"fmt"
	"net"
	"testing"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
)

// Clients that time out and reconnect must not build up a backlog. Only a real socket shows a hangup behind unread input.
func TestAbandonedSlowCommandsAreDropped(t *testing.T) {
	const abandoned = 20
	cfg := config.New()
	cfg.FairClientLimits, cfg.EnableDebugCommand = true, config.ActionYes
	_, port := startOnPort(t, cfg)
	dial := func() *wireClient {
		conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return newWire(t, conn)
	}
	remaining := dial()
	remaining.send(slowCommand)
	remaining.expect("+OK\r\n")
	for range abandoned {
		w := dial()
		w.send(slowCommand + "INCR executed\r\n")
		w.conn.Close()
	}
	observer := dialPort(t, port)
	redistest.Eventually(t, "the abandoned connections close", func() bool {
		v, err := observer.Do(t.Context(), "INFO", "clients")
		return err == nil && info.Map(v.Text())["connected_clients"] == "2"
	})
	if v, err := observer.Do(t.Context(), "INCRBY", "executed", 0); err != nil || v.Int > abandoned/2 {
		t.Errorf("%d of %d abandoned commands were executed (error: %v)", v.Int, abandoned, err)
	}
}
