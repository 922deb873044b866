package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

// A node accepts supervision commands only from sentinels, and persists them before replying. If the
// sentinels are lost, an operator can release the node with CLUSTER FREE.
func TestClusterSupervisionCommands(t *testing.T) {
	n := startServer(t, func(cfg *config.Config) { cfg.ClusterEnabled = true })
	onDisk := func(word string) bool {
		text, err := os.ReadFile(filepath.Join(n.dir, "nodes.conf"))
		return err == nil && strings.Contains(string(text), word)
	}
	expect := func(line, want string) {
		t.Helper()
		if got := n.do(line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q…", line, got, want)
		}
	}
	expect("CLUSTER ADDSLOTSRANGE 0 16383", "OK")
	expect("CLUSTER OBEY c0ffee 1", "ERR Only sentinels may send this command")
	expect("CLUSTER FREE", "ERR No sentinels lead this cluster")
	expect("CLIENT SETNAME sentinel-test-cmd", "OK")
	expect("CLUSTER OBEY c0ffee x", "ERR value is not an integer")
	expect("CLUSTER OBEY c0ffee 1", "OK")
	if !onDisk(" authority c0ffee:1") {
		t.Error("CLUSTER OBEY was acknowledged before it was persisted")
	}
	expect("SET a 1", "OK")
	const epoch = 1<<40 + 1<<16
	lead := fmt.Sprintf("CLUSTER LEAD c0ffee 1 %d %%s 0-16383", epoch)
	expect(fmt.Sprintf(lead, "1"), "NOTYET ")
	expect(fmt.Sprintf(lead, n.info("cluster_question")), "OK")
	if !onDisk(fmt.Sprintf(" %d connected 0-16383", epoch)) {
		t.Error("the epoch was acknowledged before it was persisted")
	}
	expect("SET a 2", "OK")
	for _, line := range []string{"CLUSTER DELSLOTS 5", "CLUSTER SETSLOT 5 NODE x", "CLUSTER BUMPEPOCH", "CLUSTER FAILOVER TAKEOVER", "CLUSTER RESET"} {
		expect(line, "ERR Sentinels lead this cluster")
	}
	expect("CLUSTER FOLLOW c0ffee 1 5 "+strings.Repeat("a", 40), "NOTYET ")
	expect("CLUSTER FREE other 2", "ERR This node is supervised by another sentinel cluster")
	expect("CLUSTER FREE", "OK")
	expect("CLUSTER BUMPEPOCH", fmt.Sprintf("BUMPED %d", 2<<40+2))
	expect("CLUSTER OBEY c0ffee 1", "ERR This sentinel command is stale")
	expect("GET a", "2")
}

// Cluster changes made in a transaction are persisted and broadcast before EXEC replies. redis-cli
// --cluster fix relies on this, because the next node it contacts must know the new epoch.
func TestClusterTransactionIsPersisted(t *testing.T) {
	n := startServer(t, func(cfg *config.Config) { cfg.ClusterEnabled = true })
	for slot := range 20 {
		n.do("MULTI")
		n.do(fmt.Sprint("CLUSTER ADDSLOTS ", slot))
		n.do("CLUSTER BUMPEPOCH")
		n.do("EXEC")
		text, err := os.ReadFile(filepath.Join(n.dir, "nodes.conf"))
		if want := strings.TrimSuffix(fmt.Sprint("connected 0-", slot), "-0"); err != nil || !strings.Contains(string(text), want+"\n") {
			t.Fatalf("nodes.conf lacks %q after the EXEC reply:\n%s%v", want, text, err)
		}
	}
}
