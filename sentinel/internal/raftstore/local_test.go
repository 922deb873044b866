package raftstore

import (
	"crypto/rand"
	"errors"
	"testing"

	"github.com/vedette-ha/vedette/failover"
)

func loadOptions(id string) LoadOptions {
	return LoadOptions{MyID: id, Initial: &failover.Agreed{}, RandomHex: func(int) string { return rand.Text() }}
}

func TestLoadKeepsOnlyItsOwnIdentity(t *testing.T) {
	disk := NewMemoryDisk()
	load := func(id string) *Local {
		l, err := Load(disk.Open(), loadOptions(id))
		check(t, err)
		return l
	}
	first := load(idA)
	check(t, first.SaveState(&failover.Agreed{Epoch: 7}))
	if l := load(""); l.Meta().ServerID() != first.Meta().ServerID() || l.State().Epoch != 7 {
		t.Errorf("after a restart: %+v", l.Meta())
	}
	if l := load(idB); l.Meta().Incarnation == first.Meta().Incarnation || l.State().Epoch != 0 {
		t.Errorf("with another myid: %+v", l.Meta())
	}
}

func TestFailedUpdateHasNoEffect(t *testing.T) {
	disk := NewMemoryDisk()
	l, err := Load(disk.Open(), loadOptions(idA))
	check(t, err)
	disk.SetFull(true)
	if err := l.SaveState(&failover.Agreed{Epoch: 7}); !errors.Is(err, ErrUnwritable) || l.State().Epoch != 0 || l.Meta().Local != nil {
		t.Errorf("%v: %+v", err, l.Meta())
	}
}
