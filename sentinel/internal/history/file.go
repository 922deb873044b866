package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/internal/topology"
)

const (
	fileVersion  = 1
	maxFileBytes = 64 << 20
	// maxSavedSets bounds the file, and the time for which a snapshot occupies the event loop.
	maxSavedSets = 100
	// The file is written at shutdown, every chartSaveInterval, and within timelineSaveInterval of a change.
	chartSaveInterval, timelineSaveInterval = 5 * time.Minute, 30 * time.Second
)

// savedHistory is the JSON content of the file.
type savedHistory struct {
	Version int        `json:"version"`
	Sets    []SavedSet `json:"sets"`
}

// SavedSet is the stored form of a Set. It shares no mutable memory with the Set.
type SavedSet struct {
	Name     string            `json:"name"`
	Timeline topology.Timeline `json:"timeline"`
	Charts   []byte            `json:"charts"`
}

// File saves the history, so that it survives a restart. Losing it is harmless. A nil File saves nothing.
type File struct {
	path string
	file *durable.File
}

// NewFile returns the file at path, which it registers in files.
func NewFile(path string, files *durable.Set) *File {
	return &File{path, files.File(durable.FileOptions{Name: "file of charts and changes", Perm: 0o600, Optional: true, NoSync: true})}
}

// Load adds the saved history to s. A missing file is not an error.
func (h *File) Load(s *Store) error {
	saved, err := h.read()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, one := range saved.Sets {
		set := s.Of(one.Name)
		set.changes, _ = topology.Timeline{}.Merge(one.Timeline...)
		_ = set.Charts.UnmarshalBinary(one.Charts) // leaves the charts empty
	}
	return nil
}

func (h *File) read() (saved savedHistory, err error) {
	in, err := os.Open(h.path)
	if err != nil {
		return saved, err
	}
	defer in.Close()
	if err = json.NewDecoder(io.LimitReader(in, maxFileBytes)).Decode(&saved); err == nil && saved.Version != fileVersion {
		err = fmt.Errorf("unknown version %d", saved.Version)
	}
	return saved, err
}

// Save writes the file, unless the sentinel has not even learned its masters yet.
func (h *File) Save(sets []SavedSet) {
	if h != nil && len(sets) > 0 {
		text, _ := json.Marshal(savedHistory{fileVersion, sets}) // Merge has checked the times
		_ = h.file.Write(h.path, text)                           // a failed write is reported and retried
	}
}

// Run saves the history periodically until ctx is canceled. snapshot calls [Store.Snapshot] on the goroutine that
// owns the store.
func (h *File) Run(ctx context.Context, snapshot func(ctx context.Context, always bool) []SavedSet) {
	for savedAt := time.Now(); h != nil; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(timelineSaveInterval):
		}
		if sets := snapshot(ctx, time.Since(savedAt) >= chartSaveInterval); sets != nil {
			h.Save(sets)
			savedAt = time.Now()
		}
	}
}
