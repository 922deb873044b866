package integration

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// No-loss operation outlives its sentinels. New ones that know nothing of it change no role until
// an operator says how to go on; and once they lead, the old ones cannot take the servers back.
func TestNoLossUnderOtherSentinels(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	s.setNoLoss("yes")
	s.awaitSafe()
	s.store(s.data[0], "first")

	old := s.replaceSentinels()
	s.says("by the word of other sentinels")
	s.setNoLoss("yes")
	s.awaitSafe()
	for _, p := range old {
		p.restart()
	}
	eventually(t, func() error {
		m, err := askMap(old[0], "SENTINEL", "MASTER", setName)
		if err == nil && m["no-loss-state"] != "superseded" {
			err = errors.New(m["no-loss-state"])
		}
		return err
	})
	s.awaitSafe()
	s.store(s.data[0], "second")
	for _, p := range old {
		p.Kill()
	}

	// Nobody knows who has everything when the master dies, too.
	s.replaceSentinels()
	s.data[0].Kill()
	s.says("no-loss no")
	s.setNoLoss("no")
	master := s.awaitMaster(s.data[0])
	s.holds(master, "first")
	s.holds(master, "second")
}

// replaceSentinels starts three sentinels that know nothing in the place of those there were,
// which it returns.
func (s *set) replaceSentinels() (old []*process) {
	s.t.Helper()
	for _, p := range s.sentinels {
		p.Kill()
	}
	old, s.sentinels = s.sentinels, nil
	s.addSentinels(vedette, 3)
	return old
}

// setNoLoss switches no-loss operation on or off. It may come into force later.
func (s *set) setNoLoss(value string) {
	s.t.Helper()
	eventually(s.t, func() error {
		_, err := ask(s.sentinels[0], "SENTINEL", "SET", setName, "no-loss", value)
		if err != nil && strings.Contains(err.Error(), "NOTYET") {
			return nil
		}
		return err
	})
}

// says waits until SENTINEL WHY contains some words.
func (s *set) says(words string) {
	s.t.Helper()
	eventually(s.t, func() error {
		r, err := ask(s.sentinels[0], "SENTINEL", "WHY", setName)
		if text := strings.Join(r.strings(), "\n"); err == nil && !strings.Contains(text, words) {
			err = fmt.Errorf("WHY: %s", text)
		}
		return err
	})
}
