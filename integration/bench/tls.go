package main

import (
	"bufio"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"
)

// tlsLoads returns the throughput workloads of the tls suite.
func tlsLoads() []load {
	return []load{
		{"set", 100, 50, 1, servingKeys}, {"get", 100, 50, 1, servingKeys},
		{"set", 100, 50, 16, servingKeys}, {"get", 100, 50, 16, servingKeys},
	}
}

const (
	tlsIdle            = "idle"
	tlsHandshakesRSA   = "handshakes-rsa"
	tlsHandshakesECDSA = "handshakes-ecdsa"
	// handshakeRate is the number of new TLS connections per second.
	handshakeRate = 1000
)

func tlsSuite() suite {
	return suite{
		name: "tls", title: "TLS", run: runTLS, report: reportTLS,
		cases: func(*options) []benchCase {
			var cases []benchCase
			for _, l := range tlsLoads() {
				cases = append(cases, benchCase{l.name(), l.title()})
			}
			return append(cases, benchCase{tlsIdle, "idle connection"},
				benchCase{tlsHandshakesRSA, "1000 connections/s, RSA-2048"},
				benchCase{tlsHandshakesECDSA, "1000 connections/s, ECDSA-256"})
		},
	}
}

// tlsServer is a server that listens on both a TLS port and a plaintext port.
type tlsServer struct {
	*process
	tlsPort int
}

func runTLS(ctx context.Context, b *bench) error {
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return err
	}
	ecdsaKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	withRSA, err1 := selfSigned(b.dir, "rsa", rsaKey)
	withECDSA, err2 := selfSigned(b.dir, "ecdsa", ecdsaKey)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	servers := map[string]*tlsServer{}
	defer func() {
		for _, s := range servers {
			s.Kill()
		}
	}()
	for _, side := range sides(0) {
		port, err := b.ports.Free()
		if err != nil {
			return err
		}
		p, err := b.startServer(ctx, side, "--tls-port", strconv.Itoa(port), "--tls-cert-file", withRSA.cert, "--tls-key-file", withRSA.key,
			"--tls-ca-cert-file", withRSA.cert, "--tls-auth-clients", "no")
		if err != nil {
			return err
		}
		servers[side] = &tlsServer{p, port}
	}
	for pair := range b.pairs {
		for _, c := range b.cases {
			for _, side := range sides(pair) {
				if b.journal.has(c.name, side, pair) {
					continue
				}
				s, cert := servers[side], withRSA
				if c.name == tlsHandshakesECDSA {
					cert = withECDSA
				}
				if err := s.setCertificate(cert); err != nil {
					return err
				}
				f, err := s.measureTLS(ctx, c.name, cert.cert, b.quick)
				if err == nil {
					err = b.journal.add(c.name, side, pair, f)
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (s *tlsServer) measureTLS(ctx context.Context, name, cert string, quick bool) (metrics, error) {
	switch name {
	case tlsIdle:
		return s.idleMemory(quick)
	case tlsHandshakesRSA, tlsHandshakesECDSA:
		return s.pingDuringHandshakes(ctx, quick)
	}
	for _, l := range tlsLoads() {
		if l.name() == name {
			return s.benchmark(ctx, l.requests(quick), "-t", l.command, "-r", strconv.Itoa(l.keys), "-d", strconv.Itoa(l.bytes),
				"-c", strconv.Itoa(l.conns), "-P", strconv.Itoa(l.pipeline), "-p", strconv.Itoa(s.tlsPort), "--tls", "--cacert", cert)
		}
	}
	return nil, errors.New("no such case: " + name)
}

func (s *tlsServer) dial() (net.Conn, error) {
	// The benchmark generated this certificate itself, and verification is not being measured.
	return tls.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(s.tlsPort)), &tls.Config{InsecureSkipVerify: true})
}

// ping sends one PING and reads the reply.
func ping(c net.Conn) error {
	if _, err := io.WriteString(c, "PING\r\n"); err != nil {
		return err
	}
	_, err := io.ReadFull(c, make([]byte, len("+PONG\r\n")))
	return err
}

// idleMemory measures the server's RSS growth per idle TLS connection. Each connection sends one PING
// first.
func (s *tlsServer) idleMemory(quick bool) (metrics, error) {
	n := 4000
	if quick {
		n = 200
	}
	const settle = 3 * time.Second
	before, err := s.rss()
	if err != nil {
		return nil, err
	}
	conns := make([]net.Conn, n)
	errs := make(chan error, n)
	var wg sync.WaitGroup
	const dialers = 8
	for first := range dialers {
		wg.Go(func() {
			for i := first; i < n; i += dialers {
				c, err := s.dial()
				if err == nil {
					conns[i] = c
					err = ping(c)
				}
				errs <- err
			}
		})
	}
	wg.Wait()
	defer func() {
		for _, c := range conns {
			if c != nil {
				c.Close()
			}
		}
		time.Sleep(settle) // let the server release the connections before the next run
	}()
	close(errs)
	for err := range errs {
		if err != nil {
			return nil, err
		}
	}
	time.Sleep(settle)
	after, err := s.rss()
	return metrics{"idle_kb": (after - before) / float64(n) / 1024}, err
}

// pingDuringHandshakes measures PING latency on a plaintext connection while other clients open TLS
// connections.
func (s *tlsServer) pingDuringHandshakes(ctx context.Context, quick bool) (metrics, error) {
	duration := 8 * time.Second
	if quick {
		duration = time.Second
	}
	c, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(s.Port)))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, stop := context.WithTimeout(ctx, duration)
	defer stop()
	var wg sync.WaitGroup
	defer wg.Wait()
	var mu sync.Mutex // guards handshakes
	handshakes := 0
	wg.Go(func() {
		var dials sync.WaitGroup
		defer dials.Wait()
		sem := make(chan struct{}, 100) // limits concurrent dials if the server falls behind
		for tick := time.Tick(time.Second / handshakeRate); ; {
			select {
			case <-tick:
			case <-ctx.Done():
				return
			}
			sem <- struct{}{}
			dials.Go(func() {
				defer func() { <-sem }()
				c, err := s.dial()
				if err != nil {
					return
				}
				if ping(c) == nil && ctx.Err() == nil {
					mu.Lock()
					handshakes++
					mu.Unlock()
				}
				c.Close()
			})
		}
	})
	var elapsed []float64
	for ctx.Err() == nil {
		start := time.Now()
		if err := ping(c); err != nil {
			return nil, err
		}
		elapsed = append(elapsed, milliseconds(time.Since(start)))
		time.Sleep(time.Millisecond)
	}
	mu.Lock()
	defer mu.Unlock()
	return metrics{"ping_p50_ms": quantile(elapsed, 0.5), "ping_p99_ms": quantile(elapsed, 0.99), "ping_longest_ms": quantile(elapsed, 1),
		"handshakes": float64(handshakes) / duration.Seconds()}, nil
}

