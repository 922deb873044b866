package featurelevel

import (
	"testing"

	"github.com/vedette-ha/vedette/failover"
)

// An older member blocks a feature, unless the state already uses it.
func TestGate(t *testing.T) {
	noLoss := failover.Set{Edits: []failover.Edit{{Option: "no-loss"}}}
	inUse := failover.Agreed{Masters: []failover.Master{{Settings: failover.Settings{NoLoss: true}}}}
	prefer := func(value string) failover.Set {
		return failover.Set{Edits: []failover.Edit{{Option: "NO-LOSS-PREFER", Values: []string{value}}}}
	}
	alone := failover.Agreed{Masters: []failover.Master{{Settings: failover.Settings{PreferConsistency: true}}}}
	for i, c := range []struct {
		body    failover.Body
		state   failover.Agreed
		oldest  int
		allowed bool
	}{
		{body: failover.Reset{}, allowed: true},
		{body: noLoss, oldest: NoLoss - 1},
		{body: noLoss, oldest: NoLoss, allowed: true},
		{body: noLoss, state: inUse, allowed: true},
		{body: failover.Migrate{}, state: inUse, oldest: Migration - 1},
		{body: prefer("Consistency"), state: inUse, oldest: Consistency - 1},
		{body: prefer("consistency"), state: inUse, oldest: Consistency, allowed: true},
		{body: prefer("consistency"), state: alone, allowed: true},
		{body: prefer("availability"), state: inUse, oldest: NoLoss, allowed: true},
		{body: failover.ReclaimNoLoss{Settings: alone.Masters[0].Settings}, oldest: Consistency - 1},
		{body: failover.Desire{}, oldest: Desired - 1},
	} {
		g := Gate{Master: func(string) *failover.Master { return nil }, Required: Required(&c.state), MemberBelow: func(level int) string {
			if c.oldest < level {
				return "old:1"
			}
			return ""
		}}
		if reason := g.UnsupportedReason(failover.Command{Body: c.body}); (reason == "") != c.allowed {
			t.Errorf("case %d: %q", i, reason)
		}
	}
}

func TestSitesNeedEveryMember(t *testing.T) {
	shard := &failover.Master{Shard: &failover.Shard{}}
	for _, b := range []failover.Body{
		failover.Set{Edits: []failover.Edit{{Option: "Distant-Zones", Values: []string{"west"}}}},
		failover.Monitor{Settings: failover.Settings{DistantZones: "west"}},
		failover.Migrate{},
	} {
		for _, oldest := range []int{Consistency, Sites} {
			g := Gate{Master: func(string) *failover.Master { return shard }, MemberBelow: func(level int) string {
				return map[bool]string{true: "old:1"}[oldest < level]
			}}
			if why := g.UnsupportedReason(failover.Command{Body: b}); (why == "") != (oldest == Sites) {
				t.Errorf("%T at level %d: %q", b, oldest, why)
			}
		}
	}
}

func TestColdStartNeedsEveryMember(t *testing.T) {
	set := failover.Set{Name: "m", Edits: []failover.Edit{{Option: "confirm-cold-start", Values: []string{"yes"}}}}
	for oldest, allowed := range map[int]bool{13: false, 14: true} {
		g := Gate{Required: Sites, MemberBelow: func(level int) string {
			if level > oldest {
				return "old:26379"
			}
			return ""
		}}
		if why := g.UnsupportedReason(failover.Command{Body: set}); (why == "") != allowed {
			t.Errorf("with a member of level %d: %q", oldest, why)
		}
	}
	masters := []failover.Master{{Settings: failover.Settings{DistantZones: "b"}}, {Settings: failover.Settings{ConfirmColdStart: "no"}}}
	if level := Required(&failover.Agreed{Masters: masters}); level != 14 {
		t.Errorf("the required level is %d", level)
	}
}
