package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/server/config"
)

// A connection that goroutines serve has no descriptor.
func TestEventLoopServesATLSMasterLink(t *testing.T) {
	ca := testca.New(t)
	start := func(name string) (n *testServer, tlsPort string) {
		_, port := startOnPort(t, config.New())
		n = connectNode(t, fmt.Sprint("127.0.0.1:", port))
		return n, n.enableTLS(ca, name)
	}
	master, port := start("master")
	replica, _ := start("replica")
	replica.want("REPLICAOF 127.0.0.1 "+port, "OK")
	replica.waitInSync(master)
	if link := replica.do("CLIENT LIST TYPE master"); !strings.Contains(link, " fd=") || strings.Contains(link, " fd=-1") {
		t.Error(link)
	}
}
