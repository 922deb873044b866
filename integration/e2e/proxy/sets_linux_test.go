package proxy

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/platform/child"
)

// One connection keeps counting while its proxy gains and loses another set, and restarts.
func TestSetsDoNotDisturbEachOther(t *testing.T) {
	harness.Parallel(t)
	s, cache := harness.StartSet(t, harness.Plain), harness.StartVedette(t, "--requirepass", "other")
	sentinel := s.Sentinels[0].Addr()
	harness.MustOK(t, sentinel, "SENTINEL", "MONITOR", "cache", child.Host, strconv.Itoa(cache.Port), "2")
	harness.MustOK(t, sentinel, "SENTINEL", "SET", "cache", "auth-pass", "other")
	x, path, port := s.AddRestartableProxy(), filepath.Join(t.TempDir(), "sets"), harness.FreePort(t)
	counter := harness.Dial(t, x.Process)
	await, stop := repeat(t, func(n int64) error { return exchange(counter, "INCR n\r\n", n) })
	defer stop()
	configure := func(more string) {
		text := fmt.Sprintf("# sets\n--master %s --port %d\n%s\n", harness.MasterName, x.Port, more)
		harness.Must(t, errors.Join(os.WriteFile(path+"~", []byte(text), 0o600), os.Rename(path+"~", path)))
	}
	awaitReadiness := func(want string) {
		harness.Eventually(t, func() error {
			if _, body, err := harness.Fetch(x.URL + "/readyz"); !strings.HasPrefix(body, want) {
				return fmt.Errorf("/readyz: %s, %v", body, err)
			}
			return nil
		})
	}
	configure("")
	x.Args = append(x.Args[:slices.Index(x.Args, "proxy")+1], "--sentinel", sentinel, "--sets", path, "--http-port", x.URL[strings.LastIndex(x.URL, ":")+1:])
	x.HandOver()
	await()

	addr := net.JoinHostPort(child.Host, strconv.Itoa(port))
	occupier, err := net.Listen("tcp", addr)
	harness.Must(t, err)
	configure(fmt.Sprint("--master cache --port ", port))
	awaitReadiness("cache: Failed listening")
	occupier.Close()
	awaitReadiness("ok")
	other := harness.Dial(t, harness.At(addr))
	harness.Must(t, exchange(other, "AUTH other\r\nINCR n\r\n", "OK", ":1"))
	x.HandOver()
	harness.Must(t, exchange(other, "INCR n\r\n", ":2"))

	configure("")
	harness.Equal(t, harness.ReadOrEOF(other).Raw, "EOF")
	harness.Eventually(t, func() error { return child.CheckFree(port) })
	await()
}
