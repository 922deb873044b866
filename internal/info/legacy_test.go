package info

import "testing"

func TestOlderSentinelsGetTheLastRunID(t *testing.T) {
	const want = "a:1\r\nvedette_last_run_id:x\r\nvedette_last_run:x\r\nb:2\r\n"
	if got := ForSentinel("a:1\r\nvedette_last_run:x\r\nb:2\r\n"); got != want {
		t.Errorf("got %q", got)
	}
}
