package clients

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// application connects to the reference deployment with the application's password.
type application struct {
	t     *testing.T
	set   *harness.Set
	entry *harness.Process // the master or a proxy
}

// onEachPath runs test with direct connections, and through a local proxy.
func onEachPath(t *testing.T, serverLine string, test func(t *testing.T, a application)) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	for _, path := range []string{"direct", "proxy"} {
		t.Run(path, func(t *testing.T) {
			if path == "direct" {
				tier.Need(t, tier.Full)
			}
			// On a starved host, a failover would close the connection that is in the middle of a large reply.
			s := harness.StartSet(t, harness.ServerLines(serverLine), harness.Without(reference.FastDetection), harness.Timeouts(time.Minute, 3*time.Minute))
			a := application{t, s, s.Servers[0]}
			if path == "proxy" {
				a.entry = s.AddProxy().Process
			}
			test(t, a)
		})
	}
}

// connectFrom logs in from a loopback address. It returns nil if the connection is refused.
func (a application) connectFrom(host, name string) *harness.Client {
	a.t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}
	conn, err := dialer.Dial("tcp", a.entry.Addr())
	harness.Must(a.t, err)
	a.t.Cleanup(func() { conn.Close() })
	c := harness.NewClient(a.t, conn)
	if a.entry.TLS != nil {
		config := a.entry.TLS.Clone()
		config.ServerName = "127.0.0.1"
		c = harness.NewClient(a.t, tls.Client(conn, config))
	}
	for _, command := range [][]string{{"AUTH", a.set.Password()}, {"CLIENT", "SETNAME", name}} {
		_ = conn.SetDeadline(time.Now().Add(hang.Timeout))
		_, _ = c.Conn.Write(harness.Encode(command)) // the read fails too
		if r, _ := c.Read(); r.Text != "OK" {
			conn.Close()
			return nil
		}
	}
	return c
}

func (a application) connect(name string) *harness.Client {
	a.t.Helper()
	c := a.connectFrom("127.0.0.1", name)
	if c == nil {
		a.t.Fatalf("%s was refused", name)
	}
	return c
}

// failedWrites writes n times, and returns how many writes have failed.
func failedWrites(c *harness.Client, n int) (failed int) {
	for range n {
		if c.Do("SET", "bystander", "1").Text != "OK" {
			failed++
		}
	}
	return failed
}

// peakMegabytes returns the peak resident size of p.
func peakMegabytes(t *testing.T, p *harness.Process) int {
	pid := harness.Dial(t, p).Info("server", "process_id")
	status, err := os.ReadFile("/proc/" + pid + "/status")
	harness.Must(t, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	kilobytes, err := strconv.Atoi(strings.Fields(rest)[0])
	harness.Must(t, err)
	return kilobytes >> 10
}

func TestLongStuckSubscribersHarmNoWriter(t *testing.T) {
	onEachPath(t, "maxmemory 128mb", func(t *testing.T, a application) {
		for range 20 {
			a.connect("stuck").Do("SUBSCRIBE", "news")
		}
		const messages = 200 // 13 MB
		text := strings.Repeat("x", 64<<10)
		reader, writer, failed := a.connect("reader"), a.connect("writer"), 0
		reader.Do("SUBSCRIBE", "news")
		for i := range messages {
			writer.Do("PUBLISH", "news", text)
			if r, err := reader.Read(); err != nil || r.Elems[2].Text != text {
				t.Fatalf("message %d of the subscriber that reads: %v", i, err)
			}
			failed += failedWrites(writer, 1)
		}
		t.Logf("%d of %d writes failed; peak RSS %d MB", failed, messages, peakMegabytes(t, a.set.Servers[0]))
		harness.Equal(t, failed, 0)
		a.awaitCulprit(`127.0.0.1 (client "stuck", user "default")`)
	})
}

func TestLongPipelineOfLargeRepliesHarmsNoWriter(t *testing.T) {
	onEachPath(t, "maxmemory 256mb", func(t *testing.T, a application) {
		const requests, fields = 200, 1000
		writer, report, value := a.connect("writer"), a.connect("report"), strings.Repeat("x", 10<<10)
		args := []string{"HSET", "hash"}
		for i := range fields {
			args = append(args, strconv.Itoa(i), value)
		}
		writer.Do(args...)
		size := int64(len(writer.Do("HGETALL", "hash").Raw))
		_, err := report.Conn.Write([]byte(strings.Repeat(string(harness.Encode([]string{"HGETALL", "hash"})), requests)))
		harness.Must(t, err)
		failed, replies := failedWrites(writer, 100), requests
		if !tier.Includes(t, tier.Full) {
			replies = 20
		}
		for range replies {
			_ = report.Conn.SetReadDeadline(time.Now().Add(hang.Timeout))
			_, err := io.CopyN(io.Discard, report.Reader, size)
			harness.Must(t, err)
			failed += failedWrites(writer, 1)
		}
		peak := peakMegabytes(t, a.set.Servers[0])
		t.Logf("%d of %d writes failed; peak RSS %d MB", failed, 100+replies, peak)
		if failed > 0 || peak > 384 {
			t.Fatal("the pipeline has harmed the server")
		}
		a.awaitCulprit(`127.0.0.1 (client "report", user "default")`)
	})
}

func TestLongLeakedConnectionsLeaveRoomForOtherHosts(t *testing.T) {
	limit := 300
	if tier.Includes(t, tier.Full) {
		limit = 10_000
	}
	onEachPath(t, fmt.Sprint("maxclients ", limit), func(t *testing.T, a application) {
		leaked, admitted := 0, 0
		for leaked < limit && a.connectFrom("127.0.0.2", "leaky") != nil {
			leaked++
		}
		if leaked < limit*8/10 {
			t.Errorf("one host got only %d connections", leaked)
		}
		wanted := min(200, limit/4)
		for range wanted {
			if a.connectFrom("127.0.0.3", "other") != nil {
				admitted++
			}
		}
		t.Logf("one host took %d, and another got %d of %d", leaked, admitted, wanted)
		harness.Equal(t, admitted, wanted)
		a.awaitCulprit(`127.0.0.2 (client "leaky", user "default")`)
	})
}

// awaitCulprit waits until vedette status names a client.
func (a application) awaitCulprit(client string) {
	a.t.Helper()
	var out string
	harness.Eventually(a.t, func() error {
		out, _ = a.set.Tool("status")
		if !strings.Contains(strings.Join(strings.Fields(out), " "), client) {
			return fmt.Errorf("status does not name %s:\n%s", client, out)
		}
		return nil
	})
	a.t.Log(out)
}
