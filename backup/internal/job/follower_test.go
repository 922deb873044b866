package job

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/source"
	"github.com/vedette-ha/vedette/backup/internal/stream"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// An earlier version could leave a tip inside a command.
func TestUnreadableStreamEndsInAGap(t *testing.T) {
	f := newFixture(t)
	server := f.set.Master()
	f.do(server, "SET", "k", "v")
	history := must(f.Source.ObserveMaster(t.Context(), server.Addr())).History()
	history.Offset -= int64(len("v\r\n"))
	r := &runner{Job: f.Job}
	follower := r.newFollower(source.Shard{Master: server.Addr()})
	defer follower.spool.Close()
	follower.tips = []tip{{Dataset: history}}
	if err := follower.follow(t.Context(), server.Addr()); !errors.Is(err, stream.ErrUnreadable) {
		t.Fatalf("from inside a command: %v", err)
	}

	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { follower.run(ctx); close(ended) }()
	select {
	case <-follower.added:
	case <-time.After(hang.Timeout):
		t.Error("the recording has not started again")
	}
	stop()
	<-ended
	must(0, r.store(t.Context(), follower, true))
	if gap, lacksSnapshot := r.current().LacksSnapshot(history.Chain.ID()); gap != "the replication stream was unreadable" || !lacksSnapshot {
		t.Errorf("gap %q, needs a backup: %t", gap, lacksSnapshot)
	}
}
