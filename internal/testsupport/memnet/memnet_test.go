package memnet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const (
	alice = "10.0.0.1"
	bob   = "10.0.0.2"
)

// pair returns the two ends of a connection from alice to bob.
func pair(t *testing.T, n *Network) (a, b net.Conn) {
	t.Helper()
	l, err := n.Host(bob).Listen(":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	if a, err = n.Host(alice).Dial(t.Context(), "tcp", fmt.Sprint(bob, ":", port)); err != nil {
		t.Fatal(err)
	}
	if b, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

// tcpPair is like pair but uses real TCP on the loopback interface.
func tcpPair(t *testing.T) (a, b net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if a, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if b, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

// outcome renders the byte count and error class of an I/O call, for comparison.
func outcome(n int, err error) string {
	word := "other: " + fmt.Sprint(err)
	for _, known := range []error{io.EOF, os.ErrDeadlineExceeded, net.ErrClosed,
		syscall.ECONNRESET, syscall.EPIPE, syscall.ECONNREFUSED} {
		if errors.Is(err, known) {
			word = known.Error()
		}
	}
	if err == nil {
		word = "ok"
	}
	var ne net.Error
	if errors.As(err, &ne) && ne.Timeout() {
		word += " (timeout)"
	}
	return fmt.Sprint(n, " ", word)
}

// The same operations give the same results on memnet and on real loopback TCP.
func TestBehavesLikeTCP(t *testing.T) {
	read := func(c net.Conn) string { return outcome(c.Read(make([]byte, 100))) }
	write := func(c net.Conn) string { return outcome(c.Write([]byte("hello"))) }
	for name, script := range map[string]func(a, b net.Conn, settle func()) []string{
		"data then EOF": func(a, b net.Conn, settle func()) []string {
			w := write(a)
			a.Close()
			settle()
			return []string{w, read(b), read(b), read(b)}
		},
		"close with unread bytes resets": func(a, b net.Conn, settle func()) []string {
			w := write(b)
			settle()
			a.Close()
			settle()
			return []string{w, read(b)}
		},
		"write to a closed peer": func(a, b net.Conn, settle func()) []string {
			a.Close()
			settle()
			w := write(b)
			settle()
			return []string{w, write(b)}
		},
		"half close": func(a, b net.Conn, settle func()) []string {
			a.(interface{ CloseWrite() error }).CloseWrite()
			settle()
			r := read(b)
			w := write(b)
			settle()
			return []string{r, w, read(a), write(a)}
		},
		"local close": func(a, b net.Conn, settle func()) []string {
			a.Close()
			return []string{read(a), write(a), outcome(0, a.Close())}
		},
		"deadline passed": func(a, b net.Conn, settle func()) []string {
			write(b)
			settle()
			a.SetDeadline(time.Unix(1, 0))
			r, w := read(a), write(a)
			a.SetDeadline(time.Time{})
			return []string{r, w, read(a)}
		},
		"deadline while reading": func(a, b net.Conn, settle func()) []string {
			a.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
			return []string{read(a), write(a)}
		},
		"close while reading": func(a, b net.Conn, settle func()) []string {
			go func() { settle(); a.Close() }()
			return []string{read(a)}
		},
		"peer does not read": func(a, b net.Conn, settle func()) []string {
			a.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
			_, err := a.Write(make([]byte, 64<<20))
			return []string{outcome(0, err)}
		},
		"empty read and write": func(a, b net.Conn, settle func()) []string {
			return []string{outcome(a.Read(nil)), outcome(a.Write(nil))}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := tcpPair(t)
			want := script(a, b, func() { time.Sleep(10 * time.Millisecond) })
			synctest.Test(t, func(t *testing.T) {
				a, b := pair(t, New(1))
				got := script(a, b, synctest.Wait)
				if g, w := strings.Join(got, "; "), strings.Join(want, "; "); g != w {
					t.Errorf("memnet: %s\n   TCP: %s", g, w)
				}
			})
		})
	}
}

func TestDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		l, err := n.Host(bob).Listen(bob + ":6379")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if _, err := n.Host(bob).Listen(":6379"); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("second Listen: %v", err)
		}
		from := n.Host(alice)
		_, err = from.Dial(short, "tcp", bob+":6380")
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("no listener: %v", err)
		}
		c, err := from.Dial(short, "tcp", bob+":6379")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if got := c.RemoteAddr().String(); got != bob+":6379" {
			t.Errorf("RemoteAddr = %s", got)
		}
		if got := c.LocalAddr().(*net.TCPAddr).IP.String(); got != alice {
			t.Errorf("LocalAddr = %s", got)
		}
		self, err := n.Host(bob).Dial(short, "tcp", "127.0.0.1:6379")
		if err != nil {
			t.Fatalf("to itself: %v", err)
		}
		defer self.Close()
		if _, err := from.Dial(short, "tcp", "no-name:1"); !errors.As(err, new(*net.DNSError)) {
			t.Errorf("name: %v", err)
		}
		// Without a deadline, dialing an unreachable address fails after Linux's connect timeout.
		start := time.Now()
		_, err = from.Dial(t.Context(), "tcp", "10.9.9.9:1")
		if !errors.Is(err, syscall.ETIMEDOUT) || time.Since(start) != connectTimeout {
			t.Errorf("unreachable host: %v after %v", err, time.Since(start))
		}
	})
}

