package slowlane

import (
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/fairshare"
)

const ms = time.Millisecond

var pool, other = Sender{Client: fairshare.Client{Name: "pool"}}, Sender{Client: fairshare.Client{Name: "other"}}

func TestOnlyFurtherConnectionsOfASlowJobWait(t *testing.T) {
	var l Lane[string, int]
	l.Ran("keys", pool, 1, 80*ms, time.Second)
	if l.Join("get", pool, 2) || l.Join("keys", other, 3) || l.Join("keys", pool, 1) {
		t.Error("another command, another client or a lone connection waits")
	}
	if !l.Join("keys", pool, 2) || !l.Join("keys", pool, 1) {
		t.Error("the pool does not take turns")
	}
	if idle, contended := l.Wait(time.Second, false), l.Wait(time.Second, true); idle != 10*ms || contended != 80*ms {
		t.Errorf("the rest is %v, and %v under load", idle, contended)
	}
}

func TestClientsTakeTurns(t *testing.T) {
	var l Lane[string, int]
	l.Ran("keys", other, 9, Threshold, 0)
	l.Ran("keys", pool, 1, Threshold, 0)
	for c := 2; c <= 4; c++ {
		l.Join("keys", pool, c)
	}
	l.Join("keys", other, 9)
	var order []int
	for l.Wait(time.Second, true) == 0 {
		c := l.Next()
		if l.Join("keys", pool, c) {
			t.Fatalf("%d waits in its own turn", c)
		}
		order = append(order, c)
	}
	if want := []int{2, 9, 3, 4}; !slices.Equal(order, want) {
		t.Errorf("order %v, want %v", order, want)
	}
}

func TestSlownessIsForgotten(t *testing.T) {
	var l Lane[string, int]
	l.Ran("get", pool, 1, time.Second, 0)
	l.Ran("keys", pool, 1, time.Second, 0)
	l.Join("keys", pool, 2)
	l.Ran("get", pool, 1, ms, 0)
	l.Sweep(2 * memory)
	if l.Knows("get") || !l.Knows("keys") {
		t.Error("want to keep only the command for which a connection waits")
	}
	l.Next()
	l.Sweep(3 * memory)
	if l.Active() {
		t.Error("the lane is still active")
	}
}

func TestOthersGetHalfOfTheTimeBesideLongCommands(t *testing.T) {
	var l Lane[string, int]
	l.Ran("eval", pool, 1, 2*time.Second, 0)
	l.Join("eval", pool, 2)
	alone := l.Wait(0, false)
	l.NoteTraffic()
	if shared := l.Wait(0, false); alone != maxRest || shared != 2*time.Second {
		t.Errorf("the rest is %v, and %v with other traffic", alone, shared)
	}
}
