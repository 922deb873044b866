package objects

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/s3test"
)

// TestMain replaces the host's AWS settings, so that no default can lead away from loopback. Nothing
// dials this endpoint: each test that sends requests sets its own.
func TestMain(m *testing.M) {
	for _, v := range s3test.Endpoint("http://127.0.0.1:0").Env() {
		name, value, _ := strings.Cut(v, "=")
		os.Setenv(name, value)
	}
	m.Run()
}

// fakePageSize is small, so that most listings have several pages.
const fakePageSize = 3

// fakeS3 is an in-memory S3 service with one bucket. It verifies checksums but not signatures.
type fakeS3 struct {
	url             string
	clientHost      *memnet.Host // nil if the service listens on loopback
	requests, conns atomic.Int32

	mu      sync.Mutex // guards the fields below
	fault   fault
	objects map[string][]byte
	uploads map[string]*fakeUpload
	lastID  int
}

type fakeUpload struct {
	Key       string
	UploadID  string `xml:"UploadId"`
	Initiated time.Time
	parts     map[int][]byte
}

// fault handles a request in place of the service, which it may call through next.
type fault func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc)

func newFakeS3(t *testing.T) *fakeS3 {
	f := &fakeS3{objects: map[string][]byte{}, uploads: map[string]*fakeUpload{}}
	server := httptest.NewUnstartedServer(f)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			f.conns.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	f.url = server.URL
	return f
}

// newFakeS3InMemory serves on an in-memory network, for tests in virtual time.
func newFakeS3InMemory(t *testing.T) *fakeS3 {
	host := memnet.New(1).Host("192.0.2.1")
	listener, err := host.Listen(":9000")
	must(t, err)
	t.Cleanup(host.Kill)
	f := &fakeS3{url: "http://127.0.0.1:9000", clientHost: host, objects: map[string][]byte{}, uploads: map[string]*fakeUpload{}}
	go http.Serve(listener, f)
	return f
}

// testLimits tolerate a busy host. Tests that wait for a timeout shorten it.
func testLimits() s3Limits {
	l := defaultS3Limits()
	l.backoff, l.abort, l.partBytes = time.Millisecond, l.stall, 64<<10
	return l
}

func openAt(t *testing.T, endpoint, location string, l s3Limits) Store {
	t.Helper()
	s, err := openS3(location, Options{Endpoint: endpoint}, l)
	must(t, err)
	return s
}

func (f *fakeS3) open(t *testing.T, l s3Limits) Store {
	s := openAt(t, f.url, "s3://backups/p", l)
	if f.clientHost != nil {
		s.(*s3Store).transport.base.DialContext = f.clientHost.Dial
	}
	return s
}

func (f *fakeS3) inject(fault fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fault = fault
}

func (f *fakeS3) uploadKeys() (keys []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, u := range f.uploads {
		keys = append(keys, u.Key)
	}
	slices.Sort(keys)
	return keys
}

func (f *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.requests.Add(1)
	f.mu.Lock()
	fault := f.fault
	f.mu.Unlock()
	if fault == nil {
		f.serve(w, r)
	} else {
		fault(w, r, f.serve)
	}
}

func (f *fakeS3) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	sum := md5.Sum(body)
	bucket, key, _ := strings.Cut(r.URL.Path[1:], "/")
	q := r.URL.Query()
	f.mu.Lock()
	defer f.mu.Unlock()
	content, exists := f.objects[key]
	switch {
	case bucket != s3test.Bucket:
		s3test.WriteError(w, r, 404, "NoSuchBucket", "")
	case err != nil || r.Method == "PUT" && r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]):
		s3test.WriteError(w, r, 400, "BadDigest", "")
	case q.Has("uploads") || q.Has("uploadId"):
		f.serveMultipart(w, r, key, body)
	case key == "":
		f.list(w, q.Get("prefix"), max(q.Get("start-after"), q.Get("continuation-token")))
	case r.Method == "PUT":
		f.objects[key] = body
	case !exists:
		s3test.WriteError(w, r, 404, "NoSuchKey", "")
	case r.Method == "DELETE":
		delete(f.objects, key)
		w.WriteHeader(204)
	case len(content) == 0 && r.Header.Get("Range") != "":
		s3test.WriteError(w, r, 416, "InvalidRange", "")
	default:
		f.mu.Unlock() // the client may read slowly
		defer f.mu.Lock()
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(content)))
		http.ServeContent(w, r, "", time.Unix(1e9, 0), bytes.NewReader(content))
	}
}

func (f *fakeS3) list(w io.Writer, prefix, after string) {
	type entry struct {
		Key  string
		Size int
	}
	type ListBucketResult struct {
		Contents              []entry
		IsTruncated           bool
		NextContinuationToken string
	}
	var page ListBucketResult
	for _, key := range slices.Sorted(maps.Keys(f.objects)) {
		if strings.HasPrefix(key, prefix) && key > after {
			if page.IsTruncated = len(page.Contents) == fakePageSize; page.IsTruncated {
				break
			}
			page.Contents, page.NextContinuationToken = append(page.Contents, entry{key, len(f.objects[key])}), key
		}
	}
	xml.NewEncoder(w).Encode(page)
}

func (f *fakeS3) serveMultipart(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	q := r.URL.Query()
	switch u := f.uploads[q.Get("uploadId")]; {
	case r.Method == "GET":
		f.listUploads(w, q.Get("prefix"), q.Get("upload-id-marker"))
	case q.Has("uploads"):
		f.lastID++
		id := fmt.Sprintf("%04d", f.lastID)
		f.uploads[id] = &fakeUpload{key, id, time.Now(), map[int][]byte{}}
		fmt.Fprintf(w, "<InitiateMultipartUploadResult><UploadId>%s</UploadId></InitiateMultipartUploadResult>", id)
	case u == nil:
		s3test.WriteError(w, r, 404, "NoSuchUpload", "")
	case r.Method == "PUT":
		n, _ := strconv.Atoi(q.Get("partNumber"))
		u.parts[n] = body
	case r.Method == "DELETE":
		delete(f.uploads, u.UploadID)
		w.WriteHeader(204)
	default:
		var complete struct{ Part []struct{ PartNumber int } }
		xml.Unmarshal(body, &complete)
		f.objects[key] = nil
		for _, p := range complete.Part {
			f.objects[key] = append(f.objects[key], u.parts[p.PartNumber]...)
		}
		delete(f.uploads, u.UploadID)
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>backups</Bucket></CompleteMultipartUploadResult>")
	}
}

func (f *fakeS3) listUploads(w io.Writer, prefix, after string) {
	type ListMultipartUploadsResult struct {
		Upload             []*fakeUpload
		IsTruncated        bool
		NextUploadIDMarker string `xml:"NextUploadIdMarker"`
	}
	var page ListMultipartUploadsResult
	for _, id := range slices.Sorted(maps.Keys(f.uploads)) {
		if strings.HasPrefix(f.uploads[id].Key, prefix) && id > after {
			if page.IsTruncated = len(page.Upload) == fakePageSize; page.IsTruncated {
				break
			}
			page.Upload, page.NextUploadIDMarker = append(page.Upload, f.uploads[id]), id
		}
	}
	xml.NewEncoder(w).Encode(page)
}
