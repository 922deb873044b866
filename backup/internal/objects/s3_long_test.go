package objects

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/vedette-ha/vedette/internal/testsupport/s3test"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// minPartBytes is the smallest part that S3 accepts.
const minPartBytes = 5 << 20

func startServer(t *testing.T) (*s3test.Server, s3Limits) {
	t.Helper()
	tier.Need(t, tier.CI)
	l := defaultS3Limits()
	l.partBytes = minPartBytes
	return s3test.Start(t), l
}

func TestLongS3Contract(t *testing.T) {
	server, l := startServer(t)
	testContract(t, 2*minPartBytes+1, func(t *testing.T, prefix string) Store {
		return openAt(t, string(server.Endpoint), "s3://backups/"+prefix, l)
	})
}

func TestLongS3ListsSeveralPages(t *testing.T) {
	server, l := startServer(t)
	must(t, os.Mkdir(filepath.Join(server.Dir, "stream"), 0o700))
	var want []Object
	for i := range 2100 {
		want = append(want, Object{Name: fmt.Sprintf("stream/%05d.segment", i)})
		must(t, os.WriteFile(filepath.Join(server.Dir, want[i].Name), nil, 0o600))
	}
	wantList(t, openAt(t, string(server.Endpoint), "s3://backups", l), "stream", want...)
}

func TestLongS3CleansUploads(t *testing.T) {
	server, l := startServer(t)
	testCleansUploads(t, openAt(t, string(server.Endpoint), "s3://backups/p", l).(*s3Store))
}

func TestS3CleansUploads(t *testing.T) {
	testCleansUploads(t, newFakeS3(t).open(t, testLimits()).(*s3Store))
}

func testCleansUploads(t *testing.T, s *s3Store) {
	must(t, s.keys.refresh(t.Context()))
	for _, key := range []string{"p/d/1", "p/d/1", "p/d/2", "p/d/3", "p/d/e/4", "p/dd/1", "pp/d/1"} {
		_, err := s.client.NewMultipartUpload(t.Context(), s.bucket, key, minio.PutObjectOptions{})
		must(t, err)
	}
	for _, step := range []struct {
		dir  string
		age  time.Duration
		left int
	}{{"d", time.Hour, 7}, {"d", -time.Hour, 2}, {"", -time.Hour, 1}} {
		must(t, s.Clean(t.Context(), step.dir, time.Now().Add(-step.age)))
		if left, err := s.listUploads(t.Context(), ""); err != nil || len(left) != step.left {
			t.Fatalf("%+v: %d uploads are left, %v", step, len(left), err)
		}
	}
}

// The content changes between the checksum and the upload, as if it were corrupted in transit.
func TestLongS3VerifiesChecksums(t *testing.T) {
	server, l := startServer(t)
	l.reconnectFor = 0
	s := openAt(t, string(server.Endpoint), "s3://backups", l).(*s3Store)
	for _, size := range []int64{1000, minPartBytes + 1} {
		var reads byte
		unstable := readerAtFunc(func(p []byte, offset int64) (int, error) {
			if clear(p); offset == 0 {
				reads++
				p[0] = reads
			}
			return len(p), nil
		})
		wantError(t, s.Put(t.Context(), "x", unstable, size), "checksum")
	}
	wantList(t, s, "")
	if left, err := s.listUploads(t.Context(), ""); err != nil || len(left) > 0 {
		t.Errorf("uploads that were not aborted: %v, %v", left, err)
	}
}

func TestLongS3Misconfiguration(t *testing.T) {
	server, _ := startServer(t)
	for _, c := range []struct{ location, variable, value, want string }{
		{"s3://backups", "AWS_SECRET_ACCESS_KEY", "wrong-secret-key", "rejected the secret access key"},
		{"s3://backups", "AWS_ACCESS_KEY_ID", "unknown", "does not know the access key ID"},
		{"s3://backups", "AWS_REGION", "eu-west-1", "wrong region"},
		{"s3://absent/p", "AWS_REGION", "", "the bucket absent does not exist"},
	} {
		server.Setenv(t)
		t.Setenv(c.variable, c.value)
		s, err := Open(c.location, Options{})
		must(t, err)
		for _, op := range operations(t.Context(), s, "x") {
			wantError(t, op(), c.location, c.want)
		}
		wantError(t, s.Put(t.Context(), "x", readerAtFunc(zeros), 10<<20), c.want)
	}
}

func TestLongS3RecoversFromFaults(t *testing.T) {
	server, l := startServer(t)
	l.stall, l.retryFor, l.reconnectFor = 2*time.Second, 300*time.Millisecond, 300*time.Millisecond
	proxy := server.Proxy(t)
	s := openAt(t, string(proxy.Endpoint), "s3://backups", l)
	content := randomBytes(2 << 20)
	for fault, want := range map[s3test.Fault]string{
		s3test.Down: "connection refused", s3test.Stalled: "without progress", s3test.Throttling: "throttling", s3test.Full: "full",
	} {
		proxy.Set(fault)
		wantError(t, s.Put(t.Context(), "failed", bytes.NewReader(content), int64(len(content))), want)
		proxy.Set(s3test.Healthy)
	}
	proxy.Set(s3test.Slow)
	s = openAt(t, string(proxy.Endpoint), "s3://backups", defaultS3Limits())
	put(t, s, "x", content)
	proxy.Set(s3test.Healthy)
	server.Restart()
	if got, err := get(t.Context(), s, "x", 0); err != nil || !bytes.Equal(got, content) {
		t.Errorf("Get after a restart = %d bytes, %v", len(got), err)
	}
	if _, err := get(t.Context(), s, "failed", 0); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Get after failed uploads = %v", err)
	}
}
