package harness

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// Query sends one command on a new connection. It returns an error reply also as an error.
func Query(p *Process, args ...string) (Reply, error) {
	c, err := p.connect()
	if err != nil {
		return Reply{}, err
	}
	defer c.Close()
	return roundTrip(c, args)
}

// QueryAddr is like [Query] but takes the address of a process without TLS or a login.
func QueryAddr(addr string, args ...string) (Reply, error) { return Query(At(addr), args...) }

// At describes a process by its address, so that [Dial] and [Query] can reach it.
func At(addr string) *Process {
	p := &Process{Name: addr}
	ip, port, _ := net.SplitHostPort(addr) // an invalid address fails to connect
	p.IP = ip
	p.Port, _ = strconv.Atoi(port)
	return p
}

// connect opens a connection to p, and logs in.
func (p *Process) connect() (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), hang.Timeout)
	defer cancel()
	dial := new(net.Dialer).DialContext
	if p.hub != nil {
		dial = p.hub.Dial
	}
	c, err := dial(ctx, "tcp", p.Addr())
	if err != nil {
		return nil, err
	}
	if p.TLS != nil {
		config := p.TLS.Clone()
		config.ServerName = p.ip()
		c = tls.Client(c, config)
	}
	if p.login != nil {
		if _, err := roundTrip(c, p.login); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// roundTrip sends one command and reads its reply.
func roundTrip(c net.Conn, args []string) (Reply, error) {
	_ = c.SetDeadline(time.Now().Add(hang.Timeout))
	if _, err := c.Write(Encode(args)); err != nil {
		return Reply{}, err
	}
	r, err := ReadReply(bufio.NewReader(c))
	if err == nil && r.Kind == '-' {
		err = fmt.Errorf("%s: %s", strings.Join(args, " "), r.Text)
	}
	return r, err
}

// QueryMap is like [Query] but converts a reply of field-value pairs to a map.
func QueryMap(p *Process, args ...string) (map[string]string, error) {
	r, err := Query(p, args...)
	return Pairs(r), err
}

// Pairs converts a flat array of fields and values to a map.
func Pairs(r Reply) map[string]string {
	m := make(map[string]string)
	for i := 0; i+1 < len(r.Elems); i += 2 {
		m[r.Elems[i].Text] = r.Elems[i+1].Text
	}
	return m
}

// Encode returns the RESP encoding of a command.
func Encode(args []string) []byte {
	var b []byte
	b = fmt.Appendf(b, "*%d\r\n", len(args))
	for _, a := range args {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b
}

// MustOK retries a command until it returns OK. A busy host can make the cluster appear down briefly.
func MustOK(t *testing.T, addr string, args ...string) {
	t.Helper()
	Eventually(t, func() error {
		r, err := QueryAddr(addr, args...)
		if err == nil && r.Text != "OK" {
			err = fmt.Errorf("%q: %q", args, r.Raw)
		}
		return err
	})
}

// InfoFields returns the fields of an INFO reply.
func InfoFields(text string) map[string]string {
	fields := make(map[string]string)
	for line := range strings.Lines(text) {
		if name, v, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = v
		}
	}
	return fields
}

// ReplicationField returns a field of the node's INFO replication, or "" if it is absent.
func ReplicationField(addr, field string) string {
	r, err := QueryAddr(addr, "INFO", "replication")
	_, value, there := strings.Cut(r.Text, field+":")
	if err != nil || !there {
		return ""
	}
	return strings.Fields(value + " -")[0]
}

// KeysOf returns the node's reply to KEYS *.
func KeysOf(t *testing.T, addr string) (keys []string) {
	t.Helper()
	r, err := QueryAddr(addr, "KEYS", "*")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range r.Elems {
		keys = append(keys, e.Text)
	}
	return keys
}

// CheckIsReplica returns nil if p is a replica with its master link up.
func CheckIsReplica(p *Process) error {
	r, err := Query(p, "INFO", "replication")
	if err == nil && !strings.Contains(r.Text, "master_link_status:up") {
		err = fmt.Errorf("%s has no master link: %s", p.Name, r.Text)
	}
	return err
}

// AwaitReplica waits until the master's replica reaches the master's current replication offset.
func AwaitReplica(t *testing.T, master string) {
	t.Helper()
	want := 0
	Eventually(t, func() error {
		role, err := QueryAddr(master, "ROLE") // master, offset, [[host, port, offset]]
		if err != nil {
			return err
		}
		if len(role.Elems) != 3 || len(role.Elems[2].Elems) != 1 {
			return fmt.Errorf("%s is not a master with one replica: %v", master, role)
		}
		if want == 0 {
			want, _ = strconv.Atoi(role.Elems[1].Text)
		}
		if copied, err := strconv.Atoi(role.Elems[2].Elems[0].Elems[2].Text); err != nil || copied < want {
			return fmt.Errorf("the replica of %s has %d of %d bytes", master, copied, want)
		}
		return nil
	})
}

// RedisCLI runs redis-cli against a process and returns what it prints.
func RedisCLI(t *testing.T, p *Process, stdin string, args ...string) string {
	t.Helper()
	cmd := exec.Command(Need(t, "redis-cli"), append([]string{"-p", strconv.Itoa(p.Port)}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := Output(t, cmd, 3*WaitTimeout)
	if err != nil {
		t.Errorf("redis-cli %q: %v\n%s", args, err, out)
	}
	return out
}

// Fetch returns the status code and body of an HTTP GET.
func Fetch(url string) (int, string, error) {
	client := http.Client{Timeout: hang.Timeout}
	res, err := client.Get(url)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return res.StatusCode, string(b), err
}

// CheckMetrics lints a /metrics response with promtool.
func CheckMetrics(t *testing.T, name, text string) {
	t.Helper()
	path, installed := skip.OptionalProgram(t, "promtool")
	if !installed {
		return
	}
	cmd := exec.Command(path, "check", "metrics")
	// Exclude the Prometheus client library's metrics, whose names we do not control.
	cmd.Stdin = strings.NewReader(regexp.MustCompile(`(?m)^(# (HELP|TYPE) )?(go|process)_.*\n`).ReplaceAllString(text, ""))
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%s: promtool: %v\n%s", name, err, out)
	}
}
