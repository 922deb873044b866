package backup

import (
	"bytes"
	"context"
	"io"
)

// PutFile stores a small file beside the backups, where no other operation touches it.
func (s *Store) PutFile(ctx context.Context, name string, contents []byte) error {
	return s.archive.Store.Put(ctx, name, bytes.NewReader(contents), int64(len(contents)))
}

// ReadFile returns at most limit bytes of a file from [Store.PutFile]. The error wraps [io/fs.ErrNotExist] if it is
// missing.
func (s *Store) ReadFile(ctx context.Context, name string, limit int64) ([]byte, error) {
	f, err := s.archive.Store.Get(ctx, name, limit)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}
