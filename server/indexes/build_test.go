package indexes

import (
	"bytes"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// stubHost is a fake master with a frozen clock.
type stubHost struct{ Host }

func (stubHost) Mono() time.Duration { return 0 }
func (stubHost) Loading() bool       { return false }
func (stubHost) MayDelete() bool     { return true }

// A panic during indexing excludes only the offending document, and the resulting rebuild terminates.
func TestPanicWhileIndexingIsAFailure(t *testing.T) {
	space, log := keyspace.New(keyspace.Options{Databases: 1}), zerolog.Nop()
	defer space.Close()
	for key, text := range map[string]string{"good": `{"t":"a"}`, "bad": `{"t":`} { // invalid JSON, which no command could store, triggers the panic
		if err := space.DB(DB).SetBlob([]byte(key), keyspace.JSON, keyspace.Raw, []byte(text), keyspace.SetOpt{}); err != nil {
			t.Fatal(err)
		}
	}
	s := New(stubHost{}, space, config.New(), &log)
	defer s.Clear()
	if err := s.Define(bytes.Fields([]byte("FT.CREATE i ON JSON SCHEMA $.t TAG"))); err != nil {
		t.Fatal(err)
	}
	for s.Busy() {
		s.Step()
	}
	if ix := s.all[0]; ix.Len() != 1 || ix.Failures.Key != "bad" || ix.Failures.Text != errPoisoned.Error() {
		t.Errorf("%d documents, failures: %+v", ix.Len(), ix.Failures)
	}
}
