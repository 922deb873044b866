package objects

import (
	"context"
	"errors"
	"io"
	"path"
	"time"
)

// Machine reads the files of another machine.
type Machine interface {
	// List returns the sizes of the files below a directory, by relative path, without hidden ones.
	List(ctx context.Context, dir string) (map[string]int64, error)
	// Open is like [Store.Get] for a path.
	Open(ctx context.Context, path string, limit int64) (io.ReadCloser, error)
}

// remote is a directory of another machine. It can only be read.
type remote struct {
	Machine
	host, root string
}

// OpenRemote returns the directory root of the machine with the given name.
func OpenRemote(m Machine, name, root string) Store { return &remote{m, name, root} }

var errReadOnly = errors.New("it can be changed only on that host")

func (r *remote) String() string { return r.host + ":" + r.root }

func (r *remote) Get(ctx context.Context, name string, limit int64) (_ io.ReadCloser, err error) {
	defer annotate(&err, "read", r, name)
	if err := checkCall(ctx, name); err != nil {
		return nil, err
	}
	return r.Open(ctx, path.Join(r.root, name), limit)
}

func (r *remote) List(ctx context.Context, dir string) (all []Object, err error) {
	defer annotate(&err, "list", r, dir)
	prefix, err := dirPrefix(dir)
	if err != nil {
		return nil, err
	}
	sizes, err := r.Machine.List(ctx, path.Join(r.root, prefix))
	for name, size := range sizes {
		all = append(all, Object{prefix + name, size})
	}
	sortByName(all)
	return all, err
}

func (r *remote) Put(_ context.Context, name string, _ io.ReaderAt, _ int64) error {
	return r.refuse("write", name)
}

func (r *remote) Delete(_ context.Context, name string) error { return r.refuse("delete", name) }

func (r *remote) Clean(_ context.Context, dir string, _ time.Time) error {
	return r.refuse("clean", dir)
}

func (r *remote) refuse(op, name string) error {
	err := errReadOnly
	annotate(&err, op, r, name)
	return err
}
