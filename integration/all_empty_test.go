package integration

import (
	"strconv"
	"testing"
	"time"
)

// All data servers of a set without persistence crash together, and come back as containers do:
// each follows the master that the sentinels name, the master included. It is a master again, and
// the others follow it.
func TestAllComeBackEmpty(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	s.store(s.data[0], "before")
	for _, p := range s.data {
		p.Kill()
	}
	for _, p := range s.data {
		p.Args = append(p.Args, "--replicaof", "127.0.0.1", strconv.Itoa(s.first))
		p.start()
	}
	began := time.Now()
	eventually(t, func() error {
		master, err := s.agreed()
		if err != nil {
			return err
		}
		return s.followed(master)
	})
	t.Logf("one set again after %v", time.Since(began).Round(time.Millisecond))
}
