// Package s3test runs a real S3 server, versitygw, on loopback, and injects faults in front of it.
package s3test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/testsupport/checkout"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// The bucket that [Start] creates, and the only credentials that the server accepts.
const (
	Bucket    = "backups"
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key-0123456789"
)

// Endpoint is the URL of an S3 service.
type Endpoint string

// Env returns the variables, as NAME=value, that direct a client to e. They override all AWS settings
// of the host, so append them to [os.Environ].
func (e Endpoint) Env() []string {
	return []string{
		"AWS_ENDPOINT_URL=" + string(e), "AWS_ENDPOINT_URL_S3=", "AWS_ENDPOINT_URL_STS=",
		"AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey, "AWS_SESSION_TOKEN=",
		"AWS_REGION=us-east-1", "AWS_DEFAULT_REGION=", "AWS_PROFILE=", "AWS_DEFAULT_PROFILE=",
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
		"AWS_WEB_IDENTITY_TOKEN_FILE=", "AWS_ROLE_ARN=", "AWS_CA_BUNDLE=",
	}
}

// Setenv applies [Endpoint.Env] to this process until the test ends. The test cannot be parallel.
func (e Endpoint) Setenv(t testing.TB) {
	for _, v := range e.Env() {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}

// Server is a versitygw process with one bucket. Only the test's goroutine may stop or restart it.
type Server struct {
	Endpoint
	// Dir contains the bucket's objects as files. Incomplete uploads are in its subdirectory .sgwtmp.
	Dir string

	t       testing.TB
	program string
	addr    string
	root    string
	stop    func() // nil while the server is stopped
}

// Start runs a server with the empty bucket [Bucket] until the test ends. It needs bin/versitygw,
// which `make bin/versitygw` builds. Without it the test is skipped, or fails if -long is set.
func Start(t testing.TB) *Server {
	t.Helper()
	s := &Server{t: t, program: program(t), root: t.TempDir()}
	s.addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(redistest.FreePort(t)))
	s.Endpoint, s.Dir = Endpoint("http://"+s.addr), filepath.Join(s.root, "data", Bucket)
	for _, dir := range []string{s.Dir, filepath.Join(s.root, "metadata")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(s.Stop)
	s.Restart()
	return s
}

// program returns the path of the server, which make bin/versitygw builds.
func program(t testing.TB) string {
	t.Helper()
	path, err := exec.LookPath(checkout.Path("bin/versitygw"))
	if err != nil {
		skip.Missing(t, "bin/versitygw")
	}
	return path
}

// Stop kills the server and waits for it to exit. The objects remain.
func (s *Server) Stop() {
	if s.stop != nil {
		s.stop()
		s.stop = nil
	}
}

// Restart stops the server if it is running, and starts it with the same address and objects.
func (s *Server) Restart() {
	s.t.Helper()
	s.Stop()
	// The sidecar directory replaces extended attributes, which not every file system has.
	cmd := exec.Command(s.program, "--port", s.addr, "--quiet", "--keep-alive",
		"posix", "--sidecar", filepath.Join(s.root, "metadata"), filepath.Dir(s.Dir))
	cmd.Env = []string{"ROOT_ACCESS_KEY=" + AccessKey, "ROOT_SECRET_KEY=" + SecretKey}
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	done, err := child.Launch(cmd)
	if err != nil {
		s.t.Fatal(err)
	}
	s.stop = func() {
		_ = cmd.Process.Kill() // it may have exited already
		<-done
	}
	for deadline := time.Now().Add(hang.Timeout); time.Now().Before(deadline); {
		if c, err := net.Dial("tcp", s.addr); err == nil {
			c.Close()
			return
		}
		select {
		case <-done:
			s.t.Fatalf("versitygw exited: %s", &output)
		case <-time.After(5 * time.Millisecond):
		}
	}
	s.Stop()
	s.t.Fatalf("versitygw did not listen within %v: %s", hang.Timeout, &output)
}
