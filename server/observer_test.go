package server

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"
)

// An observer gets the stream up to a graceful shutdown, but neither counts for WAIT nor delays the
// shutdown.
func TestObserver(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start starter) {
		m := start(t, nil)
		o := m.newClient()
		o.want("REPLCONF observer 1", "OK")
		conn, received := o.c.NetConn(), make(chan []byte)
		_ = conn.SetDeadline(time.Time{})
		_, _ = io.WriteString(conn, "PSYNC ? -1\r\n")
		go func() {
			all, _ := io.ReadAll(conn)
			received <- all
		}()
		time.Sleep(time.Second)
		m.want("HSET h f v", "1")
		m.do("HEXPIRE h 100 FIELDS 1 f") // needs a newer RDB version than the observer announced
		_, _ = io.WriteString(conn, "REPLCONF ACK 1000000\r\n")
		m.want("WAIT 1 100", "0")
		if got := m.info("connected_slaves") + m.info("connected_observers"); got != "01" {
			t.Errorf("replicas and observers: %s", got)
		}
		began := time.Now()
		_, _ = io.WriteString(m.c.NetConn(), "SETRANGE a 0 last\r\nSHUTDOWN\r\n")
		if all := <-received; !bytes.Contains(all, []byte("HPEXPIREAT")) || !strings.HasSuffix(string(all), "last\r\n") || time.Since(began) > time.Second {
			t.Errorf("after %s, received %q", time.Since(began), all)
		}
	})
}