// Dialing a powered-off or partitioned host times out. A reachable host without a listener refuses the
// connection.
func TestDialTimeoutOrRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		h := n.Host(bob)
		dial := func() (string, time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			start := time.Now()
			c, err := n.Host(alice).Dial(ctx, "tcp", bob+":1")
			if err == nil {
				c.Close()
			}
			return outcome(0, err), time.Since(start)
		}
		for _, step := range []struct {
			name string
			do   func()
			want string
			took time.Duration
		}{
			{"off", h.PowerOff, "0 other: dial tcp 10.0.0.2:1: context deadline exceeded (timeout)", time.Second},
			{"on again", h.PowerOn, "0 connection refused", 0},
			{"frozen", h.Freeze, "0 connection refused", 0},
			{"thawed and partitioned", func() { h.Thaw(); n.Isolate(bob) }, "0 other: dial tcp 10.0.0.2:1: context deadline exceeded (timeout)", time.Second},
			{"healed", n.HealAll, "0 connection refused", 0},
		} {
			step.do()
			if got, took := dial(); got != step.want || took != step.took {
				t.Errorf("%s: %s after %v", step.name, got, took)
			}
		}
	})
}

func TestAcceptEndsWithListener(t *testing.T) {
	for name, end := range map[string]func(l net.Listener, h *Host){
		"close": func(l net.Listener, _ *Host) { l.Close() },
		"kill":  func(_ net.Listener, h *Host) { h.Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := New(1).Host(bob)
				l, err := h.Listen(":1")
				if err != nil {
					t.Fatal(err)
				}
				got := make(chan error)
				go func() {
					_, err := l.Accept()
					got <- err
				}()
				synctest.Wait()
				end(l, h)
				if err := <-got; !errors.Is(err, net.ErrClosed) {
					t.Error(err)
				}
				if l, err := h.Listen(":1"); err != nil {
					t.Error("listen again:", err)
				} else {
					l.Close()
				}
			})
		})
	}
}

// A megabyte is transferred in both directions concurrently, despite latency and a temporary partition.
func TestBulk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		n.Delay(alice, bob, time.Millisecond, time.Millisecond)
		a, b := pair(t, n)
		sent := make([]byte, 1<<20)
		for i := range sent {
			sent[i] = byte(i * 7 >> 3)
		}
		var wg sync.WaitGroup
		for _, c := range []net.Conn{a, b} {
			wg.Go(func() {
				c.Write(sent)
				c.(*conn).CloseWrite()
			})
			wg.Go(func() {
				got, err := io.ReadAll(c)
				if err != nil || !bytes.Equal(got, sent) {
					t.Errorf("%d bytes, %v", len(got), err)
				}
			})
		}
		time.Sleep(5 * time.Millisecond)
		n.Cut(alice, bob)
		time.Sleep(time.Second)
		n.Heal(alice, bob)
		wg.Wait()
	})
}

// Unread reports data that has arrived, but not data still in flight.
func TestUnread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		a, b := pair(t, n)
		n.Delay(alice, bob, time.Second, 0)
		unread := func() bool { return b.(*conn).Unread() }
		if _, err := a.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		if unread() {
			t.Error("unread before it arrived")
		}
		time.Sleep(time.Second)
		if !unread() {
			t.Error("nothing unread when it has arrived")
		}
		if _, err := b.Read(make([]byte, 1)); err != nil || unread() {
			t.Errorf("unread after it was read, %v", err)
		}
	})
}

// A write larger than the buffer to a closed peer fails instead of blocking, because the reset arrives
// mid-write.
func TestLongWriteToAClosedPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t, New(1))
		b.Close()
		if n, err := a.Write(make([]byte, 3*BufferBytes)); n != BufferBytes || !errors.Is(err, syscall.EPIPE) {
			t.Errorf("%s", outcome(n, err))
		}
	})
}
