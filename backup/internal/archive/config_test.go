package archive

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/backup/internal/objects"
)

func newConfigArchive(t testing.TB) (a *Archive, dir string) {
	dir = t.TempDir()
	store, err := objects.Open(dir, objects.Options{})
	identity, keyErr := age.GenerateHybridIdentity()
	if err != nil || keyErr != nil {
		t.Fatal(err, keyErr)
	}
	return &Archive{Store: store, Keys: Keys{recipients: []age.Recipient{identity.Recipient()}, identities: []age.Identity{identity}}}, dir
}

// Any changed byte and any truncation is damage, even without the key.
func TestDamagedConfig(t *testing.T) {
	a, dir := newConfigArchive(t)
	name, err := a.PutConfig(t.Context(), time.Now(), []byte("content"))
	if got, readErr := a.ReadConfig(t.Context(), name); err != nil || string(got) != "content" {
		t.Fatal(err, readErr)
	}
	a.Keys = Keys{}
	if _, err := a.ReadConfig(t.Context(), name); !errors.Is(err, ErrNoIdentity) {
		t.Errorf("without the key: %v", err)
	}
	stored, _ := os.ReadFile(filepath.Join(dir, name))
	for i := range stored {
		flipped := bytes.Clone(stored)
		flipped[i] ^= 1
		for _, content := range [][]byte{flipped, stored[:i]} {
			var v Verification
			if err := errors.Join(os.WriteFile(filepath.Join(dir, name), content, 0o600), a.verifyConfigs(t.Context(), must(a.Load(t.Context())), &v)); err != nil || len(v.Damaged) != 1 {
				t.Fatalf("byte %d: %v, %v", i, v.Damaged, err)
			}
		}
	}
}

func TestPruneKeepsTheConfigOfEachKeptTime(t *testing.T) {
	start := time.Now().Truncate(time.Hour)
	for _, c := range []struct {
		oldestKept    time.Duration
		damaged, want int
	}{{-time.Minute, -1, 4}, {0, -1, 4}, {90 * time.Minute, -1, 3}, {2 * time.Hour, -1, 2}, {9 * time.Hour, -1, 1}, {9 * time.Hour, 3, 4}} {
		a, dir := newConfigArchive(t)
		for i := range 4 {
			name, err := a.PutConfig(t.Context(), start.Add(time.Duration(i)*time.Hour), nil)
			if i == c.damaged {
				err = os.Truncate(filepath.Join(dir, name), 10)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		err := a.pruneConfigs(t.Context(), []string{NewID(start.Add(10 * time.Hour)), NewID(start.Add(c.oldestKept))})
		if left, _ := a.Configs(t.Context()); err != nil || len(left) != c.want {
			t.Errorf("%+v: left %v, %v", c, left, err)
		}
	}
}

func FuzzDecodeConfig(f *testing.F) {
	a, dir := newConfigArchive(f)
	a.Keys = Keys{}
	name, _ := a.PutConfig(f.Context(), time.Now(), []byte("content"))
	stored, _ := os.ReadFile(filepath.Join(dir, name))
	f.Add(name, stored)
	f.Fuzz(func(t *testing.T, name string, stored []byte) {
		if got, err := decodeConfig(name, stored, Keys{}); err == nil && string(got) != "content" {
			t.Errorf("accepted %q", got)
		}
	})
}

// The loss of any users and settings that a later object names is damage, unless pruning has deleted them.
func TestMissingConfigIsNoticed(t *testing.T) {
	f := newFixture(t, Keys{})
	var names []string
	for round := range 4 {
		f.write(60)
		names = append(names, must(f.PutConfig(t.Context(), f.now, []byte("{}"))))
		if round%2 == 0 {
			must(f.backUp())
		}
		f.write(60)
		check(t, f.store())
	}
	for _, name := range names {
		undo := edit(t, filepath.Join(f.dir, name), func([]byte) []byte { return nil })
		if v := must(f.Verify(t.Context(), "")); len(v.Damaged) != 1 || v.Damaged[0].Object != name || !v.Damaged[0].IsMissing() {
			t.Errorf("without %s: %v", name, v.Damaged)
		}
		undo()
	}
	must(f.Prune(t.Context(), catalog.Retention{Last: 1}, f.now, false))
	if left := must(f.Configs(t.Context())); len(left) != 2 {
		t.Errorf("pruning has left %v", left)
	}
	f.wantIntact()
}

func TestChangedKeysAreNoticed(t *testing.T) {
	a, b := newKeys(), newKeys()
	both := Keys{recipients: slices.Concat(a.recipients, b.recipients)}
	all := []Keys{{}, a, b, both}
	for i, old := range all {
		stored := must(newFixture(t, old).backUp())
		for j, keys := range all {
			if keys.DifferFrom(stored) != (i != j) {
				t.Errorf("keys %d against a backup with keys %d", j, i)
			}
		}
	}
	if both.DifferFrom(must(newFixture(t, Keys{recipients: slices.Concat(b.recipients, a.recipients)}).backUp())) {
		t.Error("the order of the keys matters")
	}
}
