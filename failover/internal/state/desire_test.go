package state

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
)

func desire(name string, revision uint64) Desire {
	return Desire{Name: name, State: &desired.State{Revision: revision, Settings: map[string]string{"hz": "20"}, Users: map[string]*desired.User{"gone": nil}}}
}

// The desired state survives snapshots, rejects concurrent changes, and ends with its master.
func TestDesiredStateLifecycle(t *testing.T) {
	a := &Agreed{}
	do := func(b Body) Result { return a.Apply(a.Index+1, Command{At: baseTime, Body: b}) }
	wantReason(t, "before bootstrap", do(desire("m", 1)), TooNew)
	do(formCommand("m", addr1, addr2))
	wantReason(t, "unknown master", do(desire("x", 1)), NoSuchMaster)
	wantReason(t, "first", do(desire("m", 1)), "")
	wantReason(t, "concurrent", do(desire("m", 1)), Outdated)

	snapshot, _ := a.Snapshot()
	a, _ = ReadSnapshot(snapshot)
	if u, deleted := a.Desired["m"].Users["gone"]; !a.UsesDesired() || !deleted || u != nil {
		t.Errorf("after a snapshot: %s", snapshot)
	}
	clone := a.Clone()
	do(Remove{Name: "m"})
	if a.UsesDesired() || !clone.UsesDesired() {
		t.Errorf("after Remove: %v in the state and %v in its clone", a.Desired, clone.Desired)
	}
}

// A sentinel that survives the loss of a majority brings the desired state to the new cluster.
func TestDesiredStateIsInherited(t *testing.T) {
	old, next := &Agreed{}, &Agreed{}
	old.Apply(1, Command{At: baseTime, Body: formCommand("m", addr1, addr2)})
	old.Apply(2, Command{At: baseTime, Body: desire("m", 7)})
	now := baseTime.Add(time.Hour)
	next.Apply(1, Command{At: now, Body: formCommand("m", addr1)})
	merge, inherit := next.Join(old.Detach(false), now)
	next.Apply(2, Command{At: now, Body: merge})
	next.Apply(3, Command{At: now, Body: *inherit})
	if state := next.Desired["m"]; state == nil || state.Revision != 7 {
		t.Errorf("inherited %+v", state)
	}
}

func formCommand(name string, addr Addr, replicas ...Addr) Form {
	m := Master{Name: name, Addr: addr, Settings: DefaultSettings(2)}
	for _, r := range replicas {
		m.Replicas = append(m.Replicas, Replica{Addr: r})
	}
	return Form{Cluster: "c", Masters: []Master{m}}
}
