package harness

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// Client is a raw RESP client connection that preserves the exact bytes of each reply.
type Client struct {
	T      *testing.T
	Conn   net.Conn
	Reader *bufio.Reader
}

// Dial connects to p until the test ends.
func Dial(t *testing.T, p *Process) *Client {
	t.Helper()
	c, err := p.connect()
	Must(t, err)
	t.Cleanup(func() { c.Close() })
	return NewClient(t, c)
}

// Send writes one command.
func (p *Client) Send(args ...string) {
	p.T.Helper()
	_ = p.Conn.SetWriteDeadline(time.Now().Add(hang.Timeout))
	if _, err := p.Conn.Write(Encode(args)); err != nil {
		p.T.Fatalf("send %q: %v", args, err)
	}
}

// Do sends one command and returns its reply.
func (p *Client) Do(args ...string) Reply {
	p.T.Helper()
	p.Send(args...)
	r, err := p.Read()
	if err != nil {
		p.T.Fatalf("reply to %q: %v", args, err)
	}
	return r
}

// Reply is a parsed RESP reply together with its raw bytes.
type Reply struct {
	Raw   string
	Kind  byte
	Text  string // value of a scalar reply
	Null  bool
	Elems []Reply
}

// Read reads one reply of any type.
func (p *Client) Read() (Reply, error) {
	_ = p.Conn.SetReadDeadline(time.Now().Add(hang.Timeout))
	return ReadReply(p.Reader)
}

// ReadReply reads one reply of any type.
func ReadReply(br *bufio.Reader) (Reply, error) {
	line, err := br.ReadString('\n')
	if err != nil {
		return Reply{}, err
	}
	r := Reply{Raw: line, Kind: line[0], Text: strings.TrimSuffix(line[1:], "\r\n")}
	n, _ := strconv.Atoi(r.Text)
	switch r.Kind {
	case '$', '=', '!':
		if n < 0 {
			r.Null = true
			return r, nil
		}
		body := make([]byte, n+2)
		if _, err := io.ReadFull(br, body); err != nil {
			return r, err
		}
		r.Raw += string(body)
		r.Text = string(body[:n])
	case '*', '~', '>', '%', '|':
		if n < 0 {
			r.Null = true
			return r, nil
		}
		if r.Kind == '%' || r.Kind == '|' {
			n *= 2
		}
		var raw strings.Builder
		raw.WriteString(line)
		for range n {
			e, err := ReadReply(br)
			if err != nil {
				return r, err
			}
			raw.WriteString(e.Raw)
			r.Elems = append(r.Elems, e)
		}
		r.Raw = raw.String()
	case '_':
		r.Null = true
	}
	return r, nil
}

// Sorted returns the raw reply with its elements sorted recursively, for comparing replies whose order
// is unspecified.
func (r Reply) Sorted() string {
	if len(r.Elems) == 0 {
		return r.Raw
	}
	parts := make([]string, len(r.Elems))
	for i, e := range r.Elems {
		parts[i] = e.Sorted()
	}
	if r.Kind == '%' { // pairs stay together
		for i := range len(parts) / 2 {
			parts[i] = parts[2*i] + parts[2*i+1]
		}
		parts = parts[:len(parts)/2]
	}
	sort.Strings(parts)
	return r.Raw[:strings.IndexByte(r.Raw, '\n')+1] + strings.Join(parts, "")
}

// Strings lists the texts of an array's elements.
func (r Reply) Strings() []string {
	var out []string
	for _, e := range r.Elems {
		out = append(out, e.Text)
	}
	return out
}

// Info returns one field of an INFO section, or "" if it is absent.
func (p *Client) Info(section, field string) string {
	p.T.Helper()
	for line := range strings.Lines(p.Do("INFO", section).Text) {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), ":"); ok && k == field {
			return v
		}
	}
	return ""
}

// NewClient returns a client on an open connection.
func NewClient(t *testing.T, c net.Conn) *Client { return &Client{t, c, bufio.NewReader(c)} }

// Try sends one command and returns an error unless the reply starts with wantPrefix.
func (p *Client) Try(args []string, wantPrefix string) error {
	// Not a limit: a workload gives up on a failed server, and tries again.
	_ = p.Conn.SetDeadline(time.Now().Add(2 * time.Second))
	if _, err := p.Conn.Write(Encode(args)); err != nil {
		return err
	}
	r, err := ReadReply(p.Reader)
	if err == nil && !strings.HasPrefix(r.Raw, wantPrefix) {
		err = fmt.Errorf("%s: %s", args[0], r.Text)
	}
	return err
}

// ReadOrEOF reads one reply. Its Raw is "EOF" if the connection is closed, and begins with "nothing: " after
// another error.
func ReadOrEOF(p *Client) Reply {
	_ = p.Conn.SetReadDeadline(time.Now().Add(WaitTimeout))
	r, err := ReadReply(p.Reader)
	if errors.Is(err, io.EOF) || err != nil && strings.Contains(err.Error(), "reset by peer") {
		return Reply{Raw: "EOF"}
	}
	if err != nil {
		return Reply{Raw: "nothing: " + err.Error()}
	}
	return r
}

// HasUnreadInput reports whether the server's socket for c has data in its receive queue, according to
// /proc/net/tcp.
func HasUnreadInput(c *Client) bool {
	local, ok := c.Conn.LocalAddr().(*net.TCPAddr)
	if !ok {
		return false
	}
	remote := c.Conn.RemoteAddr().(*net.TCPAddr)
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return false
	}
	// Match the server's socket. Columns: sl local_address rem_address st tx_queue:rx_queue ...
	ends := regexp.MustCompile(fmt.Sprintf(`:%04X [0-9A-F]{8}:%04X [0-9A-F]{2} [0-9A-F]{8}:([0-9A-F]{8})`, remote.Port, local.Port))
	m := ends.FindSubmatch(table)
	return m != nil && string(m[1]) != "00000000"
}

// TryDial connects, or returns nil. The caller closes the connection.
func TryDial(t *testing.T, p *Process) *Client {
	c, err := p.connect()
	if err != nil {
		return nil
	}
	return NewClient(t, c)
}
