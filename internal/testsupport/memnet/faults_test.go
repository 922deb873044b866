package memnet

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// Data in flight or written during a partition arrives in order after it heals. A one-way partition
// does not affect the reverse direction.
func TestCutAndHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		n.Delay(alice, bob, 10*time.Millisecond, 0)
		a, b := pair(t, n)
		a.Write([]byte("before "))
		time.Sleep(10 * time.Millisecond)
		a.Write([]byte("caught "))
		n.CutOneWay(alice, bob)
		a.Write([]byte("during"))
		if got := readFor(b, time.Minute); got != "before " {
			t.Errorf("while cut: %q", got)
		}
		b.Write([]byte("back"))
		if got := readFor(a, time.Second); got != "back" {
			t.Errorf("other direction: %q", got)
		}
		n.Heal(alice, bob)
		if got := readFor(b, time.Second); got != "caught during" {
			t.Errorf("healed: %q", got)
		}
	})
}

// readFor returns the data received within d.
func readFor(c net.Conn, d time.Duration) string {
	c.SetReadDeadline(time.Now().Add(d))
	var got []byte
	for {
		buf := make([]byte, 100)
		k, err := c.Read(buf)
		got = append(got, buf[:k]...)
		if err != nil {
			return string(got)
		}
	}
}

func TestDelayAndJitter(t *testing.T) {
	run := func(seed uint64) (times []time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			n := New(seed)
			n.Delay(alice, bob, 10*time.Millisecond, 5*time.Millisecond)
			a, b := pair(t, n)
			start := time.Now()
			for i := range 5 {
				a.Write([]byte{byte(i)})
			}
			for i := range 5 {
				one := make([]byte, 1)
				if _, err := b.Read(one); err != nil || one[0] != byte(i) {
					t.Fatal(one, err)
				}
				d := time.Since(start)
				if d < 10*time.Millisecond || d >= 15*time.Millisecond {
					t.Errorf("arrived after %v", d)
				}
				times = append(times, d)
			}
		})
		return times
	}
	first, again, other := fmt.Sprint(run(1)), fmt.Sprint(run(1)), fmt.Sprint(run(2))
	if first != again || first == other {
		t.Errorf("seed 1: %s, again: %s, seed 2: %s", first, again, other)
	}
}

// A frozen host buffers incoming data up to BufferBytes, and reads it only after the thaw.
func TestFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		a, b := pair(t, n)
		n.Host(bob).Freeze()
		b.SetReadDeadline(time.Now().Add(time.Minute))
		got := make(chan string)
		go func() {
			buf := make([]byte, 100)
			got <- outcome(b.Read(buf))
		}()
		a.Write([]byte("ping"))
		time.Sleep(time.Second)
		select {
		case r := <-got:
			t.Fatal("a frozen host has read:", r)
		default:
		}
		n.Host(bob).Thaw()
		if r := <-got; r != "4 ok" {
			t.Error(r)
		}
		a.SetWriteDeadline(time.Now().Add(time.Second))
		n.Host(bob).Freeze()
		if k, err := a.Write(make([]byte, 2*BufferBytes)); k != BufferBytes || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error(k, err)
		}
	})
}

// Dialing a frozen host succeeds, but Accept returns only after the thaw. If the host is killed
// instead, the connection is reset.
func TestDialFrozen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		h := n.Host(bob)
		l, err := h.Listen(":1")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		h.Freeze()
		c, err := n.Host(alice).Dial(t.Context(), "tcp", bob+":1")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		time.AfterFunc(time.Minute, h.Thaw)
		start := time.Now()
		s, err := l.Accept()
		if err != nil || time.Since(start) != time.Minute {
			t.Fatal(err, time.Since(start))
		}
		s.Close()
		h.Freeze()
		c, err = n.Host(alice).Dial(t.Context(), "tcp", bob+":1")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		h.Kill()
		if got := outcome(c.Read(make([]byte, 1))); got != "0 connection reset by peer" {
			t.Error(got)
		}
	})
}

func TestKillAndReset(t *testing.T) {
	for _, tc := range []struct {
		name  string
		fault func(n *Network)
		want  string // results of the peer's two reads after "last" was sent
	}{
		{"kill", func(n *Network) { n.Host(bob).Kill() }, "4 ok; 0 EOF"},
		{"reset", func(n *Network) { n.Host(bob).Reset() }, "4 ok; 0 connection reset by peer"},
		{"kill during a partition", func(n *Network) { n.Cut(alice, bob); n.Host(bob).Kill() }, "4 ok; 0 i/o timeout (timeout)"},
		{"power off", func(n *Network) { n.Host(bob).PowerOff() }, "4 ok; 0 i/o timeout (timeout)"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := New(1)
				a, b := pair(t, n)
				b.Write([]byte("last"))
				tc.fault(n)
				a.SetReadDeadline(time.Now().Add(time.Second))
				buf := make([]byte, 100)
				got := outcome(a.Read(buf)) + "; " + outcome(a.Read(buf))
				if got != tc.want {
					t.Errorf("peer: %s, want %s", got, tc.want)
				}
				if _, err := b.Read(buf); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("read on the failed host: %v", err)
				}
			})
		})
	}
}

// After a power cycle the peer's old connection is reset by its next write.
func TestPowerCycle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		a, _ := pair(t, n)
		n.Host(bob).PowerOff()
		a.Write([]byte("into the void"))
		time.Sleep(time.Hour)
		n.Host(bob).PowerOn()
		_, err := a.Read(make([]byte, 1))
		if !errors.Is(err, syscall.ECONNRESET) {
			t.Error(err)
		}
	})
}
