package proxyproto

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func v2(command, family byte, body string) string {
	return signatureV2 + string(binary.BigEndian.AppendUint16([]byte{command, family}, uint16(len(body)))) + body
}

const (
	bodyV4 = "\xc0\x00\x02\x01" + "\xc0\x00\x02\x02" + "\x9c\x40\x18\xeb"
	noAddr = "invalid AddrPort"
)

// validHeaders returns headers with the address that each names.
func validHeaders() map[string]string {
	longest := "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"
	ip6 := string(netip.MustParseAddr("2001:db8::1").AsSlice())
	return map[string]string{
		"PROXY TCP4 192.0.2.1 192.0.2.2 40000 6379\r\n":  "192.0.2.1:40000",
		"PROXY TCP6 2001:db8::1 2001:db8::2 0 65535\r\n": "[2001:db8::1]:0",
		"PROXY UNKNOWN\r\n": noAddr,
		"PROXY UNKNOWN " + longest + " " + longest + " 65535 65535\r\n": noAddr,
		v2(commandProxy, tcp4, bodyV4):                                  "192.0.2.1:40000",
		v2(commandProxy, tcp4, bodyV4+"\x04\x00\x02\x00\x00"):           "192.0.2.1:40000",
		v2(commandProxy, tcp6, ip6+strings.Repeat("\x01", 16+4)):        "[2001:db8::1]:257",
		v2(commandLocal, 0, ""):                                         noAddr,
		v2(commandLocal, tcp4, bodyV4):                                  noAddr,
		v2(commandProxy, 0, ""):                                         noAddr,
		v2(commandProxy, 0x31, strings.Repeat("\x00", 216)):             noAddr,
	}
}

func TestReadsExactlyTheHeader(t *testing.T) {
	for header, want := range validHeaders() {
		for _, split := range []func(io.Reader) io.Reader{iotest.OneByteReader, func(r io.Reader) io.Reader { return r }} {
			r := strings.NewReader(header + "PING\r\n")
			if got, err := readHeader(split(r)); err != nil || got.String() != want || r.Len() != len("PING\r\n") {
				t.Errorf("%q: got %v, %v with %d bytes left, want %s", header, got, err, r.Len(), want)
			}
		}
		for n := 1; n < len(header); n++ {
			if _, err := readHeader(strings.NewReader(header[:n])); err != io.ErrUnexpectedEOF {
				t.Errorf("%q: %v", header[:n], err)
			}
		}
	}
}

func TestInvalidHeaders(t *testing.T) {
	for header, want := range map[string]string{
		"PING\r\n":                                          "other data",
		"\r\n\r\n\x00\r\nQUIT!\x21\x11\x00\x00":             "other data",
		"PROXY UNKNOWN\n":                                   "invalid line",
		"PROXY TCP4 192.0.2.1 192.0.2.2 65536 1\r\n":        "invalid line",
		"PROXY TCP4 192.0.2.1 example.com 1 1\r\n":          "invalid line",
		"PROXY TCP4 192.0.2.1 192.0.2.2 1 1 1\r\n":          "invalid line",
		"PROXY TCP4 [::1] [::1] 1 1\r\n":                    "invalid line",
		"PROXY TCP6 192.0.2.1 192.0.2.2 1 1\r\n":            "invalid line",
		"PROXY TCP6 fe80::1%a=b ::1 1 1\r\n":                "invalid line",
		"PROXY UNKNOWN " + strings.Repeat("x", 92) + "\r\n": "longer than 107",
		v2(0x11, tcp4, bodyV4):                              "unknown version",
		v2(0x22, tcp4, bodyV4):                              "unknown version",
		v2(commandProxy, 0x41, bodyV4):                      "unknown address family",
		v2(commandProxy, tcp4, bodyV4[:11]):                 "truncated",
		v2(commandProxy, tcp6, bodyV4):                      "truncated",
		v2(commandLocal, 0, strings.Repeat("x", 4097))[:16]: "exceed the limit",
	} {
		if _, err := readHeader(strings.NewReader(header)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", header, err, want)
		}
	}
}

// The bytes that an accepted input has consumed are a header by themselves, and its address survives a round
// trip through version 1.
func FuzzReadHeader(f *testing.F) {
	for header := range validHeaders() {
		f.Add(header + "PING\r\n")
	}
	f.Fuzz(func(t *testing.T, input string) {
		r := strings.NewReader(input)
		addr, err := readHeader(r)
		header := input[:len(input)-r.Len()]
		if len(header) > 16+maxBytesV2 {
			t.Fatalf("read %d bytes", len(header))
		}
		if err != nil {
			return
		}
		equivalent := []string{header}
		if family := map[int]string{32: "TCP4", 128: "TCP6"}[addr.Addr().BitLen()]; family != "" {
			equivalent = append(equivalent, fmt.Sprintf("PROXY %s %s %[2]s %d 1\r\n", family, addr.Addr(), addr.Port()))
		}
		for _, header := range equivalent {
			if again, err := readHeader(strings.NewReader(header)); again != addr || err != nil {
				t.Errorf("%q: got %v, %v, want %v", header, again, err, addr)
			}
		}
	})
}

// from returns an in-memory connection from a TCP peer, and that peer's end.
func from(addr string) (nc, far net.Conn) {
	near, far := net.Pipe()
	return &conn{near, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr))}, far
}

