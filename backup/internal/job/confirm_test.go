package job

import (
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/backup/internal/archive"
	"github.com/vedette-ha/vedette/backup/internal/objects"
	"github.com/vedette-ha/vedette/backup/internal/source"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/vedettetest"
)

func TestReplicaOfAStaleMasterIsRefused(t *testing.T) {
	t.Parallel()
	set := vedettetest.StartSet(t, vedettetest.SetOptions{Reference: true, DownAfter: 2 * time.Second})
	master, replica := set.Servers[0], set.Servers[1]
	j := &Job{Source: open(t, nil, replica.Addr()), Log: zerolog.Nop(),
		Archive: &archive.Archive{Store: must(objects.Open(t.TempDir(), objects.Options{})), WorkDir: t.TempDir()}}
	if err := source.Await(t.Context(), j.Log, func() error { _, err := j.Create(t.Context()); return err }); err != nil {
		t.Fatal(err)
	}
	f := (&runner{Job: j}).newFollower(source.Shard{Master: replica.Addr()})
	defer f.spool.Close()
	ended := make(chan error, 1)
	go func() { ended <- f.follow(t.Context(), replica.Addr()) }()
	select {
	case <-f.added:
	case err := <-ended:
		t.Fatal(err)
	}

	set.Cut(master, set.Servers[2], set.Sentinels[0], set.Sentinels[1], set.Sentinels[2])
	set.Cut(replica, set.Servers[2], set.Sentinels[0], set.Sentinels[1], set.Sentinels[2])
	refused := func(what string, err error, reason string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), reason) || !strings.Contains(err.Error(), "SAVE") {
			t.Errorf("%s: %v", what, err)
		}
	}
	select {
	case err := <-ended:
		refused("recording", err, "too few in-sync replicas")
	case <-time.After(hang.Timeout):
		t.Fatal("the stream is still being recorded")
	}
	_, err := f.connect(t.Context(), replica.Addr())
	refused("reconnecting", err, "too few in-sync replicas")
	_, err = j.Create(t.Context())
	refused("Create", err, "too few in-sync replicas")

	state := must(j.Source.Observe(t.Context(), replica.Addr()))
	master.Kill()
	refused("with an unreachable master", j.Source.CheckConfirmed(t.Context(), state), "cannot be checked")
	state.NoLoss.On = false
	if err := j.Source.CheckConfirmed(t.Context(), state); err != nil {
		t.Errorf("with an unreachable master, outside no-loss mode: %v", err)
	}
}
