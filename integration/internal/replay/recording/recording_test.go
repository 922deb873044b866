package recording

import (
	"bytes"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// record returns a recording in which the master's link fails with the given fault at event 4.
func record(t *testing.T, fault failover.Fault) []byte {
	t.Helper()
	now, addr := time.Unix(1e9, 0), failover.Addr{Host: "10.0.0.1", Port: 6379}
	node := failover.Node{Master: "m", Addr: addr}
	form := failover.Form{Cluster: "c", Masters: []failover.Master{{Name: "m", Addr: addr, Settings: failover.DefaultSettings(1)}}}
	var file bytes.Buffer
	w := NewWriter(&file, failover.Config{ID: "s1", Now: now, Local: &failover.Agreed{}})
	w.Add(failover.Committed{At: now, Index: 1, Command: failover.Command{Body: form}})
	w.Add(failover.LinkUp{At: now, Node: node})
	w.Add(failover.PingReply{At: now, Node: node, Reply: failover.ReplyPong})
	w.Add(failover.LinkDown{At: now, Node: node, Fault: fault})
	w.Add(failover.Tick{At: now.Add(time.Second)})
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestDigestLocatesADifference(t *testing.T) {
	digest := func(fault failover.Fault) []byte {
		d, err := Digest(bytes.NewReader(record(t, fault)))
		if err != nil || Events(d) != 5 {
			t.Fatalf("%d events: %v", Events(d), err)
		}
		return d
	}
	lost := digest(failover.FaultLost)
	if at := FirstDifference(lost, digest(failover.FaultLost)); at != 0 {
		t.Errorf("equal recordings differ at event %d", at)
	}
	if at := FirstDifference(lost, digest(failover.FaultRefused)); at != 4 {
		t.Errorf("first difference at event %d, want 4", at)
	}
}

func TestTruncatedRecordingIsAnError(t *testing.T) {
	file := record(t, failover.FaultLost)
	for _, size := range []int{0, len(file) / 2, len(file) - 1} {
		if _, err := Digest(bytes.NewReader(file[:size])); err == nil {
			t.Errorf("%d of %d bytes were accepted", size, len(file))
		}
	}
}
