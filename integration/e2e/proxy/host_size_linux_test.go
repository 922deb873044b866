package proxy

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hostsize"
	"github.com/vedette-ha/vedette/internal/reference"
)

// These tests show that imitating a large host makes the threads serve clients, even under a light load.

func TestLargeHostsServeThroughIOThreads(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartServers(t, harness.Replicas(0), harness.OnHostsOfSize(hostsize.Large))
	var clients []*harness.Client
	for range 4 {
		clients = append(clients, harness.Dial(t, s.Servers[0]))
	}
	harness.Eventually(t, func() error {
		var info map[string]string
		for _, c := range clients {
			info = harness.InfoFields(c.Do("INFO", "everything").Text)
		}
		for _, counter := range []string{"io_threaded_reads_processed", "io_threaded_writes_processed"} {
			if n, _ := strconv.Atoi(info[counter]); n < len(clients) {
				return fmt.Errorf("%s:%s", counter, info[counter])
			}
		}
		for _, thread := range []string{"io_thread_0", "io_thread_1"} {
			if info[thread] == "" || strings.HasPrefix(info[thread], "connections=0,") {
				return fmt.Errorf("%s has no connection: %q", thread, info[thread])
			}
		}
		return nil
	})
}

// Each event loop has its own tunnel, and CLIENT INFO shows a tunneled client with the tunnel's descriptor.
func TestLargeHostsServeThroughTwoEventLoops(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Without(reference.TLS|reference.Users), harness.OnHostsOfSize(hostsize.Large))
	for name, port := range map[string]*harness.Process{
		"vedette proxy":           s.AddProxy().Process,
		"a sentinel's proxy port": harness.At(fmt.Sprint("127.0.0.1:", s.Sentinels[0].ProxyPort)),
	} {
		descriptors := map[string]bool{}
		for range 6 {
			info := harness.Dial(t, port).Do("CLIENT", "INFO").Text
			descriptors[regexp.MustCompile(` fd=\d+ `).FindString(info)] = true
		}
		if len(descriptors) != 2 {
			t.Errorf("%s serves six clients through %v, want two tunnels", name, descriptors)
		}
	}
}
