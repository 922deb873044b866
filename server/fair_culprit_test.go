package server

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// The signal has the command that holds the memory, and names no directive that is not set.
func TestCulpritHasTheCommandThatHoldsMemory(t *testing.T) {
	chunk := strings.Repeat("x", 512<<10)
	for command, a := range map[string][2]string{
		"multi": {"MULTI\r\n", encoded("SET", "k", chunk)},
		"rpush": {"*1000\r\n" + bulkOf("RPUSH"), bulkOf(chunk)},
	} {
		withVirtualServer(t, fairDataset(config.NoEviction), func(t *testing.T, v *virtualServer) {
			v.namedClient("culprit").flood(50, func(i int) string { return a[min(i, 1)] })
			time.Sleep(30 * time.Second)
			w := v.newClient()
			w.wantSignalText("name=client-memory,", "command="+command)
			w.wantSignalText("name=", "command="+command+",text=the memory limit for clients")
		})
	}
}

func TestTopClientListsHosts(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.MaxClients = 3 }, func(t *testing.T, v *virtualServer) {
		v.namedClient("a")
		v.namedClient("b")
		w := v.namedClient("c")
		defer w.do("CONFIG SET maxclients 100")
		if got := w.info("vedette_top_client"); !strings.HasSuffix(got, ",hosts=10.0.0.2 (3)") {
			t.Error(got)
		}
	})
}
