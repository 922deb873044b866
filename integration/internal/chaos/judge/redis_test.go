package judge

import (
	"slices"
	"testing"
)

func TestRedisClients(t *testing.T) {
	for name, tt := range map[string]struct {
		clients RedisClients
		want    []string
	}{
		"an error at a crash":            {RedisClients{Errors: []string{"EOF"}, Popped: []int{2, 1}}, nil},
		"an error at a planned failover": {RedisClients{Planned: true, Errors: []string{"EOF"}}, []string{ClientError}},
		"a lost pop":                     {RedisClients{Planned: true, Popped: []int{1, 2, 1}}, []string{RepeatedJob}},
	} {
		var got []string
		for _, v := range tt.clients.Check() {
			got = append(got, v.Name)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}

func TestAcceptedLossMustStillBeReported(t *testing.T) {
	r := Round{NoLoss: true, LossAccepted: true, Writes: []Write{{Key: 1}}, Final: &Set{}}
	if got := r.Check(); len(got) != 1 || got[0].Name != UnreportedLoss {
		t.Errorf("got %v, want only %s", got, UnreportedLoss)
	}
}
