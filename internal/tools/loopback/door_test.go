package loopback

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// Nothing passes a door that is shut, and nothing is lost by it.
func TestDoor(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() { // an echo
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go func() { _, _ = io.Copy(c, c) }()
		}
	}()
	port := redistest.FreePort(t)
	d, err := OpenDoor(port, ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	c, err := net.Dial("tcp", d.ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	hears := func(text string, patience time.Duration) error {
		_ = c.SetReadDeadline(time.Now().Add(patience))
		got := make([]byte, len(text))
		if _, err := io.ReadFull(c, got); err != nil {
			return err
		}
		if string(got) != text {
			t.Errorf("%q, not %q", got, text)
		}
		return nil
	}
	_, _ = c.Write([]byte("open"))
	if err := hears("open", 10*time.Second); err != nil {
		t.Fatal(err)
	}
	d.Shut()
	_, _ = c.Write([]byte("shut"))
	if hears("s", 50*time.Millisecond) == nil {
		t.Error("something passed")
	}
	d.Open()
	if err := hears("shut", 10*time.Second); err != nil {
		t.Error(err)
	}
}
