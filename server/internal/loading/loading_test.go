package loading

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/loop"
)

// server is a Host that records the calls, and a Player for files that hold only keys.
type server struct {
	loader.Player
	calls []string
}

func (s *server) Settings() loader.Settings    { return loader.Settings{} }
func (s *server) Replace(with *keyspace.Space) { s.record("replace", with.DB(0).Len()); with.Close() }
func (s *server) KeysLoaded()                  { s.record("keys") }
func (s *server) Ended(succeeded bool)         { s.record("ended", succeeded) }
func (s *server) ForLog(err error) error       { return err }
func (s *server) Libraries([][]byte) error     { return nil }
func (s *server) Indexes([][]byte)             {}
func (s *server) record(words ...any) {
	s.calls = append(s.calls, strings.TrimSpace(fmt.Sprintln(words...)))
}

// oneKey is an RDB file without a checksum that sets k to v.
const oneKey = "REDIS0009\xfe\x00\x00\x01k\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00"

func TestStagedLoadReplacesOnlyWhenComplete(t *testing.T) {
	for file, want := range map[string]string{
		oneKey:                 "replace 1, keys, ended true, done true",
		oneKey[:len(oneKey)-9]: "keys, ended false, done false",
	} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "dump.rdb")
			if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
				t.Fatal(err)
			}
			s, log, space := new(server), zerolog.Nop(), keyspace.New(keyspace.Options{})
			defer space.Close()
			l := &loop.Loop{Poller: netpoll.NewChannelPoller()}
			l.Init(func(t time.Time) time.Time { return t })
			r := New(s, &log, l, space)
			r.Start(Options{Source: loader.Source{Path: path}, Player: s, Staged: true, Serve: true}, func(_ Result, err error) {
				s.record("done", err == nil)
			})
			if !r.Serving() || r.InPlace() {
				t.Error("the old dataset is not served, or unsafe commands are accepted")
			}
			for r.Active() {
				synctest.Wait()
				r.Step()
			}
			if got := strings.Join(s.calls, ", "); got != want || space.DB(0).Len() != 0 {
				t.Errorf("calls %q with %d live keys, want %q and none", got, space.DB(0).Len(), want)
			}
		})
	}
}
