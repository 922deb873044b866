package indexes

import (
	"bytes"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// idleHost is a master whose clock stands still.
type idleHost struct{ Host }

func (idleHost) Mono() time.Duration { return 0 }
func (idleHost) Loading() bool       { return false }
func (idleHost) MayDelete() bool     { return true }

// A bug that makes indexing panic costs the documents that trigger it, and the rebuild terminates.
func TestPanicWhileIndexingIsAFailure(t *testing.T) {
	space, log := keyspace.New(keyspace.Options{Databases: 1}), zerolog.Nop()
	defer space.Close()
	for key, text := range map[string]string{"good": `{"t":"a"}`, "bad": `{"t":`} { // no command stores invalid JSON
		if err := space.DB(DB).SetBlob([]byte(key), keyspace.JSON, keyspace.Raw, []byte(text), keyspace.SetOpt{}); err != nil {
			t.Fatal(err)
		}
	}
	s := New(idleHost{}, space, config.New(), &log)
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
