package judge

import (
	"testing"
	"time"
)

func TestMessages(t *testing.T) {
	now := time.Unix(100, 0)
	fault := []Outage{{From: now.Add(-time.Second), To: now.Add(time.Second)}}
	for i, tt := range []struct {
		s        Subscription
		received []int64
		m        Messages
		want     string
	}{
		{Subscription{Highest: 2, Acked: 3}, []int64{1, 2, 3}, Messages{Lossless: fault, Ordinary: fault}, ""},
		{Subscription{Acked: 2}, []int64{1, 1, 2}, Messages{Ordinary: fault}, ""},
		{Subscription{Acked: 2}, []int64{1, 1, 2}, Messages{Lossless: fault}, RepeatedMessage},
		{Subscription{Acked: 3}, []int64{1, 3}, Messages{}, LostMessage},
		{Subscription{Acked: 3}, []int64{1, 2}, Messages{}, LostMessage},
		{Subscription{ClosedAt: now}, nil, Messages{CountedGaps: 1}, ""},
		{Subscription{ClosedAt: now}, nil, Messages{}, SubscriberClosed},
		{Subscription{ClosedAt: now}, nil, Messages{CountedGaps: 1, Ordinary: fault}, SubscriberClosed},
	} {
		for _, n := range tt.received {
			tt.s.Receive(n, now)
		}
		tt.m.Subscriptions = []*Subscription{&tt.s}
		if got := append(tt.m.Check(), Violation{})[0]; got.Name != tt.want {
			t.Errorf("case %d: got %v, want %q", i, got, tt.want)
		}
	}
}
