package loopback

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// A partitioned relay holds data back and delivers it after Heal.
func TestRelayPartition(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() { // echo server
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go func() { _, _ = io.Copy(c, c) }()
		}
	}()
	front, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := StartRelay(front, ln.Addr().String(), nil)
	defer r.Close()
	c, err := net.Dial("tcp", r.ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	expect := func(text string, timeout time.Duration) error {
		// Not a limit: it is the hang guard unless the read must time out.
		_ = c.SetReadDeadline(time.Now().Add(timeout))
		got := make([]byte, len(text))
		if _, err := io.ReadFull(c, got); err != nil {
			return err
		}
		if string(got) != text {
			t.Errorf("got %q, want %q", got, text)
		}
		return nil
	}
	_, _ = c.Write([]byte("open"))
	if err := expect("open", hang.Timeout); err != nil {
		t.Fatal(err)
	}
	r.Partition()
	_, _ = c.Write([]byte("shut"))
	if expect("s", 50*time.Millisecond) == nil {
		t.Error("data crossed the partition")
	}
	r.Heal()
	if err := expect("shut", hang.Timeout); err != nil {
		t.Error(err)
	}
}
