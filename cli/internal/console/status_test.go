package console

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/admin"
)

func TestAsynchronousStandbyIsNotInSync(t *testing.T) {
	r := &admin.Replica{Node: admin.Node{Up: true}, LinkUp: true, Async: true}
	if status, live := replicaState(r).text, liveState(r).text; status != "online" || live != "online" {
		t.Errorf("got %q and %q", status, live)
	}
}
