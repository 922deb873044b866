package server

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
)

// A replica resumes only at a command boundary, and never asks twice for bytes that it cannot read.
func TestReplicaResumesAtACommand(t *testing.T) {
	const incr, emptyRDB = "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n", "REDIS0010\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	id := strings.Repeat("b", 40)
	for name, tt := range map[string]struct{ stream, wantPSync string }{
		"inside padding":      {incr + "\n\n\n", id + " 122"},
		"after padding":       {"\n\n\n" + incr, id + " 125"},
		"inside a command":    {incr + "PLCONF\r\n", "? -1"},
		"inside its argument": {incr + "*\r\n", "? -1"},
	} {
		t.Run(name, func(t *testing.T) {
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer ln.Close()
			asked := make(chan string, 2)
			go func() {
				for syncs := 0; syncs < cap(asked); {
					conn, err := ln.Accept()
					if err != nil {
						return
					}
					if request := serveUntilPSync(conn); request != "heartbeats" {
						asked <- request
						syncs++
						fmt.Fprintf(conn, "+FULLRESYNC %s 100\r\n$%d\r\n%s%s", id, len(emptyRDB), emptyRDB, tt.stream)
						_ = conn.(*net.TCPConn).CloseWrite()
						_, _ = io.Copy(io.Discard, conn)
					}
					conn.Close()
				}
			}()
			replica := startServer(t, nil)
			host, port, _ := net.SplitHostPort(ln.Addr().String())
			replica.do("REPLICAOF " + host + " " + port)
			<-asked
			if got := <-asked; got != tt.wantPSync {
				t.Errorf("PSYNC %s, want %s", got, tt.wantPSync)
			}
		})
	}
}
