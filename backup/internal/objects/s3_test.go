package objects

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/testsupport/s3test"
)

// reject responds with an S3 error document.
func reject(status int, code, message string) fault {
	return func(w http.ResponseWriter, r *http.Request, _ http.HandlerFunc) {
		s3test.WriteError(w, r, status, code, message)
	}
}

// webPage responds like a server that is not an S3 service.
func webPage(status int) fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) {
		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(status)
		io.WriteString(w, "<html>\n<body>Welcome</body>\n</html>")
	}
}

func disconnect(http.ResponseWriter, *http.Request, http.HandlerFunc) { panic(http.ErrAbortHandler) }

// hang sends nothing until the client disconnects.
func hang(_ http.ResponseWriter, r *http.Request, _ http.HandlerFunc) {
	io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

// when applies f to the requests that match.
func when(match func(*http.Request) bool, f fault) fault {
	return func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if match(r) {
			f(w, r, next)
		} else {
			next(w, r)
		}
	}
}

// truncate sends the response's header and at most n bytes of its body, and continues with then.
func truncate(n int, then fault) fault {
	return func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		body := copyHeader(w, r, next)
		w.Write(body[:min(n, len(body))])
		if w.(http.Flusher).Flush(); n < len(body) {
			then(w, r, next)
		}
	}
}

// copyHeader sends the header of next's response, and returns the body.
func copyHeader(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) []byte {
	rec := httptest.NewRecorder()
	next(rec, r)
	maps.Copy(w.Header(), rec.Header())
	w.WriteHeader(rec.Code)
	return rec.Body.Bytes()
}

// concurrently runs all operations, and checks the error of each.
func concurrently(ops map[string]func() error, check func(error)) {
	var wg sync.WaitGroup
	for _, op := range ops {
		wg.Go(func() { check(op()) })
	}
	wg.Wait()
}

func TestS3Errors(t *testing.T) {
	t.Parallel()
	var wg sync.WaitGroup
	for _, c := range []struct {
		fault   fault
		want    string
		retried bool
	}{
		{reject(403, "InvalidAccessKeyId", ""), "does not know the access key ID from the environment", false},
		{reject(403, "SignatureDoesNotMatch", ""), "rejected the secret access key", false},
		{reject(400, "ExpiredToken", ""), "has expired", false},
		{reject(404, "NoSuchBucket", ""), "the bucket backups does not exist", false},
		{reject(403, "AccessDenied", "for\n\t"+s3test.SecretKey), "access denied for the credentials from the environment (AccessDenied: for [redacted])", false},
		{reject(403, "RequestTimeTooSkewed", ""), "clocks", false},
		{reject(403, "QuotaExceeded", ""), "quota is exceeded", false},
		{reject(507, "XMinioStorageFull", ""), "storage is full", false},
		{reject(301, "PermanentRedirect", ""), "wrong region", false},
		{reject(501, "NotImplemented", "Sorry"), "NotImplemented: Sorry", false},
		{reject(503, "SlowDown", ""), "throttling", true},
		{reject(500, "InternalError", ""), "unavailable", true},
		{webPage(502), "HTTP 502 Bad Gateway", true},
		{webPage(404), "did not respond like an S3 service", false},
		{disconnect, "127.0.0.1", true},
	} {
		f, l := newFakeS3(t), testLimits()
		l.retryFor = 100 * time.Millisecond
		f.inject(c.fault)
		ops := operations(t.Context(), f.open(t, l), "x")
		wg.Go(func() {
			concurrently(ops, func(err error) { wantError(t, err, "s3://backups/p/x", c.want) })
			if n := int(f.requests.Load()); (n > len(ops)) != c.retried {
				t.Errorf("%s: %d requests for %d operations", c.want, n, len(ops))
			}
		})
	}
	wg.Wait()
}