func TestClientsAreNeverLoopback(t *testing.T) {
	for _, c := range [][3]string{
		{"127.0.0.1:1", "PROXY TCP4 192.0.2.1 127.0.0.1 7 1\r\n", "192.0.2.1:7"},
		{"127.0.0.1:1", "PROXY TCP6 ::ffff:192.0.2.1 ::1 7 1\r\n", "192.0.2.1:7"},
		{"192.0.2.9:1", "PROXY UNKNOWN\r\n", "192.0.2.9:1"},
		{"192.0.2.9:1", "PROXY TCP4 127.0.0.5 127.0.0.1 7 1\r\n", "0.0.0.0:7"},
		{"192.0.2.9:1", "PROXY TCP6 ::1 ::1 7 1\r\n", "0.0.0.0:7"},
		{"192.0.2.9:1", "PROXY TCP6 ::ffff:127.0.0.1 ::1 7 1\r\n", "0.0.0.0:7"},
		{"127.0.0.1:1", "PROXY UNKNOWN\r\n", "0.0.0.0:1"},
		{"[::1]:1", v2(commandLocal, 0, ""), "0.0.0.0:1"},
	} {
		nc, far := from(c[0])
		go io.WriteString(far, c[1])
		if got, err := Accept(nc); err != nil {
			t.Errorf("%q: %v", c, err)
		} else if got.RemoteAddr().String() != c[2] {
			t.Errorf("%q: got %v", c, got.RemoteAddr())
		}
	}
}

// The timeout covers the whole header, and nothing after it.
func TestHeaderTimeout(t *testing.T) {
	for interval, want := range map[time.Duration]error{time.Second: os.ErrDeadlineExceeded, 300 * time.Millisecond: nil} {
		synctest.Test(t, func(t *testing.T) {
			nc, far := from("192.0.2.9:1")
			go func() {
				defer far.Close()
				for _, b := range []byte("PROXY UNKNOWN\r\nPING\r\n") {
					time.Sleep(interval)
					_, _ = far.Write([]byte{b})
				}
			}()
			accepted, err := Accept(nc)
			if err == nil {
				_, err = io.ReadAll(accepted)
			}
			if !errors.Is(err, want) {
				t.Errorf("one byte each %v: %v", interval, err)
			}
			nc.Close()
			time.Sleep(time.Minute)
		})
	}
}

// A header may arrive with the first bytes of a client that has been idle.
func TestLateHeader(t *testing.T) {
	for idle, want := range map[time.Duration]error{6 * time.Second: nil, 6000 * time.Second: nil, 3 * time.Hour: ErrUnused} {
		for _, accept := range []func(net.Conn) (net.Conn, error){Accept, Skip} {
			synctest.Test(t, func(t *testing.T) {
				nc, far := from("192.0.2.9:1")
				defer time.AfterFunc(idle, func() { _, _ = io.WriteString(far, "PROXY UNKNOWN\r\n") }).Stop()
				defer nc.Close()
				if _, err := accept(nc); !errors.Is(err, want) {
					t.Errorf("after %v: %v", idle, err)
				}
			})
		}
	}
}

func TestSkipKeepsTheRequestAndIgnoresTheAddress(t *testing.T) {
	for header, addr := range map[string]string{"": "127.0.0.1:1", "PROXY TCP4 192.0.2.1 192.0.2.2 7 1\r\n": "0.0.0.0:1", v2(commandLocal, 0, ""): "0.0.0.0:1"} {
		for _, request := range []string{"GET / HTTP/1.0\r\n", "PROPFIND / HTTP/1.0\r\n", "\x16\x03\x01\x02\x00\x01\x00"} {
			nc, far := from("127.0.0.1:1")
			go func() { _, _ = io.WriteString(far, header+request); far.Close() }()
			rest, err := Skip(nc)
			if err != nil {
				t.Fatalf("%q: %v", header+request, err)
			}
			if got, _ := io.ReadAll(rest); string(got) != request || rest.RemoteAddr().String() != addr {
				t.Errorf("%q: got %q from %v", header+request, got, rest.RemoteAddr())
			}
		}
	}
}

func TestSenders(t *testing.T) {
	senders, err := ParseSenders("10.0.0.7/24, 192.0.2.1", "fe80::/10 2001:db8::1")
	if err != nil {
		t.Fatal(err)
	}
	for addr, want := range map[string]bool{
		"10.0.0.200:1": true, "10.0.1.1:1": false, "192.0.2.1:1": true, "192.0.2.2:1": false, "[::ffff:192.0.2.1]:1": true,
		"[fe80::1%eth0]:1": true, "[2001:db8::1]:1": true, "[2001:db8::2]:1": false,
	} {
		if nc, _ := from(addr); senders.Include(nc) != want {
			t.Errorf("%s: want %v", addr, want)
		}
	}
	all, _ := ParseSenders("0.0.0.0/0 ::/0")
	if pipe, _ := net.Pipe(); all.Include(pipe) {
		t.Error("a connection without an IP address is a sender")
	}
	for _, invalid := range []string{"lb.example.com", "10.0.0.0/33", "10.0.0.1:6379", "::ffff:10.0.0.1", "fe80::1%eth0"} {
		if _, err := ParseSenders(invalid); err == nil {
			t.Errorf("%s was accepted", invalid)
		}
	}
}
