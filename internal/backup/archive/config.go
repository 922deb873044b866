package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/backup/catalog"
	"github.com/vedette-ha/vedette/internal/backup/objects"
)

// This file stores a deployment's users and settings. Each object is complete, and is in effect from the
// time in its name until the next one's. No manifest refers to them, so versions that do not know them
// ignore them.

const (
	configDir    = "config"
	configSuffix = ".config"
	maxConfig    = 16 << 20 // stored or decompressed
)

// configHeader is the first line of an object in configDir.
type configHeader struct {
	Format    int    `json:"format"`
	Object    string `json:"object"`
	Encrypted bool   `json:"encrypted"`
	SHA256    string `json:"sha256"` // of the bytes after the line
}

// PutConfig stores the users and settings that were read at t, and returns the object's name.
func (a *Archive) PutConfig(ctx context.Context, t time.Time, content []byte) (string, error) {
	var payload bytes.Buffer
	err := newSealer(a.Keys, 1).seal(&payload, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
	if err != nil {
		return "", err
	}
	name := path.Join(configDir, NewID(t)+configSuffix)
	header, err := wrap(configHeader{Format: catalog.Format, Object: name, Encrypted: a.Keys.Encrypts(), SHA256: hexSum(payload.Bytes())})
	if err != nil {
		return "", err
	}
	return name, a.putBytes(ctx, name, append(header, payload.Bytes()...))
}

// StoredConfig is an object with users and settings.
type StoredConfig struct {
	Object string
	Time   time.Time
}

// Configs lists the stored users and settings, oldest first.
func (a *Archive) Configs(ctx context.Context) (configs []StoredConfig, err error) {
	listed, err := a.Store.List(ctx, configDir)
	for _, o := range listed {
		if t, ours := timeOf(o.Name); ours && path.Dir(o.Name) == configDir && strings.HasSuffix(o.Name, configSuffix) {
			configs = append(configs, StoredConfig{o.Name, t})
		}
	}
	return configs, err
}

// ConfigTimes returns the times of [Archive.Configs].
func (a *Archive) ConfigTimes(ctx context.Context) (times []time.Time, err error) {
	configs, err := a.Configs(ctx)
	for _, c := range configs {
		times = append(times, c.Time)
	}
	return times, err
}

// InEffect returns the index of the element of configs that was in effect at t, or -1.
func InEffect(configs []StoredConfig, t time.Time) int {
	if i := slices.IndexFunc(configs, func(c StoredConfig) bool { return c.Time.After(t) }); i >= 0 {
		return i - 1
	}
	return len(configs) - 1
}

// ReadConfig returns what [Archive.PutConfig] has stored. If the object is unusable, the error is a *Damage.
func (a *Archive) ReadConfig(ctx context.Context, object string) ([]byte, error) {
	r, err := a.Store.Get(ctx, object, maxConfig)
	var stored []byte
	if err == nil {
		defer r.Close()
		stored, err = io.ReadAll(r)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, damaged(object, errMissing)
	case errors.Is(err, objects.ErrUnreadable):
		return nil, damaged(object, err)
	case err != nil:
		return nil, err
	}
	content, err := decodeConfig(object, stored, a.Keys)
	if err != nil && !errors.Is(err, ErrNoIdentity) && !errors.Is(err, ErrWrongIdentity) {
		return nil, damaged(object, err)
	}
	return content, err
}

func decodeConfig(object string, stored []byte, keys Keys) ([]byte, error) {
	line, payload, _ := bytes.Cut(stored, []byte("\n"))
	var h configHeader
	switch err := unwrap(line, &h); {
	case err != nil:
		return nil, err
	case h.Object != object:
		return nil, fmt.Errorf("it was stored as %.80q", h.Object)
	case h.SHA256 != hexSum(payload):
		return nil, errors.New("it is truncated or altered: the checksum does not match")
	}
	o := newOpener(keys, 1)
	defer o.close()
	r, err := o.open(bytes.NewReader(payload), h.Encrypted)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, maxConfig))
}

// verifyConfigs adds the unusable objects to v. Without the key, it verifies only their checksums.
func (a *Archive) verifyConfigs(ctx context.Context, v *Verification) error {
	configs, err := a.Configs(ctx)
	if err != nil {
		return err
	}
	for _, c := range configs {
		var d *Damage
		switch _, err := a.ReadConfig(ctx, c.Object); {
		case errors.As(err, &d):
			if !d.IsMissing() { // a prune has deleted it since the listing
				v.Damaged = append(v.Damaged, d)
			}
		case errors.Is(err, ErrWrongIdentity):
			return fmt.Errorf("%s: %w", c.Object, err)
		case err != nil && !errors.Is(err, ErrNoIdentity):
			return err
		}
	}
	return nil
}

// pruneConfigs deletes the objects that had been replaced before the oldest of the kept backups. It
// deletes none unless their replacement is intact.
func (a *Archive) pruneConfigs(ctx context.Context, kept []string) error {
	configs, err := a.Configs(ctx)
	if err != nil || len(kept) == 0 {
		return err
	}
	oldest, _ := timeOf(slices.Min(kept))
	needed := InEffect(configs, oldest)
	if needed <= 0 {
		return nil
	}
	switch _, err := a.ReadConfig(ctx, configs[needed].Object); {
	case errors.As(err, new(*Damage)):
		return nil
	case err != nil && !errors.Is(err, ErrNoIdentity) && !errors.Is(err, ErrWrongIdentity):
		return err
	}
	for _, c := range configs[:needed] {
		if err := a.Store.Delete(ctx, c.Object); err != nil && !errors.Is(err, objects.ErrProtected) {
			return err
		}
	}
	return nil
}
