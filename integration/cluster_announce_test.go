package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// A master lists a cluster replica under the address that the cluster knows, not under the source address
// of its connection. Sentinels would otherwise monitor it twice.
func TestClusterReplicaAnnouncesItsClusterAddress(t *testing.T) {
	t.Parallel()
	start := func(ip string) (*process, string) {
		bus := strconv.Itoa(freePort(t))
		return startVedette(t, "--cluster-enabled", "yes", "--cluster-port", bus, "--bind", "127.0.0.1", ip, "--cluster-announce-ip", ip), bus
	}
	master, bus := start("127.0.0.2")
	replica, _ := start("127.0.0.3")
	mustOK(t, replica.Addr(), "CLUSTER", "MEET", "127.0.0.2", strconv.Itoa(master.Port), bus)
	id := dial(t, master).do("CLUSTER", "MYID").text
	eventually(t, func() error {
		_, err := query(replica, "CLUSTER", "REPLICATE", id)
		return err
	})
	var listed string
	eventually(t, func() error {
		if listed = replicationField(master.Addr(), "slave0"); listed == "" {
			return fmt.Errorf("%s has no replica", master.name)
		}
		return nil
	})
	if want := fmt.Sprintf("ip=127.0.0.3,port=%d,", replica.Port); !strings.HasPrefix(listed, want) {
		t.Errorf("the master lists %s, want %s", listed, want)
	}
}
