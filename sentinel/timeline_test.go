package sentinel

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/internal/history"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// The sentinels of this test have no files, so each learns the past from its peers.
func TestTimelineSurvivesARollingRestart(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		for _, command := range []string{"SENTINEL SET m parallel-syncs 2 auth-user hunter", "SENTINEL FAILOVER m"} {
			if _, err := w.sentinels[0].do(command); err != nil {
				t.Fatal(err)
			}
		}
		for _, x := range w.sentinels {
			time.Sleep(10 * time.Second)
			x.kill()
			x.start()
		}
		time.Sleep(15 * time.Second)
		var first []topology.Change
		for _, x := range w.sentinels {
			changes, err := (&dashboardSource{x.s}).Timeline(w.t.Context(), "m")
			if first == nil {
				first = changes
			}
			if err != nil || !reflect.DeepEqual(changes, first) {
				t.Fatalf("%v: the timelines differ:\n%v\n%v", err, first, changes)
			}
		}
		text := fmt.Sprint(first)
		for _, want := range []string{`parallel-syncs set to "2"`, "auth-user changed", "manual failover from 10.0.1.1:6379", "10.0.2.1:26379 restarted", "10.0.2.3:26379 restarted"} {
			if !strings.Contains(text, want) || strings.Contains(text, "hunter") {
				t.Errorf("want %q and no login in %s", want, text)
			}
		}
	})
}

func TestHistoryFileIsLoaded(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		time.Sleep(time.Minute)
		running := w.sentinels[0].s
		sets := running.snapshotHistory(w.t.Context(), true)
		s := &Sentinel{opts: Options{Config: Config{Dir: t.TempDir()}}, files: running.files}
		var before, after history.Store
		s.openHistory(&before).Save(sets)
		s.openHistory(&after)
		set := after.Of("m")
		if chart := set.Charts.Chart(time.Now(), time.Hour); len(chart.Series[overview.Latency.String()]) < 4 || len(set.Timeline()) == 0 || !reflect.DeepEqual(set.Timeline(), sets[0].Timeline) {
			t.Errorf("loaded %v and %v", chart, set.Timeline())
		}
	})
}

func TestClosedPortsAndVanishedProxies(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		_, send := connectFakeProxy(w)
		expect := func(x *testSentinel, want ...string) {
			t.Helper()
			var f topology.Set
			_ = x.s.do(w.t.Context(), func(lp *loop) {
				text, _ := json.Marshal(lp.facts(ownFacts{name: strings.Clone}, "m"))
				_ = json.Unmarshal(text, &f)
			})
			var got []string
			for _, finding := range diagnosis.Diagnose(&f) {
				if strings.HasPrefix(finding.Kind, "proxy") {
					got = append(got, finding.Key()+" "+finding.Health.String())
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		builtIn := proxymsg.Heartbeat{ID: "a", Port: 6380, Master: "10.0.1.1:6379", Sentinel: w.sentinels[1].s.id, Probe: &proxymsg.Probe{}}
		run := func() {
			for range 12 {
				send(builtIn)
				time.Sleep(time.Second)
			}
		}
		send(proxymsg.Heartbeat{ID: "vanishes", Port: 1, Probe: &proxymsg.Probe{}})
		send(proxymsg.Heartbeat{ID: "leaves", Port: 2, Probe: &proxymsg.Probe{}, Leaving: true})
		send(proxymsg.Heartbeat{ID: "older", Port: 3})
		run()
		expect(w.sentinels[0], "proxy-port 10.0.2.2:6380 degraded", "proxy-gone 10.0.3.9:1 healthy")
		expect(w.sentinels[2], "proxy-port 10.0.2.2:6380 degraded")

		send(proxymsg.Heartbeat{ID: "successor", Port: 1, Leaving: true})
		builtIn.Port = 26379 // a port that accepts connections
		run()
		expect(w.sentinels[0])
		expect(w.sentinels[2])
	})
}

func TestProxiesOfApplicationsDoNotCrowdOutASharedOne(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		_, send := connectFakeProxy(w)
		fault := []info.Signal{{Name: "Accepting", Class: info.SignalWarning, Persistent: true}}
		for i := range maxProxyReports + 1 {
			send(proxymsg.Heartbeat{ID: strings.Repeat("a", i+1), Port: 1000 + i, Local: i < maxProxyReports, Signals: fault})
		}
		var reports []topology.Report
		_ = w.sentinels[0].s.do(w.t.Context(), func(lp *loop) { reports = lp.facts(ownFacts{name: strings.Clone}, "m").Reports })
		if !slices.ContainsFunc(reports, func(r topology.Report) bool { return r.Role == topology.RoleProxy && !r.Local }) {
			t.Errorf("none of the %d reports is that of the shared proxy", len(reports))
		}
	})
}
