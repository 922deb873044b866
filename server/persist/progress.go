package persist

import "sync/atomic"

// Progress counts what has been written or read so far. Any goroutine may read it
// at any time.
type Progress struct {
	Keys       atomic.Int64 // records processed
	KeysTotal  atomic.Int64 // records expected; 0 while not known
	Bytes      atomic.Int64 // RDB bytes processed
	BytesTotal atomic.Int64 // size of the file being loaded
}
