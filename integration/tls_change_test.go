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

// steadyWriter is a client that finds the master through the sentinels, and opens a new
// connection every few writes. No write of it may fail.
type steadyWriter struct {
	name   string
	stop   context.CancelFunc
	done   chan struct{}
	wrote  atomic.Int64
	failed []string
}

func (s *set) writeSteadily(name string, secure *tls.Config) *steadyWriter {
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

// end waits for a hundred writes at least, and checks that all of them went well.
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

// A running set changes from plain connections to TLS and back, one process after the other.
// Clients of both kinds write meanwhile, and at any time two sentinels would replace the master.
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
	configure := func(p *process, client *tls.Config, words ...any) {
		t.Helper()
		rdb := goredis.NewClient(&goredis.Options{Addr: p.Addr(), TLSConfig: client})
		defer rdb.Close()
		if err := rdb.Do(t.Context(), append([]any{"CONFIG", "SET"}, words...)...).Err(); err != nil {
			t.Fatalf("%s: CONFIG SET %v: %v", p.name, words, err)
		}
	}
	calm := func(p *process) (events string) {
		t.Helper()
		r, err := ask(p, "SENTINEL", "EVENTS", "COUNT", "10000")
		if events = fmt.Sprint(r); err != nil || strings.Contains(events, "+sdown master") || strings.Contains(events, "+odown") {
			t.Errorf("%s held the master down: %s, %v", p.name, events, err)
		}
		return events
	}
	decides := func(p *process, when string) {
		t.Helper()
		eventually(t, func() error {
			r, err := ask(p, "SENTINEL", "CKQUORUM", setName)
			if err != nil || !strings.HasPrefix(r.text, "OK") && !strings.Contains(r.text, "(tilt)") { // a busy machine held it up
				return fmt.Errorf("%s, %s: %s, %v", p.name, when, r.raw, err)
			}
			return nil
		})
	}
	restart := func(drop string, add ...string) { // the lines of sentinel.conf that begin with drop, and others
		t.Helper()
		for i, p := range s.sentinels {
			calm(p)
			p.stop()
			decides(s.sentinels[(i+1)%len(s.sentinels)], "while "+p.name+" is restarted")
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
			decides(p, "back again")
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
		if _, err := askAt(p.Addr(), "PING"); err == nil {
			t.Errorf("%s still speaks without TLS", p.name)
		}
	}
	s.awaitSettled()
	if events := calm(s.sentinels[0]); !strings.Contains(events, "+certificate-expires") {
		t.Errorf("a certificate of one hour is no event: %s", events)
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
		calm(p)
	}
}
