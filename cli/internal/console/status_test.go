package console

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/topology"
)

func TestAsynchronousStandbyIsNotInSync(t *testing.T) {
	r := &admin.Replica{Node: admin.Node{Up: true}, LinkUp: true, Async: true}
	if status, live := replicaState(r).text, liveState(r).text; status != "online" || live != "online" {
		t.Errorf("got %q and %q", status, live)
	}
}

func TestReplicaOutsideTheInSyncSetIsNotInSync(t *testing.T) {
	s := topology.Server{Unfit: "lacks answered writes"}
	r := &admin.Replica{Node: admin.Node{Up: true}, LinkUp: true, Unfit: s.WhyUnfit()}
	if status := replicaState(r).text; status != "online" {
		t.Errorf("got %q beside %q", status, r.Unfit)
	}
}
