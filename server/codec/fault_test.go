package codec

import (
	"errors"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// Read converts a panic to an *rdb.Fault with a stack trace.
func TestReadReturnsPanicAsError(t *testing.T) {
	v := rdb.Value{Kind: rdb.KindHash, Elements: [][]byte{[]byte("a"), []byte("b")}}
	_, err := Read(&v, nil)
	var fault *rdb.Fault
	if !errors.As(err, &fault) || len(fault.Stack) == 0 {
		t.Errorf("got %v", err)
	}
}
