package quorum

import (
	"errors"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
)

func TestVoteIsDurable(t *testing.T) {
	dir := t.TempDir()
	open := func() *Quorum {
		store, err := OpenStore(dir, 26379, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		q, err := New(Config{Store: store, Initial: &failover.Agreed{}, Announce: func() string { return "" }})
		if err != nil {
			t.Fatal(err)
		}
		return q
	}
	q, vote := open(), failover.Vote{Candidate: "r", Epoch: 2, RedisEpoch: 2}
	if err := errors.Join(q.SaveVote(t.Context(), "m", vote), q.store.Close()); err != nil {
		t.Fatal(err)
	}
	q = open()
	defer q.store.Close()
	if err := q.SaveVote(t.Context(), "m", failover.Vote{Candidate: "s", Epoch: 1, RedisEpoch: 1}); !errors.Is(err, errVoteSuperseded) {
		t.Errorf("saving an earlier vote: %v", err)
	}
	if got := q.Votes()["m"]; got != vote {
		t.Errorf("after a restart: %+v", got)
	}
}
