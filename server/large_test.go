package server

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
)

// A large value takes ownership of its input buffer. The value and the commands that follow it must not
// overwrite each other.
func TestLargeValuesAdoptInputBuffer(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		value := bytes.Repeat([]byte("0123456789abcdef"), 3*minLargeSize/16)
		var all []byte
		add := func(args ...string) {
			argv := make([][]byte, len(args))
			for i, a := range args {
				argv[i] = []byte(a)
			}
			all = resp.AppendCommand(all, argv...)
		}
		add("SET", "a", string(value))
		add("APPEND", "a", "tail")
		add("SET", "b", string(value), "EX", "100")
		add("MSET", "c", string(value), "d", string(value))
		add("APPEND", "c", "tail")
		add("BITOP", "NOT", "e", "b")
		add("BITOP", "NOT", "e", "e")
		add("ECHO", "done")
		go func() {
			for len(all) > 0 { // chunks do not align with commands
				n := min(len(all), 777_777)
				_, _ = w.conn.Write(all[:n])
				all = all[n:]
			}
		}()
		w.expect(fmt.Sprintf("+OK\r\n:%d\r\n+OK\r\n+OK\r\n:%d\r\n:%d\r\n:%d\r\n$4\r\ndone\r\n",
			len(value)+4, len(value)+4, len(value), len(value)))
		for key, want := range map[string][]byte{
			"a": append(value[:len(value):len(value)], "tail"...), "b": value,
			"c": append(value[:len(value):len(value)], "tail"...), "d": value, "e": value,
		} {
			w.send("GET " + key + "\r\n")
			w.expect(fmt.Sprintf("$%d\r\n", len(want)))
			got := make([]byte, len(want)+2)
			_ = w.conn.SetReadDeadline(time.Now().Add(time.Minute))
			if _, err := io.ReadFull(w.br, got); err != nil || !bytes.Equal(got[:len(want)], want) {
				t.Errorf("%s has the wrong value (%v)", key, err)
			}
		}
	})
}

// I/O threads read large arguments directly into their final buffers. Data stays intact however the
// input is split.
func TestThreadsReadLargeArguments(t *testing.T) {
	n := startServer(t, func(cfg *config.Config) { cfg.IOThreads = 3 })
	for client := range 4 {
		t.Run(strconv.Itoa(client), func(t *testing.T) {
			t.Parallel()
			nc, err := net.Dial("tcp", n.addr)
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			w := newWire(t, nc)
			for range 8 {
				expectLargeValue(t, w, strconv.Itoa(client), 50_000+rand.IntN(1_500_000))
			}
		})
	}
}

// expectLargeValue sets a random value, appends to it, and gets it back.
func expectLargeValue(t *testing.T, w *wireClient, key string, size int) {
	value := make([]byte, size)
	for i := range value {
		value[i] = byte(rand.Uint32())
	}
	all := resp.AppendCommand(nil, []byte("MSET"), []byte("other"), value[:rand.IntN(size)], []byte(key), value)
	all = resp.AppendCommand(all, []byte("APPEND"), []byte(key), value[:1000])
	all = resp.AppendCommand(all, []byte("GET"), []byte(key))
	go func() {
		for len(all) > 0 {
			n := min(len(all), 1+rand.IntN(300_000))
			_, _ = w.conn.Write(all[:n])
			all = all[n:]
		}
	}()
	want := append(value, value[:1000]...)
	w.expect(fmt.Sprintf("+OK\r\n:%d\r\n$%d\r\n", len(want), len(want)))
	got := make([]byte, len(want)+2)
	if _, err := io.ReadFull(w.br, got); err != nil || !bytes.Equal(got[:len(want)], want) {
		t.Fatalf("GET returned the wrong value (%v)", err)
	}
}
