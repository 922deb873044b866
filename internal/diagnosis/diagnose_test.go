package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

const mb = 1 << 20

// healthyFacts returns a healthy replica set as seen by the sentinel at 10.0.0.1.
func healthyFacts() *topology.Set {
	server := func(addr, role string) topology.Server {
		return topology.Server{Addr: addr, Role: role, Up: true, LinkUp: true, Info: Info{Role: info.ParseRole(role), GoodReplicas: -1, Policy: "noeviction"}}
	}
	sentinel := func(addr string) topology.Sentinel { return topology.Sentinel{Addr: addr, Up: true} }
	f := &topology.Set{
		At: time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC), Name: "m", Via: "10.0.0.1:26379", Quorum: 2, Next: "10.0.0.2:6379",
		Master:    server("10.0.0.1:6379", "master"),
		Replicas:  []topology.Server{server("10.0.0.2:6379", "slave"), server("10.0.0.3:6379", "slave")},
		Sentinels: []topology.Sentinel{sentinel("10.0.0.1:26379"), sentinel("10.0.0.2:26379"), sentinel("10.0.0.3:26379")},
	}
	f.Sentinels[0].Self = true
	return f
}

func markDown(s *topology.Server, fault string) {
	s.Up, s.Down, s.Trouble, s.Silent = false, true, fault, 9*time.Second
}

func markSentinelDown(s *topology.Sentinel, refused bool) {
	s.Up, s.Down, s.Refused, s.Silent = false, true, refused, 9*time.Second
}

// faultCase injects a fault into healthy facts and describes the expected first finding.
type faultCase struct {
	name   string
	edit   func(f *topology.Set)
	kind   Kind
	cause  string // expected prefix of Cause
	impact string // expected Consequence; not checked if empty
	advice string // expected substring of Advice
	count  int    // expected number of findings, excluding hints; 0 means 1
	hint   bool   // expect only hints
}

func (s *faultCase) test(t *testing.T) {
	f := healthyFacts()
	s.edit(f)
	found := Diagnose(f)
	checkAdviceOverRedis(t, *f)
	t.Log("\n" + strings.Join(Lines(f), "\n"))
	if len(found) == 0 {
		t.Fatal("no findings")
	}
	first := Fold(found)[0]
	if !first.Is(s.kind) || !strings.HasPrefix(first.Cause, s.cause) || !strings.Contains(first.Advice, s.advice) {
		t.Errorf("%s: %s\n-> %s", first.Kind, first.Text, first.Advice)
	}
	if s.impact != "" && first.Consequence != s.impact {
		t.Errorf("unexpected consequence: %s", first.Consequence)
	}
	n := 0
	for _, finding := range found {
		if finding.Health > Healthy {
			n++
		}
		if !finding.kind().Known() {
			t.Errorf("the kind %s is not in the table", finding.Kind)
		}
	}
	want := max(1, s.count)
	if s.hint {
		want = 0
	}
	if n != want {
		t.Errorf("got %d findings, want %d", n, want)
	}
}

func TestHealthySet(t *testing.T) {
	if found := Diagnose(healthyFacts()); len(found) > 0 {
		t.Errorf("%+v", found)
	}
	if lines := Lines(healthyFacts()); lines[0] != "m is healthy: 10.0.0.1:6379 is the master, and 10.0.0.2:6379 is the failover candidate." {
		t.Errorf("%q", lines)
	}
}

// In a cluster summary, a shard's finding is prefixed with its name, and a sentinel's finding appears
// only once.
func TestCluster(t *testing.T) {
	var shards []*topology.Set
	for _, name := range []string{"m/1", "m/2", "m/3"} {
		f := healthyFacts()
		f.Name, f.Sentinels[1].Store = name, "full"
		shards = append(shards, f)
	}
	markDown(&shards[2].Master, "refused")
	shards[2].Votes = 3
	lines := ClusterLines("m", shards)
	want := []string{"m/3: The master 10.0.0.1:6379 is not running", "The disk of the sentinel 10.0.0.2:26379 is full", "0 of the 3 shards of m are healthy."}
	if !slices.EqualFunc(lines, want, strings.HasPrefix) {
		t.Errorf("%q", lines)
	}
	if lines = ClusterLines("m", []*topology.Set{healthyFacts(), healthyFacts()}); len(lines) != 1 || lines[0] != "2 of the 2 shards of m are healthy." {
		t.Errorf("%q", lines)
	}
}

