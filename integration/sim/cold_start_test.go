package sim

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

const (
	stopEast  = "crash n1; crash n2; crash n3; kill s1; kill s2"
	startEast = "start s1; start s2; start n1; start n2; start n3"
)

func withWest(t *testing.T, f func(s sites)) {
	withDurableCluster(t, func(c *cluster) { f(c.addWest()) })
}

// wantWaiting fails if a server of the east acknowledges a write within d.
func (s sites) wantWaiting(d time.Duration) {
	s.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		for _, n := range s.east {
			s.wantNoWrites(n)
		}
	}
}

// However the old site stops and boots without the link, it acknowledges no write after the standby was promoted.
func TestColdStartSeeds(t *testing.T) {
	eachSeed(t, *noLossSeeds/5, func(t *testing.T, seed uint64) {
		withWest(t, func(s sites) {
			r := rand.New(rand.NewPCG(seed, 19))
			s.expect("SET m no-loss-prefer "+oneOf(r, "safety", "consistency", "availability"), "OK")
			s.eachLink(s.net.Cut)
			time.Sleep(oneOf(r, 0, 3*time.Second))
			stop := oneOf(r, "crash", "kill")
			s.injectAll("kill s1; kill s2; " + stop + " n3; " + stop + " n2; " + stop + " n1")
			time.Sleep(15 * time.Second)
			s.awaitReply(settleTime, s.sentinels[2].addr(), "SENTINEL FAILOVER m ZONE west ACCEPT-DATA-LOSS OLD-SITE-STOPPED", "OK")
			s.awaitWritable("new", s.west...)

			starts := []string{"start s1", "start s2", "start n1" + oneOf(r, "", " wiped"), "start n2", "start n3"}
			for _, i := range r.Perm(len(starts))[:4+r.IntN(2)] {
				s.inject(starts[i])
				time.Sleep(upTo(r, 2*time.Second))
			}
			s.inject("start s1")
			s.inject("start s2")
			s.wantWaiting(15 * time.Second)
			for _, command := range []string{"FAILOVER m ACCEPT-DATA-LOSS FORCE", "ACCEPT-DATA m 10.0.1.1 6379", "ACCEPT-DATA m 10.0.1.2 6379"} {
				if reply := s.replyText(s.sentinels[0].addr(), "SENTINEL "+command); reply == "OK" {
					t.Errorf("%s was accepted", command)
				}
			}
			s.expect("WHY m", "--standby-not-promoted")

			s.clearFaults()
			s.settle()
			s.awaitActive(s.west)
			if got := s.command(s.east[0].addr(), "GET", "new"); got != "new" {
				t.Errorf("the old site has %q", got)
			}
		})
	})
}

func TestColdStartWithoutAPromotion(t *testing.T) {
	for name, faults := range map[string]string{
		"all return":               stopEast + "; " + startEast,
		"the master stays down":    stopEast + "; start s1; start s2; start n2; start n3",
		"a standby stays down":     stopEast + "; " + startEast,
		"its sentinel stays down":  "kill s3; " + stopEast + "; " + startEast,
		"a replica was down early": "crash n3; 3s; kill s3; " + stopEast + "; start s1; start s2; start n1; start n2",
	} {
		t.Run(name, func(t *testing.T) {
			withWest(t, func(s sites) {
				if name == "a standby stays down" {
					s.west[0].kill()
				}
				s.injectAll(faults)
				s.awaitWritable("after", s.east...)
			})
		})
	}
}

func TestOnlyAColdStartWaitsForTheStandby(t *testing.T) {
	withWest(t, func(s sites) {
		s.eachLink(s.net.Cut)
		for _, faults := range []string{"crash n1; start n1", "kill s1; kill s2; start s1; start s2", "crash n2; crash n3; start n2; start n3"} {
			s.injectAll(faults + "; 3s")
			s.awaitWritable("after", s.east...)
		}
		s.expect("SET m confirm-cold-start no", "OK")
		s.injectAll(stopEast + "; " + startEast)
		s.awaitWritable("after", s.east...)
	})
}

func TestOperatorConfirmsOneColdStart(t *testing.T) {
	withWest(t, func(s sites) {
		s.eachLink(s.net.Cut)
		for range 2 {
			s.injectAll(stopEast + "; " + startEast)
			s.wantWaiting(5 * time.Second)
			s.expect("WHY m", "hear from 10.0.1.4:6379 and 10.0.1.5:6379")
			s.expect("RESUME m STANDBY-NOT-PROMOTED", "OK")
			s.awaitWritable("after", s.east...)
		}
	})
}

// One standby and its sentinel suffice for a promotion, so the other standby proves nothing.
func TestColdStartWaitsForEveryStandby(t *testing.T) {
	withWest(t, func(s sites) {
		s.west[1].kill()
		s.injectAll(stopEast + "; 15s")
		s.awaitReply(settleTime, s.sentinels[2].addr(), "SENTINEL FAILOVER m ZONE west ACCEPT-DATA-LOSS OLD-SITE-STOPPED", "OK")
		s.awaitWritable("new", s.west[0])
		s.west[0].kill()
		s.west[1].start("")
		s.injectAll("kill s3; " + startEast)
		s.wantWaiting(15 * time.Second)
		s.west[0].start("")
		s.expect("WHY m", "was promoted while this site was down")
		if reply := s.replyText(s.sentinels[0].addr(), "SENTINEL RESUME m STANDBY-NOT-PROMOTED"); !strings.Contains(reply, "was promoted") {
			t.Errorf("the reply is %q", reply)
		}
	})
}
