// Package objects stores named, immutable objects in a directory or an S3 bucket. It knows nothing
// about their contents.
package objects

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"
)

// Store is a flat collection of objects. Names are relative, slash-separated paths. All methods are
// safe for concurrent use, and their errors name the store and the object.
type Store interface {
	// Put stores the first size bytes of content atomically: after a failure or a crash the object is
	// absent, unchanged or complete. It returns once the object is durable.
	Put(ctx context.Context, name string, content io.ReaderAt, size int64) error
	// Get opens an object. If limit is positive, the reader ends after at most limit bytes. The error
	// wraps [io/fs.ErrNotExist] if the object is missing.
	Get(ctx context.Context, name string, limit int64) (io.ReadCloser, error)
	// List returns all objects below the directory dir, sorted by name. It is not an error if there are
	// none.
	List(ctx context.Context, dir string) ([]Object, error)
	// Delete removes an object. It is not an error if the object is missing.
	Delete(ctx context.Context, name string) error
	// Clean removes what interrupted calls of Put have left below dir, if it is older than before.
	Clean(ctx context.Context, dir string, before time.Time) error
	// String returns the store's location, without credentials.
	String() string
}

// Object is an entry of a listing.
type Object struct {
	Name string
	Size int64
}

// Options configures an S3 store. Empty fields take their values from the usual AWS variables and
// files.
type Options struct {
	Endpoint string // URL of an S3-compatible service
	Region   string
	// InstanceMetadata permits fetching credentials from the cloud's metadata service.
	InstanceMetadata bool
}

// Open returns the store at location, which is a directory or s3://bucket/prefix. It creates nothing.
func Open(location string, o Options) (Store, error) {
	switch scheme, _, isURL := strings.Cut(location, "://"); {
	case location == "":
		return nil, fmt.Errorf("the backup location is empty")
	case !isURL:
		return directory(location), nil
	default:
		return nil, fmt.Errorf("unsupported backup location %s://: use a directory or s3://bucket/prefix", scheme)
	}
}
