package archive

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/vedette-ha/vedette/internal/backup/objects"
)

func newConfigArchive(t testing.TB) (a *Archive, dir string) {
	dir = t.TempDir()
	store, err := objects.Open(dir, objects.Options{})
	identity, keyErr := age.GenerateX25519Identity()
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
			if err := errors.Join(os.WriteFile(filepath.Join(dir, name), content, 0o600), a.verifyConfigs(t.Context(), &v)); err != nil || len(v.Damaged) != 1 {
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
