package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// migrationCrashTest migrates the same slots back and forth between two masters under write load, and
// kills one process during each migration.
type migrationCrashTest struct {
	t         *testing.T
	c         *loopback.Cluster
	sentinels []*harness.Process // empty if the cluster is not supervised
	tags      []string
	nodes     []string
	w         migrationWriter
}

// killSlots is the number of slots migrated. killKeys is the number of keys each client writes to them.
const (
	killSlots = 1000
	killKeys  = 10_000
)

type crashVictim string

const (
	victimSource crashVictim = "source"
	victimTarget crashVictim = "target"
	victimLeader crashVictim = "leader" // the sentinels' Raft leader
	victimTool   crashVictim = "tool"
)

// killSteps are the migration states in which the test tries to kill a process.
var killSteps = []string{"handover", "snapshot", "success"}

func newMigrationCrashTest(t *testing.T, supervised bool) *migrationCrashTest {
	k := &migrationCrashTest{t: t, c: startDurableMasters(t), tags: tagsIn(0, killSlots, 500), w: migrationWriter{maxKeys: killKeys}}
	for _, p := range k.c.Nodes {
		k.nodes = append(k.nodes, p.Addr())
	}
	if supervised {
		k.sentinels = harness.Monitor(t, k.c.Nodes[0].Port, harness.Plain).Sentinels
		harness.AwaitShards(t, k.sentinels[0], k.nodes...)
		for i := range k.nodes { // a node can be unresponsive for a long time on a busy host
			harness.SentinelSet(t, k.sentinels[0], fmt.Sprintf("%s/%d", harness.MasterName, i+1), "down-after-milliseconds", "60000")
		}
	}
	return k
}

// run kills each victim in turn, then verifies that no key is duplicated and no acknowledged write is
// lost.
func (k *migrationCrashTest) run(victims ...crashVictim) {
	k.t.Helper()
	ctx, stop := context.WithCancel(k.t.Context())
	var writers sync.WaitGroup
	for i := range 4 {
		writers.Go(func() { k.w.run(ctx, strconv.Itoa(i), k.tags, k.nodes) })
	}
	defer writers.Wait()
	defer stop()
	k.awaitWrites()
	for i, v := range victims {
		k.kill(v, killSteps[i%len(killSteps)])
		k.awaitWrites()
	}
	stop()
	writers.Wait()
	k.verifyKeys()
}

// AwaitWrites waits for 200 more acknowledged writes.
func (k *migrationCrashTest) awaitWrites() {
	k.t.Helper()
	from := k.w.count()
	harness.Eventually(k.t, func() error {
		if n := k.w.count() - from; n < 200 {
			return fmt.Errorf("%d writes", n)
		}
		return nil
	})
}