// A server without a known replica set is diagnosed from its INFO alone.
func TestDiagnoseServer(t *testing.T) {
	i := Info{Role: info.RoleSlave, GoodReplicas: -1, Policy: "noeviction", LinkError: "WRONGPASS invalid username-password pair"}
	found := DiagnoseServer(healthyFacts().At, topology.Server{Addr: "10.0.0.2:6379", Up: true, Info: i})
	if len(found) != 1 || found[0].Kind != "masterauth" || !strings.HasSuffix(found[0].Advice, "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET masterauth PASSWORD") {
		t.Errorf("%+v", found)
	}
	i.Role, i.LinkError, i.MemoryMax, i.MemoryCounted = info.RoleMaster, "", 100*mb, 100*mb
	if found = DiagnoseServer(healthyFacts().At, topology.Server{Addr: "10.0.0.2:6379", Up: true, Info: i}); len(found) != 1 || found[0].Kind != "memory-full" {
		t.Errorf("%+v", found)
	}
	i.MemoryCounted = 0
	if found = DiagnoseServer(healthyFacts().At, topology.Server{Addr: "10.0.0.2:6379", Up: true, Info: i}); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}

// Alert text must not change from second to second.
func TestSteady(t *testing.T) {
	f := Finding{Text: "It has not responded for 17 s. It will be marked down in 300 ms: 2 sentinels agree."}
	if got := f.Steady(); got != "It has not responded for some seconds. It will be marked down in some seconds: 2 sentinels agree." {
		t.Error(got)
	}
}

// For each fault, the first finding gives the root cause and a remedy, and symptoms are not reported
// separately.
func TestFaults(t *testing.T) {
	for _, s := range slices.Concat(sentinelFaults(), masterFaults(), replicaFaults(), serviceFaults(), votingFaults()) {
		t.Run(s.name, s.test)
	}
}

// A failed host that runs servers of several replica sets yields a single finding.
func TestMergeHostAcrossSets(t *testing.T) {
	var found []Finding
	for _, name := range []string{"orders/1", "orders/2", "orders/3"} {
		f := healthyFacts()
		f.Name = name
		markSentinelDown(&f.Sentinels[2], false)
		if name != "orders/2" {
			markDown(&f.Replicas[1], "silent")
		}
		if name == "orders/3" {
			f.Replicas = f.Replicas[1:]
			f.Replicas[0].Addr, f.Next = "10.0.0.3:7002", ""
		}
		found = append(found, Diagnose(f)...)
	}
	found = Merge(found)
	want := "The host 10.0.0.3 is unreachable: 10.0.0.3:26379, 10.0.0.3:6379 and 10.0.0.3:7002 are not responding. " +
		"orders/3: If the master fails now, no replica can be promoted."
	if found[0].Text != want || found[0].Master != "" || found[0].Advice != "Check the host and its network." {
		t.Errorf("%+v", found[0])
	}
	if len(found) != 1 {
		t.Errorf("extra findings for the same host: %+v", found[1:])
	}
}

func TestMergedHostFindingIsBounded(t *testing.T) {
	for _, consequences := range []int{1, 2, 100} {
		var found []Finding
		for n := range 100 {
			found = append(found, Finding{Kind: string(KindHostDown), Health: Degraded, Master: fmt.Sprint("events/", n), About: fmt.Sprint("10.0.0.3:", n),
				Consequence: fmt.Sprint("Effect ", n%consequences, "."), covers: []string{fmt.Sprint("10.0.0.3:", n)}})
		}
		if found = Merge(found); len(found) != 1 || len(found[0].Text) > 250 || !strings.Contains(found[0].Text, ": Effect 0.") {
			t.Errorf("%d consequences: %+v", consequences, found)
		}
	}
}
