package vedettetest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/redis/go-redis/v9"
)

// A cluster client works against a single-node cluster, including after a restart.
func TestClusterOfOneNode(t *testing.T) {
	s := StartCluster(t, "appendonly yes")
	checkCluster(t, s, &redis.ClusterOptions{Addrs: []string{s.Addr()}})
}

// A cluster client also works in a synctest bubble, without real ports.
func TestClusterInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := StartCluster(t, "appendonly yes")
		checkCluster(t, s, &redis.ClusterOptions{Addrs: []string{s.Addr()}, Dialer: s.Dial})
	})
}

func checkCluster(t *testing.T, s *Server, o *redis.ClusterOptions) {
	t.Helper()
	db, ctx := redis.NewClusterClient(o), context.Background()
	defer db.Close()
	for _, key := range []string{"a", "b", "{a}2"} {
		if err := db.Set(ctx, key, "v", 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.MGet(ctx, "a", "b").Err(); err == nil || !strings.HasPrefix(err.Error(), "CROSSSLOT") {
		t.Errorf("MGET of two slots: %v", err)
	}
	if _, err := db.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Incr(ctx, "{a}n")
		p.Append(ctx, "a", "w")
		return nil
	}); err != nil {
		t.Error(err)
	}
	if err := db.Do(ctx, "CLUSTER", "MEET", "127.0.0.1", "7000").Err(); err == nil || !strings.Contains(err.Error(), "cannot reach this server") {
		t.Errorf("CLUSTER MEET without a cluster bus: %v", err)
	}
	s.Kill()
	s.Restart()
	if got, err := db.Get(ctx, "a").Result(); got != "vw" || err != nil {
		t.Errorf("after a restart: %q, %v", got, err)
	}
	if err := db.Get(ctx, "none").Err(); !errors.Is(err, redis.Nil) {
		t.Error(err)
	}
}
