package resolver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

const oldIP, newIP = "10.0.0.1", "10.0.0.2"

// answer is how the fake DNS treats every name.
type answer struct {
	ips   []string
	err   error
	delay time.Duration
}

// world is a Resolver on an in-memory network.
type world struct {
	*Resolver
	t               *testing.T
	net             *memnet.Network
	answer          atomic.Pointer[answer]
	queries, logins atomic.Int32
	options         client.Options
}

func withWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, net: memnet.New(1)}
		w.options = client.Options{Dial: w.net.Host("10.0.9.9").Dial, Password: "secret"}
		w.answer.Store(&answer{ips: []string{oldIP}})
		w.Resolver = New(Config{Lookup: w.lookupHost, Login: func(pin Pin) client.Options { return LoginWith(w.options, nil)(pin) }})
		defer w.Close()
		test(w)
	})
}

func (w *world) lookupHost(ctx context.Context, _ string) ([]string, error) {
	w.queries.Add(1)
	a := w.answer.Load()
	select {
	case <-time.After(a.delay):
		return a.ips, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// change replaces the answer once the cached one has expired.
func (w *world) change(a answer) {
	time.Sleep(2 * TTL)
	w.answer.Store(&a)
}

// serve runs a server that replies to one command, after AUTH. With useTLS, it has a certificate for localhost.
func (w *world) serve(ip, command, reply string, useTLS bool) {
	ln, _ := w.net.Host(ip).Listen(":6379")
	w.t.Cleanup(w.net.Host(ip).Kill)
	if useTLS {
		ca := testca.New(w.t)
		cert, _ := tls.LoadX509KeyPair(ca.Issue("server", time.Hour))
		ln = tls.NewListener(ln, &tls.Config{Certificates: []tls.Certificate{cert}})
		w.options.TLS, _ = tlsconfig.ClientConfig(tlsconfig.ClientOptions{Files: tlsconfig.Files{CACert: ca.File}})
	}
	session := func(nc net.Conn) {
		c, authenticated := client.New(nc, resp.ReaderLimits{}), false
		for v, err := c.Receive(context.Background()); err == nil; v, err = c.Receive(context.Background()) {
			switch name := v.Array[0].Text(); {
			case name == "AUTH":
				w.logins.Add(1)
				authenticated = true
				fmt.Fprint(nc, "+OK\r\n")
			case name == command && authenticated:
				fmt.Fprintf(nc, "$%d\r\n%s\r\n", len(reply), reply)
			default:
				fmt.Fprint(nc, "-NOPERM\r\n")
			}
		}
	}
	go func() {
		for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
			go session(nc)
		}
	}()
}

// dial returns the IP address that it has reached or the kind of error, and how long that took.
func (w *world) dial(addr string) (string, time.Duration) {
	ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
	defer cancel()
	began := time.Now()
	nc, err := w.Wrap(w.options.Dial)(ctx, "tcp", addr)
	switch took := time.Since(began); {
	case err == nil:
		defer nc.Close()
		return strings.TrimSuffix(nc.RemoteAddr().String(), ":6379"), took
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused", took
	case errors.As(err, new(*NameError)):
		return "unknown", took
	case errors.As(err, new(*StaleError)):
		return "gone", took
	default:
		return err.Error(), took
	}
}

func (w *world) want(outcome string, limit time.Duration) {
	w.t.Helper()
	if got, took := w.dial("db:6379"); got != outcome || took > limit {
		w.t.Errorf("%s after %v, want %s within %v", got, took, outcome, limit)
	}
}

// Every state of DNS meets every process that can be at the last address.
func TestLastAddressNeedsAnOutageAndAProof(t *testing.T) {
	for _, p := range []struct {
		name, host, knownID, command, reply string
		tls, getsPassword                   bool
		duringOutage                        string
	}{
		{"vedette", "db", "a", "PING", "run_id=a", false, true, oldIP},
		{"redis", "db", "a", "INFO", "run_id:a\r\n", false, true, oldIP},
		{"sentinel", "db", "a", "SENTINEL", "a", false, true, oldIP},
		{"other server", "db", "a", "PING", "run_id=b", false, true, "gone"},
		{"other sentinel", "db", "a", "SENTINEL", "b", false, true, "gone"},
		{"no permission", "db", "a", "", "", false, true, "unknown"},
		{"no known ID", "db", "", "PING", "run_id=a", false, false, "unknown"},
		{"restarted with certificate", "localhost", "a", "PING", "run_id=b", true, false, oldIP},
		{"shared certificate", "db", "a", "PING", "run_id=a", true, true, oldIP},
		{"other server of the CA", "db", "a", "PING", "run_id=b", true, true, "gone"},
	} {
		for state, dns := range map[string]struct {
			answer
			want string
		}{
			"fails":    {answer{err: errors.New("SERVFAIL")}, p.duringOutage},
			"hangs":    {answer{delay: time.Hour}, p.duringOutage},
			"NXDOMAIN": {answer{err: &net.DNSError{IsNotFound: true}}, "gone"},
			"moved":    {answer{ips: []string{newIP}}, newIP},
			"slow":     {answer{ips: []string{oldIP}, delay: 2 * time.Second}, oldIP},
		} {
			t.Run(p.name+"/"+state, func(t *testing.T) {
				withWorld(t, func(w *world) {
					w.serve(oldIP, p.command, p.reply, p.tls)
					w.serve(newIP, "", "", false)
					w.Prefetch(Member{Addr: p.host + ":6379", ID: p.knownID, Sentinel: p.command == "SENTINEL"})
					w.change(dns.answer)
					if got, took := w.dial(p.host + ":6379"); got != dns.want || p.duringOutage == oldIP && took > 2*patience {
						w.t.Errorf("%s after %v, want %s", got, took, dns.want)
					}
					if w.logins.Load() > 0 && (!p.getsPassword || state == "NXDOMAIN" || state == "moved") {
						w.t.Error("the password was sent needlessly")
					}
				})
			})
		}
	}
}

func TestOutageDoesNotReviveARemovedRecord(t *testing.T) {
	withWorld(t, func(w *world) {
		w.serve(oldIP, "PING", "run_id=a", false)
		w.want(oldIP, patience)
		for _, err := range []error{&net.DNSError{IsNotFound: true}, errors.New("SERVFAIL")} {
			w.change(answer{err: err})
			w.Prefetch(Member{Addr: "db:6379", ID: "a", IP: oldIP})
			w.want("gone", 0)
		}
	})
}

func TestOutageCostsOneWaitAndHidesNoCrash(t *testing.T) {
	withWorld(t, func(w *world) {
		w.serve(oldIP, "PING", "run_id=a", false)
		w.Prefetch(Member{Addr: "db:6379", ID: "a"})
		w.change(answer{delay: time.Hour})
		w.want(oldIP, 2*patience)
		for range 200 {
			w.want(oldIP, patience/2)
			time.Sleep(100 * time.Millisecond)
		}
		if w.queries.Load() > 3 || w.logins.Load() > 22 {
			w.t.Errorf("%d lookups and %d proofs in 20 s", w.queries.Load(), w.logins.Load())
		}
		w.net.Host(oldIP).Kill()
		w.want("refused", patience/2)
	})
}

func TestLateAnswerRedirectsADial(t *testing.T) {
	withWorld(t, func(w *world) {
		w.serve(newIP, "", "", false)
		w.Prefetch(Member{Addr: "db:6379", ID: "a"})
		w.change(answer{ips: []string{newIP}, delay: time.Second})
		w.want(newIP, time.Second+patience)
	})
}

func TestAnnouncedAddressServesAStartDuringAnOutage(t *testing.T) {
	withWorld(t, func(w *world) {
		w.serve(oldIP, "PING", "run_id=a", false)
		w.change(answer{delay: time.Hour})
		var dials sync.WaitGroup
		dials.Go(func() { w.want(oldIP, time.Second+patience) })
		time.Sleep(time.Second)
		w.Prefetch(Member{Addr: "db:6379", ID: "a", IP: oldIP}, Member{Addr: "db:6379", IP: "127.0.1.1"})
		dials.Wait()
	})
}

func TestAllAddressesAreTried(t *testing.T) {
	withWorld(t, func(w *world) {
		w.serve(newIP, "", "", false)
		w.change(answer{ips: []string{w.net.Host("10.0.0.3").IP(), oldIP, newIP}}) // refuses, is silent, accepts
		w.want(newIP, fallbackDelay+patience)
	})
}

func FuzzAnnouncement(f *testing.F) {
	f.Add("db:6379,a,10.0.0.1 db2:6379,, x [::1]:1,b,::1,later")
	f.Fuzz(func(t *testing.T, text string) {
		members := ParseAnnouncement([]byte(AnnouncementPrefix + text))
		if again := ParseAnnouncement([]byte(Announcement(members))); !reflect.DeepEqual(again, members) {
			t.Errorf("%v became %v", members, again)
		}
	})
}
