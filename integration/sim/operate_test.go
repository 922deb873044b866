package sim

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
)

var operateSeeds = flag.Uint64("operate-seeds", 3, "number of seeds with random faults for managed settings, and for no-loss-other-zone")

// every calls f in the background at each interval. The returned function stops that.
func every(interval time.Duration, f func()) (stop func()) {
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stopping:
				return
			case <-time.After(interval):
				f()
			}
		}
	}()
	return func() { close(stopping); <-stopped }
}

// An operator keeps changing a setting and a user during random faults. Afterward all servers agree, and
// none is older than the last acknowledged change.
func TestDesiredSeeds(t *testing.T) {
	eachSeed(t, *operateSeeds, func(t *testing.T, n uint64) {
		withCluster(t, n, func(c *cluster) {
			operator, attempt, acknowledged := &testClient{host: c.net.Host(observerIP)}, 0, 0
			commit := func(change desired.Change) bool {
				request, _ := json.Marshal(change)
				_, err := operator.doWithin(context.Background(), 20*time.Second, fmt.Sprintf("10.0.2.%d:26379", 1+attempt%3), "SENTINEL", "DESIRED", "m", "CHANGE", request)
				return err == nil
			}
			change := func() {
				attempt++
				if commit(desired.Change{Op: desired.SetSettings, Settings: map[string]string{"slowlog-max-len": strconv.Itoa(attempt)}}) {
					acknowledged = attempt
				}
			}
			for _, node := range c.nodes {
				c.command(node.addr(), "ACL", "SETUSER", "former", "on", "nopass")
				c.command(node.addr(), "CONFIG", "REWRITE")
			}
			c.inject("kill n3") // it returns with the user
			if change(); acknowledged == 0 || !commit(desired.Change{Op: desired.DeleteUser, User: "former"}) {
				t.Fatal("a change was refused")
			}
			c.inject("start n3")
			c.settle()
			stop := every(300*time.Millisecond, change)
			c.run(generateScript(n))
			stop()
			c.await(settleTime, "the desired state on all servers", func() string { return c.checkDesired(acknowledged) })
		})
	})
}

// checkDesired requires one slowlog-max-len of at least minimum on all servers and in their files, and
// that the user "former" is gone.
func (c *cluster) checkDesired(minimum int) string {
	first := ""
	for _, n := range c.nodes {
		setting, err := c.client.do(context.Background(), n.addr(), "CONFIG", "GET", "slowlog-max-len")
		user, userErr := c.client.do(context.Background(), n.addr(), "ACL", "GETUSER", "former")
		if err != nil || userErr != nil {
			return fmt.Sprint(n.name, ": ", err, userErr)
		}
		value := setting.Array[1].Text()
		if first == "" {
			first = value
		}
		file, _ := os.ReadFile(n.confPath())
		if number, _ := strconv.Atoi(value); value != first || number < minimum || !user.IsNull() ||
			!strings.Contains(string(file), "slowlog-max-len "+value+"\n") || strings.Contains(string(file), "former") {
			return fmt.Sprintf("%s has %s and the user %v, want %s and at least %d:\n%s", n.name, value, user, first, minimum, file)
		}
	}
	return ""
}

// With n3 alone in its zone, the committed in-sync set always has n3 and another server, and the history
// stays linearizable.
func TestOtherZoneSeeds(t *testing.T) {
	eachSeed(t, *operateSeeds, func(t *testing.T, n uint64) {
		runNoLossWith(t, n, generateScript(n), func(c *cluster) (stop func()) {
			for i, node := range c.nodes {
				c.command(node.addr(), "CONFIG", "SET", "availability-zone", []string{"a", "a", "b"}[i])
				c.command(node.addr(), "CONFIG", "REWRITE")
			}
			observer := &testClient{host: c.net.Host(observerIP)}
			c.await(settleTime, "no-loss-other-zone", func() string {
				if _, err := observer.do(context.Background(), c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss-other-zone", "yes"); err != nil {
					return err.Error()
				}
				return ""
			})
			return every(100*time.Millisecond, func() {
				v, err := observer.do(context.Background(), "10.0.2.1:26379", "SENTINEL", "MASTER", "m")
				set, _ := v.Lookup("no-loss-copies")
				if copies := set.Text(); err == nil && copies != "" && (!strings.Contains(copies, "10.0.1.3:") || !strings.Contains(copies, ",")) {
					t.Errorf("the in-sync set is in one zone: %s", copies)
				}
			})
		}).checkLinearizable(t)
	})
}