// A server may reset the connection of an upload that it rejects, so that its response is never read.
func TestS3RejectionBehindAReset(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]string{"SignatureDoesNotMatch": "rejected the secret access key", "AccessDenied": "failed: "} {
		f, l := newFakeS3(t), testLimits()
		l.retryFor = 100 * time.Millisecond
		f.inject(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			if r.Method != http.MethodPut {
				reject(403, code, "")(w, r, next)
			} else if nc, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_ = nc.(*net.TCPConn).SetLinger(0)
				nc.Close()
			}
		})
		wantError(t, f.open(t, l).Put(t.Context(), "x", readerAtFunc(zeros), 32<<10), want)
	}
}

func TestS3WebPageIsNotAnEmptyListing(t *testing.T) {
	t.Parallel()
	f := newFakeS3(t)
	f.inject(webPage(200))
	_, err := f.open(t, testLimits()).List(t.Context(), "d")
	wantError(t, err, "web page")
}

func TestS3ListingMustAdvance(t *testing.T) {
	t.Parallel()
	f := newFakeS3(t)
	s := f.open(t, testLimits())
	for i := range fakePageSize + 1 {
		put(t, s, fmt.Sprint(i), nil)
	}
	f.inject(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		r.URL.RawQuery = "prefix=p/"
		next(w, r)
	})
	_, err := s.List(t.Context(), "")
	wantError(t, err, "does not advance")
}

func TestS3EndpointDown(t *testing.T) {
	t.Parallel()
	l := testLimits()
	l.reconnectFor, l.retryFor = 50*time.Millisecond, time.Hour
	endpoint := fmt.Sprintf("http://127.0.0.1:%d", redistest.FreePort(t))
	concurrently(operations(t.Context(), openAt(t, endpoint, "s3://backups", l), "x"), func(err error) {
		wantError(t, err, "cannot connect to the S3 endpoint "+endpoint, "connection refused")
	})
}

// Every second request fails, including those for parts and for later pages of a listing.
func TestS3RetriesTransientErrors(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]fault{"throttled": reject(503, "SlowDown", ""), "disconnected": disconnect} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFakeS3(t)
			s, content := f.open(t, testLimits()), randomBytes(70<<10)
			want := []Object{{"1", 0}, {"2", 0}, {"3", 0}, {"4", 0}, {"x", 70 << 10}}
			for _, o := range want {
				put(t, s, o.Name, nil)
			}
			var n atomic.Int32
			f.inject(when(func(*http.Request) bool { return n.Add(1)%2 == 1 }, fault))
			put(t, s, "x", content)
			wantList(t, s, "", want...)
			if got, err := get(t.Context(), s, "x", 0); err != nil || !bytes.Equal(got, content) {
				t.Errorf("Get = %d bytes, %v", len(got), err)
			}
		})
	}
}

func TestS3StallFails(t *testing.T) {
	t.Parallel()
	f, l := newFakeS3(t), testLimits()
	put(t, f.open(t, l), "x", randomBytes(100))
	l.stall, l.retryFor, l.partBytes = 50*time.Millisecond, time.Hour, 1<<30
	check := func(err error) { wantError(t, err, "s3://backups/p/x", "timed out after 50ms without progress") }
	s := f.open(t, l)
	f.inject(hang)
	concurrently(operations(t.Context(), s, "x"), check)
	f.inject(truncate(10, hang))
	_, err := get(t.Context(), s, "x", 0)
	check(err)
	f.inject(func(_ http.ResponseWriter, r *http.Request, _ http.HandlerFunc) {
		r.Body.Read(make([]byte, 1))
		<-t.Context().Done()
	})
	check(s.Put(t.Context(), "x", readerAtFunc(zeros), 8<<20))
}

func TestS3CancelInterruptsWaiting(t *testing.T) {
	t.Parallel()
	for _, fault := range []fault{hang, reject(503, "SlowDown", ""), truncate(1, hang)} {
		f, l := newFakeS3(t), testLimits()
		put(t, f.open(t, l), "x", randomBytes(100))
		l.stall, l.retryFor, l.backoff = time.Hour, time.Hour, time.Hour
		f.inject(when(func(r *http.Request) bool { return r.Method == "GET" }, fault))
		// Not a limit: the context must expire.
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		ops := operations(ctx, f.open(t, l), "x")
		delete(ops, "Put")
		delete(ops, "Delete")
		concurrently(ops, func(err error) {
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("error %v, want context.DeadlineExceeded", err)
			}
		})
		cancel()
	}
}