// kill starts a migration and kills v when the migration reaches step.
func (k *migrationCrashTest) kill(v crashVictim, step string) {
	k.t.Helper()
	at := ownerOf(k.t, k.c, k.tags[0])
	move := []string{"cluster", "move", "--to", k.nodes[1-at], fmt.Sprintf("0-%d", killSlots-1)}
	tool := exec.Command(harness.Vedette, move...)
	if v == victimTool {
		if err := tool.Start(); err != nil {
			k.t.Fatal(err)
		}
	} else {
		// Retry: a migration is rejected while stale keys or the previous migration remain.
		harness.Eventually(k.t, func() error {
			at = ownerOf(k.t, k.c, k.tags[0])
			return migrateSlots(k.c, at, 1-at, killSlots)
		})
	}
	source, target := k.c.Nodes[at], k.c.Nodes[1-at]
	// Not a limit: the migration may pass the step between two polls, and is then killed later.
	for end := time.Now().Add(time.Second); time.Now().Before(end); {
		all, err := harness.QueryAddr(source.Addr(), "CLUSTER", "GETSLOTMIGRATIONS")
		if err != nil || len(all.Elems) > 0 && (harness.Pairs(all.Elems[0])["state"] == step || harness.Pairs(all.Elems[0])["state"] == "success") {
			break
		}
	}
	switch v {
	case victimSource, victimTarget:
		p := source
		if v == victimTarget {
			p = target
		}
		p.Kill()
		if err := p.Start(); err != nil {
			k.t.Fatal(err)
		}
	case victimTool:
		_ = tool.Process.Kill()
		_ = tool.Wait()
		harness.Eventually(k.t, func() error { // the tool migrates in batches and resumes when rerun
			if out, err := exec.Command(harness.Vedette, move...).CombinedOutput(); err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
	case victimLeader:
		p := raftLeader(k.t, k.sentinels)
		p.Kill()
		p.Start()
	}
}

// raftLeaderHost waits for a Raft leader among the sentinels and returns it.
func raftLeader(t *testing.T, sentinels []*harness.Process) (leader *harness.Process) {
	t.Helper()
	harness.Eventually(t, func() error {
		for _, p := range sentinels {
			if info, err := harness.Query(p, "INFO", "raft"); err == nil && strings.Contains(info.Text, "raft_leading:1") {
				leader = p
				return nil
			}
		}
		return fmt.Errorf("no Raft leader")
	})
	return leader
}

// verifyKeys fails the test if a key is lost or exists on two nodes.
func (k *migrationCrashTest) verifyKeys() {
	k.t.Helper()
	for _, p := range k.c.Nodes {
		if err := p.Ready(k.t.Context(), harness.WaitTimeout); err != nil { // the last victim may still be starting
			k.t.Fatal(err)
		}
	}
	copies := map[string]int{}
	harness.Eventually(k.t, func() error { // ownership may still be propagating, or a migration running
		clear(copies)
		for _, addr := range k.nodes {
			for _, key := range harness.KeysOf(k.t, addr) {
				copies[key]++
			}
		}
		for key, n := range copies {
			if n > 1 {
				return fmt.Errorf("%s exists on %d nodes", key, n)
			}
		}
		for _, key := range k.w.acked {
			if copies[key] == 0 {
				return fmt.Errorf("acknowledged write of %s is lost; found %d of %d keys", key, len(copies), len(k.w.acked))
			}
		}
		return nil
	})
}

func TestCrashDuringMigration(t *testing.T) {
	harness.Parallel(t)
	newMigrationCrashTest(t, false).run(victimSource, victimTarget, victimTool, victimTarget)
}

func TestCrashDuringSupervisedMigration(t *testing.T) {
	harness.Parallel(t)
	newMigrationCrashTest(t, true).run(victimSource, victimTarget, victimLeader, victimTool, victimTarget, victimSource)
}

func TestLongMovesAreKilled(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	for _, supervised := range []bool{false, true} {
		victims := []crashVictim{victimSource, victimTarget, victimTool, victimLeader}
		if !supervised {
			victims = victims[:3]
		}
		var all []crashVictim
		for i := range *harness.Kills / 2 {
			all = append(all, victims[i%len(victims)])
		}
		t.Run(fmt.Sprintf("led=%v", supervised), func(t *testing.T) { newMigrationCrashTest(t, supervised).run(all...) })
	}
}

// The migration target crashes while taking ownership of the slots. Its promoted replica must serve
// them, because no other node knows the new owner and the source may have deleted the keys.
func TestTargetCrashesDuringHandover(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t, 3, "")
	from, err := c.ID(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	harness.AwaitReplica(t, c.Nodes[1].Addr())
	source, err := link.Dial(t.Context(), "tcp", c.Nodes[1].Addr(), link.Options{}) // the test acts as the source
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	key, epoch := tagsIn(0, 1, 1)[0], int64(0)
	for _, line := range []string{"CLUSTER RECEIVESLOTS BEGIN move " + from + " 0", "SET " + key + " v", "CLUSTER RECEIVESLOTS STATE",
		"CLUSTER RECEIVESLOTS PROMISE", "WAIT 1 60000"} {
		var args []any
		for w := range strings.FieldsSeq(line) {
			args = append(args, w)
		}
		if strings.HasSuffix(line, "PROMISE") {
			args = append(args, epoch+1)
		}
		v, err := source.Do(t.Context(), args...)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if len(v.Array) > 0 {
			epoch = v.Array[0].Int
		}
	}
	c.Nodes[1].Kill()
	harness.Eventually(t, func() error {
		if r, err := harness.QueryAddr(c.Nodes[4].Addr(), "GET", key); err != nil || r.Text != "v" {
			return fmt.Errorf("GET on the replica = %q, %v", r.Text, err)
		}
		return nil
	})
}
