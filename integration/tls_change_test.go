package integration

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// steadyWriter discovers the master through the sentinels and reconnects every few writes. None of its
// writes may fail.
type steadyWriter struct {
	name   string
	stop   context.CancelFunc
	done   chan struct{}
	wrote  atomic.Int64
	failed []string
}

func (s *replicaSet) writeSteadily(name string, secure *tls.Config) *steadyWriter {
	ctx, stop := context.WithCancel(s.t.Context())
	w := &steadyWriter{name: name, stop: stop, done: make(chan struct{})}
	var addrs []string
	for _, p := range s.sentinels {
		addrs = append(addrs, p.Addr())
	}
	rdb := goredis.NewFailoverClient(&goredis.FailoverOptions{
		MasterName: setName, SentinelAddrs: addrs, TLSConfig: secure, MaxRetries: -1, ConnMaxLifetime: 20 * time.Millisecond,
	})
	go func() {
		defer close(w.done)
		defer rdb.Close()
		for ctx.Err() == nil {
			if err := rdb.Set(ctx, name, w.wrote.Load(), 0).Err(); err != nil && ctx.Err() == nil {
				w.failed = append(w.failed, err.Error())
			}
			w.wrote.Add(1)
			time.Sleep(time.Millisecond)
		}
	}()
	return w
}

// end stops the writer after at least 100 writes and checks that all succeeded.
func (w *steadyWriter) end(t *testing.T) {
	t.Helper()
	eventually(t, func() error {
		if n := w.wrote.Load(); n < 100 {
			return fmt.Errorf("%s wrote %d times", w.name, n)
		}
		return nil
	})
	w.stop()
	<-w.done
	if len(w.failed) > 0 {
		t.Errorf("%s: %d of %d writes failed, the first with %q", w.name, len(w.failed), w.wrote.Load(), w.failed[0])
	}
}

// A running replica set migrates to TLS and back, one process at a time. Plaintext and TLS clients keep
// writing, and the sentinels keep their quorum throughout.
func TestChangingToTLSAndBack(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette)
	s.addSentinels(vedette, 3)
	ca := testca.New(t)
	cert, key := ca.Issue("all", time.Hour)
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	secure := &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}
	configure := func(p *process, client *tls.Config, args ...any) {
		t.Helper()
		rdb := goredis.NewClient(&goredis.Options{Addr: p.Addr(), TLSConfig: client})
		defer rdb.Close()
		if err := rdb.Do(t.Context(), append([]any{"CONFIG", "SET"}, args...)...).Err(); err != nil {
			t.Fatalf("%s: CONFIG SET %v: %v", p.name, args, err)
		}
	}
	checkNeverDown := func(p *process) (events string) {
		t.Helper()
		r, err := query(p, "SENTINEL", "EVENTS", "COUNT", "10000")
		if events = fmt.Sprint(r); err != nil || strings.Contains(events, "+sdown master") || strings.Contains(events, "+odown") {
			t.Errorf("%s reported the master down: %s, %v", p.name, events, err)
		}
		return events
	}
	awaitQuorum := func(p *process, when string) {
		t.Helper()
		eventually(t, func() error {
			r, err := query(p, "SENTINEL", "CKQUORUM", setName)
			if err != nil || !strings.HasPrefix(r.text, "OK") && !strings.Contains(r.text, "(tilt)") { // TILT is possible on a busy host
				return fmt.Errorf("%s, %s: %s, %v", p.name, when, r.raw, err)
			}
			return nil
		})
	}
	restart := func(drop string, add ...string) { // replaces sentinel.conf lines starting with drop
		t.Helper()
		for i, p := range s.sentinels {
			checkNeverDown(p)
			p.stop()
			awaitQuorum(s.sentinels[(i+1)%len(s.sentinels)], "while "+p.name+" is restarted")
			file := filepath.Join(p.Dir, "sentinel.conf")
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			lines := slices.DeleteFunc(strings.Split(strings.TrimSpace(string(text)), "\n"),
				func(l string) bool { return strings.HasPrefix(l, drop) })
			lines = append(lines, add...)
			changed := strings.ReplaceAll(strings.Join(lines, "\n")+"\n", "tls-port PORT", "tls-port "+strconv.Itoa(p.Port))
			if err := os.WriteFile(file, []byte(changed), 0o600); err != nil {
				t.Fatal(err)
			}
			p.start()
			awaitQuorum(p, "after its restart")
		}
	}

	plain := s.writeSteadily("plain", nil)
	for _, p := range s.data {
		configure(p, nil, "tls-cert-file", cert, "tls-key-file", key, "tls-ca-cert-file", ca.File, "tls-port", p.Port)
	}
	restart("tls-", "tls-port PORT", "tls-cert-file "+cert, "tls-key-file "+key, "tls-ca-cert-file "+ca.File)
	restart("tls-replication", "tls-replication yes")
	secured := s.writeSteadily("secured", secure)
	plain.end(t)
	for _, p := range s.data {
		configure(p, secure, "tls-replication", "yes", "port", 0)
		if _, err := queryAddr(p.Addr(), "PING"); err == nil {
			t.Errorf("%s still accepts plaintext connections", p.name)
		}
	}
	s.awaitSettled()
	if events := checkNeverDown(s.sentinels[0]); !strings.Contains(events, "+certificate-expires") {
		t.Errorf("no +certificate-expires for a one-hour certificate: %s", events)
	}

	for _, p := range s.data {
		configure(p, secure, "tls-replication", "no", "port", p.Port)
	}
	plain = s.writeSteadily("plain again", nil)
	restart("tls-replication")
	secured.end(t)
	restart("tls-")
	for _, p := range s.data {
		configure(p, nil, "tls-port", 0)
	}
	s.awaitSettled()
	plain.end(t)
	for _, p := range s.sentinels {
		checkNeverDown(p)
	}
}