// Each transfer takes longer than the stall timeout, and so does the consumer's pause.
func TestS3SlowTransferContinues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testS3SlowTransferContinues)
}

func testS3SlowTransferContinues(t *testing.T) {
	const steps, stall = 30, time.Second
	f, l := newFakeS3InMemory(t), testLimits()
	content := randomBytes(steps << 18)
	l.partBytes = 1 << 30
	put(t, f.open(t, l), "trickle", content[:steps])
	put(t, f.open(t, l), "paused", content[:1<<20])
	l.stall, l.retryFor = stall, 0
	s := f.open(t, l)
	f.inject(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		switch r.URL.Path {
		case "/backups/p/trickle":
			for _, b := range copyHeader(w, r, next) {
				time.Sleep(stall / 20)
				w.Write([]byte{b})
				w.(http.Flusher).Flush()
			}
		case "/backups/p/upload":
			for range steps {
				time.Sleep(stall / 20)
				io.CopyN(io.Discard, r.Body, 1<<18)
			}
		default:
			next(w, r)
		}
	})
	concurrently(map[string]func() error{
		"upload":  func() error { return s.Put(t.Context(), "upload", bytes.NewReader(content), int64(len(content))) },
		"trickle": func() error { _, err := get(t.Context(), s, "trickle", 0); return err },
		"paused": func() error {
			r, err := s.Get(t.Context(), "paused", 0)
			if err == nil {
				defer r.Close()
				r.Read(make([]byte, 1))
				time.Sleep(stall * 3 / 2)
				_, err = io.Copy(io.Discard, r)
			}
			return err
		},
	}, func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
}

// Responses break after random lengths, which may be zero.
func TestS3GetResumes(t *testing.T) {
	t.Parallel()
	f := newFakeS3(t)
	s, content := f.open(t, testLimits()), randomBytes(200)
	put(t, s, "x", content)
	for seed := range uint64(20) {
		var n atomic.Uint64
		f.inject(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			truncate(max(0, rand.New(rand.NewPCG(seed, n.Add(1))).IntN(120)-20), disconnect)(w, r, next)
		})
		for limit, size := range map[int]int{0: 200, 150: 150, 300: 200} {
			if got, err := get(t.Context(), s, "x", limit); err != nil || !bytes.Equal(got, content[:size]) {
				t.Errorf("seed %d, limit %d: got %d bytes, %v", seed, limit, len(got), err)
			}
		}
	}
}

// The first response breaks, and the rest of the same content is not available.
func TestS3GetIsNeverSilentlyWrong(t *testing.T) {
	t.Parallel()
	without := func(header string) fault {
		return func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			r.Header.Del(header)
			next(w, r)
		}
	}
	for _, c := range []struct {
		replace bool
		then    fault
		want    string
	}{
		{true, nil, "replaced"},
		{true, without("If-Match"), "replaced"},
		{false, without("Range"), "byte range"},
		{false, truncate(0, disconnect), "unexpected EOF"},
		{false, reject(416, "InvalidRange", ""), "InvalidRange"},
	} {
		f, l := newFakeS3(t), testLimits()
		l.retryFor = 20 * time.Millisecond
		s := f.open(t, l)
		put(t, s, "x", randomBytes(100))
		f.inject(truncate(10, disconnect))
		r, err := s.Get(t.Context(), "x", 0)
		must(t, err)
		if f.inject(c.then); c.replace {
			put(t, s, "x", make([]byte, 100))
		}
		got, err := io.ReadAll(r)
		if wantError(t, err, "s3://backups/p/x", c.want); len(got) != 10 {
			t.Errorf("%s: got %d bytes, want the 10 of the first response", c.want, len(got))
		}
		r.Close()
	}
}

