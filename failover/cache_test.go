package failover

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"
)

// A replica of a cache misses four seconds of writes, and the other servers crash. Whenever the replica returns,
// even in the middle of a failover, it becomes the master only if no other server has restarted.
func TestOutdatedCacheIsTheLastChoice(t *testing.T) {
	const script = `sentinels 3
master 10.0.0.1:6379 cache replid=a keys=50
replica 10.0.0.2:6379 cache replid=a keys=50
replica 10.0.0.3:6379 cache replid=a keys=50
set down-after-milliseconds 5000
set failover-timeout 3000
commit-delay %v
----

node 10.0.0.3:6379 linkdown=4000
at %v freeze 10.0.0.3:6379
at 7s kill 10.0.0.1:6379
kill 10.0.0.2:6379
%s
at %v %s
at %v thaw 10.0.0.3:6379
at 30s show s1
----
`
	const (
		restartMaster  = "at 7001ms start 10.0.0.1:6379 replid=b keys=0 offset=0"
		restartReplica = "start 10.0.0.2:6379 replid=c keys=0 follows=10.0.0.1:6379 neversynced"
		nothing        = "show s2"
	)
	for _, c := range []struct {
		name, master, replica string
		thawFrom              time.Duration // around the start of the failover
		want                  string
	}{
		{"both restart", restartMaster, restartReplica, 0, `10\.0\.0\.[12]`},
		{"the master restarts", restartMaster, nothing, 0, `10\.0\.0\.1`},
		{"the replica restarts", nothing, restartReplica, 4500 * time.Millisecond, `10\.0\.0\.2`},
		{"neither restarts", nothing, nothing, 4500 * time.Millisecond, `10\.0\.0\.3`},
	} {
		t.Run(c.name, func(t *testing.T) {
			want := regexp.MustCompile(`s1 master ` + c.want + `:6379 flags=master `)
			for seed := range uint64(100) {
				random := rand.New(rand.NewPCG(seed, 0))
				upTo := func(ms int) time.Duration { return time.Duration(1+random.IntN(ms)) * time.Millisecond }
				freeze, restart := 3*time.Second+upTo(3900), 7*time.Second+upTo(400)
				out := runScript(t, fmt.Sprintf(script, upTo(300), freeze, c.master, restart, c.replica, restart+c.thawFrom+upTo(600)))
				if !want.MatchString(out) {
					t.Errorf("seed %d: the wrong server is the master:\n%s", seed, out)
				}
			}
		})
	}
}

// A failover gives up an outdated replica only if the next one would choose differently.
func TestOutdatedCacheReplacesATargetThatRefuses(t *testing.T) {
	out := runScript(t, `sentinels 3
master 10.0.0.1:6379 cache replid=a keys=50
replica 10.0.0.2:6379 cache replid=a keys=50 refuse=ERR_unknown_command
replica 10.0.0.3:6379 cache replid=a keys=50
set down-after-milliseconds 5000
set failover-timeout 3000
----

node 10.0.0.3:6379 linkdown=4000
at 7s kill 10.0.0.1:6379
at 30s show s1
----
`)
	if !strings.Contains(out, "s1 master 10.0.0.3:6379 flags=master ") {
		t.Errorf("the last server was not promoted:\n%s", out)
	}
}
