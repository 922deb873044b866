package main

import (
	"context"
	"testing"
	"time"
)

// The server replies only after the run has ended. Every request that was due until then must still
// be sent and counted, with the time that it waited.
func TestOpenLoopCountsRequestsThatAPauseDelays(t *testing.T) {
	const pause = 50 * time.Millisecond
	received, resume := make(chan struct{}, 1), make(chan struct{})
	addr := serveCommands(t, func(string) {
		select {
		case received <- struct{}{}:
		default:
		}
		<-resume
	})
	l := openLoop{rate: 1000, conns: 2, data: dataset{10, 10}}
	latencies, err := l.run(t.Context(), addr, "", func(ctx context.Context) error {
		defer close(resume)
		<-received
		return sleep(ctx, pause)
	})
	if longest := quantile(latencies, 1); err != nil || len(latencies) < 50 || longest < 50 {
		t.Errorf("%d requests, the longest took %v ms; error %v", len(latencies), longest, err)
	}
}
