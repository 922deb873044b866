package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
)

// directory is a Store with one file per object. Hidden files are unfinished objects.
type directory string

func (d directory) String() string { return string(d) }

// path returns the file of an object. Names come from manifests, which must not reach other files.
func (d directory) path(name string) (string, error) {
	if !filepath.IsLocal(name) {
		return "", fmt.Errorf("invalid object name %q in %s", name, d)
	}
	return filepath.Join(string(d), name), nil
}

func (d directory) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	path, err := d.path(name)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(path, atomicfile.Options{Perm: 0o600}, func(f *os.File) error {
		_, err := io.CopyN(f, io.NewSectionReader(content, 0, size), size)
		return errors.Join(err, context.Cause(ctx))
	})
}

func (d directory) Get(_ context.Context, name string, limit int64) (io.ReadCloser, error) {
	path, err := d.path(name)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if limit <= 0 {
		return f, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(f, limit), f}, nil
}

func (d directory) List(_ context.Context, dir string) (all []Object, err error) {
	err = d.walk(dir, func(name string, info fs.FileInfo) error {
		if !strings.HasPrefix(info.Name(), ".") {
			all = append(all, Object{Name: name, Size: info.Size()})
		}
		return nil
	})
	slices.SortFunc(all, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}

// walk calls visit for each file below dir. Files may disappear meanwhile.
func (d directory) walk(dir string, visit func(name string, info fs.FileInfo) error) error {
	return fs.WalkDir(os.DirFS(string(d)), dir, func(name string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && !entry.IsDir() {
			if info, err = entry.Info(); err == nil {
				err = visit(name, info)
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("list %s: %w", d, err)
		}
		return nil
	})
}

func (d directory) Delete(_ context.Context, name string) error {
	path, err := d.path(name)
	if err != nil {
		return err
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d directory) Clean(ctx context.Context, dir string, before time.Time) error {
	return d.walk(dir, func(name string, info fs.FileInfo) error {
		if strings.HasPrefix(info.Name(), ".") && info.ModTime().Before(before) {
			return d.Delete(ctx, name)
		}
		return nil
	})
}