func TestS3GetWithUnusualFraming(t *testing.T) {
	t.Parallel()
	for response, want := range map[string]string{
		"ETag: \"1\"\r\n\r\nab":                                  "does not state the object's length",
		"Content-Length: 3\r\n\r\nab":                            "no ETag",
		"Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n":          "no ETag",
		"Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n": "",
	} {
		f := newFakeS3(t)
		f.inject(func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) {
			c, _, _ := w.(http.Hijacker).Hijack()
			defer c.Close()
			io.WriteString(c, "HTTP/1.1 200 OK\r\nLast-Modified: Sun, 09 Sep 2001 01:46:40 GMT\r\n"+response)
		})
		if got, err := get(t.Context(), f.open(t, testLimits()), "x", 0); want != "" {
			wantError(t, err, want)
		} else if err != nil || string(got) != "ab" {
			t.Errorf("chunked Get = %q, %v", got, err)
		}
	}
}

func TestS3AbortsFailedUpload(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	isPart := func(r *http.Request) bool { return r.URL.Query().Get("partNumber") == "3" }
	isCompletion := func(r *http.Request) bool { return r.Method == "POST" && r.URL.Query().Has("uploadId") }
	for _, c := range []struct {
		fault fault
		want  string
	}{
		{when(isPart, reject(507, "InsufficientStorage", "")), "full"},
		{when(isCompletion, reject(200, "InternalError", "")), "InternalError"},
		{when(isPart, func(w http.ResponseWriter, r *http.Request, _ http.HandlerFunc) { cancel(); hang(w, r, nil) }), "canceled"},
	} {
		f, l := newFakeS3(t), testLimits()
		l.retryFor = 0
		f.inject(c.fault)
		s := f.open(t, l)
		wantError(t, s.Put(ctx, "x", readerAtFunc(zeros), 6*l.partBytes), c.want)
		wantList(t, s, "")
		if left := f.uploadKeys(); len(left) > 0 {
			t.Errorf("%s: uploads were not aborted: %v", c.want, left)
		}
	}
}

func TestS3SmallOperationIsOneRequest(t *testing.T) {
	t.Parallel()
	const readers, rounds = 16, 5
	f := newFakeS3(t)
	s := f.open(t, testLimits())
	for range rounds {
		put(t, s, "x", randomBytes(10000))
	}
	for round := range rounds {
		// Open all readers before reading, so that each needs a connection.
		var open []io.ReadCloser
		for range readers {
			r, err := s.Get(t.Context(), "x", int64(round*4000))
			must(t, err)
			open = append(open, r)
		}
		for _, r := range open {
			_, err := io.Copy(io.Discard, r)
			must(t, errors.Join(err, r.Close()))
		}
	}
	// On a busy host, net/http occasionally declines to reuse a connection after a write.
	if requests, conns := f.requests.Load(), f.conns.Load(); requests != rounds*(1+readers) || conns > readers+2 {
		t.Errorf("%d requests on %d connections, want %d on %d", requests, conns, rounds*(1+readers), readers)
	}
}

func TestS3PutDoesNotBufferParts(t *testing.T) {
	f := newFakeS3(t)
	f.inject(when(func(r *http.Request) bool { return r.Method == "PUT" }, func(_ http.ResponseWriter, r *http.Request, _ http.HandlerFunc) {
		io.Copy(io.Discard, r.Body)
	}))
	l := defaultS3Limits()
	s := f.open(t, l)
	allocated := allocs.Bytes(func() {
		must(t, s.Put(t.Context(), "x", readerAtFunc(zeros), concurrentParts*l.partBytes))
	})
	if allocated > 6<<20 {
		t.Errorf("Put allocated %d bytes", allocated)
	}
}

func TestOneLine(t *testing.T) {
	if got := oneLine("a\r\n\x1b[2J b " + strings.Repeat("é", 1000)); got != "a [2J b "+strings.Repeat("é", maxMessageRunes-8) {
		t.Errorf("oneLine = %q", got)
	}
}