// certificate holds the paths of a certificate and its private key.
type certificate struct{ cert, key string }

// setCertificate switches the server to certificate c with CONFIG SET.
func (s *tlsServer) setCertificate(c certificate) error {
	conn, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(s.Port)))
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, "CONFIG SET tls-cert-file %s tls-key-file %s\r\n", c.cert, c.key); err != nil {
		return err
	}
	if line, err := bufio.NewReader(conn).ReadString('\n'); err != nil || line != "+OK\r\n" {
		return fmt.Errorf("CONFIG SET tls-cert-file: %q, %w", line, err)
	}
	return nil
}

// selfSigned writes a certificate for 127.0.0.1.
func selfSigned(dir, name string, key crypto.Signer) (certificate, error) {
	c := certificate{filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "bench"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return c, err
	}
	text, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return c, err
	}
	return c, errors.Join(
		os.WriteFile(c.cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600),
		os.WriteFile(c.key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: text}), 0o600))
}

func reportTLS(t *table, j *journal, cases []benchCase) {
	t.head = []string{"TLS", "Vedette", "Redis", "ratio"}
	for _, c := range cases {
		for _, row := range []struct {
			metric, title string
			digits        int
		}{
			{"rps", "requests/s", 0}, {"cpu_us", "CPU per request, µs", 2}, {"idle_kb", "memory, KiB", 1},
			{"ping_p50_ms", "plaintext PING median, ms", 2}, {"ping_p99_ms", "plaintext PING p99, ms", 2}, {"ping_longest_ms", "plaintext PING max, ms", 1},
			{"handshakes", "handshakes/s", 0},
		} {
			if len(j.values(c.name, vedetteSide, row.metric)) == 0 {
				continue
			}
			t.compare(j, c.name, row.metric, c.title+": "+row.title, row.digits)
		}
	}
}
