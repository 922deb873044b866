package integration

import (
	"strconv"
	"testing"
	"time"
)

// All data servers of a replica set without persistence crash together. As in a container deployment,
// each restarts as a replica of the master that the sentinels report, including that master itself. The
// sentinels must restore a master with the others replicating from it.
func TestAllServersRestartEmpty(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	s.writeKeys(s.data[0], "before")
	for _, p := range s.data {
		p.Kill()
	}
	for _, p := range s.data {
		p.Args = append(p.Args, "--replicaof", "127.0.0.1", strconv.Itoa(s.firstPort))
		p.start()
	}
	began := time.Now()
	eventually(t, func() error {
		master, err := s.agreedMaster()
		if err != nil {
			return err
		}
		return s.checkTopology(master)
	})
	t.Logf("replica set recovered after %v", time.Since(began).Round(time.Millisecond))
}
