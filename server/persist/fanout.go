package persist

import (
	"errors"
	"io"
)

// ErrNoSink is returned when every sink of a Fanout has failed.
var ErrNoSink = errors.New("persist: all snapshot sinks have failed")

// Fanout is an io.Writer that duplicates writes to several sinks. It drops a sink that fails, and fails
// only when none is left.
type Fanout struct {
	sinks   []io.Writer // nil for a sink that has failed
	active  int
	onError func(i int, err error)
}

// NewFanout returns a Fanout to sinks. failed, if not nil, is called on the writing goroutine with the
// index and error of each sink that fails.
func NewFanout(failed func(i int, err error), sinks ...io.Writer) *Fanout {
	return &Fanout{sinks: append([]io.Writer(nil), sinks...), active: len(sinks), onError: failed}
}

// Write implements io.Writer. Its only error is ErrNoSink.
func (f *Fanout) Write(p []byte) (int, error) {
	for i, w := range f.sinks {
		if w == nil {
			continue
		}
		if _, err := w.Write(p); err != nil {
			f.drop(i, err)
		}
	}
	if f.active == 0 {
		return 0, ErrNoSink
	}
	return len(p), nil
}

func (f *Fanout) drop(i int, err error) {
	f.sinks[i] = nil
	f.active--
	if f.onError != nil {
		f.onError(i, err)
	}
}
