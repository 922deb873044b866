// Package missing notices a start without the data that were there before.
//
// A master that starts without the data it used to have is the worst accident there is: its replicas
// copy the empty data set. So a file next to the others says that there was data, and in which file. A
// server that starts without it reports that in the log and in INFO.
package missing

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/persist"
)

// The files that remember: of the RDB file, and of the append-only file. They have one line:
// how many keys, when (Unix s), and the name of the RDB file, or of the manifest.
const (
	rememberedName       = "vedette-data"
	rememberedAppendOnly = "vedette-data.aof"
)

// Notes writes and reads these files. It belongs to the server's loop.
type Notes struct {
	File string // with data, that the start lacked; "" none

	cfg      *config.Config
	log      *zerolog.Logger
	loop     *loop.Loop
	space    *keyspace.Space
	appended appendedData
}

// appendedData remembers what the append-only file holds.
type appendedData struct {
	last   rememberedData // noted; name "": nothing yet
	at     time.Duration  // when, since the server started
	soon   bool           // it has changed on purpose
	newest atomic.Pointer[rememberedData]
	disk   sync.Mutex // locked while the file is written
}

// New makes the Notes about a data set.
func New(cfg *config.Config, log *zerolog.Logger, l *loop.Loop, space *keyspace.Space) *Notes {
	return &Notes{cfg: cfg, log: log, loop: l, space: space}
}

// rememberedData is what such a file says.
type rememberedData struct {
	keys, at int64
	name     string
}

func (m *rememberedData) when() string { return time.Unix(m.at, 0).UTC().Format(time.DateTime) }

// remember writes m to file. It is called on a goroutine that may wait for the disk.
func remember(file string, m rememberedData) error {
	if old, ok := remembered(file); ok && old.name == m.name && alike(old.keys, m.keys) {
		return nil // once is enough
	}
	return persist.ReplaceFile(file, fmt.Appendf(nil, "%d %d %s\n", m.keys, m.at, m.name))
}

// alike reports whether two numbers of keys need not be told apart.
func alike(a, b int64) bool { return (a > 0) == (b > 0) && a <= 2*b && b <= 2*a }

func remembered(file string) (m rememberedData, ok bool) {
	text, err := os.ReadFile(file)
	if err != nil {
		return m, false
	}
	words := strings.SplitN(strings.TrimSuffix(string(text), "\n"), " ", 3)
	if len(words) != 3 {
		return m, false
	}
	keys, err1 := strconv.ParseInt(words[0], 10, 64)
	at, err2 := strconv.ParseInt(words[1], 10, 64)
	return rememberedData{keys, at, words[2]}, err1 == nil && err2 == nil
}

// manifestName is where the append-only file's manifest lies, seen from dir.
func (s *Notes) manifestName() string {
	return filepath.Join(s.cfg.AppendDirname, s.cfg.AppendFilename+".manifest")
}

// there reports whether dir has a file of that name.
func (s *Notes) there(name string) bool {
	_, err := os.Stat(filepath.Join(s.cfg.Dir, name))
	return err == nil
}

// NoFile warns if the server, which finds no file to load, had data. With appendonly yes only
// the append-only file counts, if it is known what that held.
func (s *Notes) NoFile() {
	c := s.cfg
	if !c.ReplicaOf.IsZero() {
		return // a replica gets everything from its master
	}
	manifest := s.manifestName()
	ofFile, known := remembered(filepath.Join(c.Dir, rememberedAppendOnly))
	ofSnapshot, _ := remembered(filepath.Join(c.Dir, rememberedName))
	switch {
	case !c.AppendOnly && s.there(manifest) && !(known && ofFile.keys == 0):
		s.startsWithout(manifest, fmt.Sprintf("There is no %s, and appendonly is no, but %s is there: "+
			"with appendonly yes the server would load it", c.DBFilename, manifest))
	case ofSnapshot.keys > 0 && !(c.AppendOnly && known):
		s.misses(ofSnapshot, "dbfilename is "+c.DBFilename)
	case ofFile.keys > 0:
		s.misses(ofFile, "appenddirname and appendfilename stand for "+manifest)
	}
}

// EmptyAppended looks at an append-only file that was loaded and has never held anything: it
// was begun by a start without the data.
func (s *Notes) EmptyAppended() {
	m, _ := remembered(filepath.Join(s.cfg.Dir, rememberedAppendOnly))
	if m.keys > 0 && s.cfg.ReplicaOf.IsZero() {
		s.startsWithout(m.name, fmt.Sprintf("%s is new and empty: the one before held %d keys on %s", m.name, m.keys, m.when()))
	}
}

// InsteadOfAppended warns of an RDB file that is loaded where there was an append-only file: it
// was restored, or is old.
func (s *Notes) InsteadOfAppended() {
	m, _ := remembered(filepath.Join(s.cfg.Dir, rememberedAppendOnly))
	if m.keys > 0 && s.there(s.cfg.DBFilename) {
		s.log.Warn().Msgf("%s, which held %d keys on %s, is not there: %s is loaded in its place", m.name, m.keys, m.when(), s.cfg.DBFilename)
	}
}

// misses reports, in the log and in INFO, that the file which m remembers is not loaded. configured
// is the file that the server looks for instead.
func (s *Notes) misses(m rememberedData, configured string) {
	text := fmt.Sprintf("%s is missing: it held %d keys on %s", m.name, m.keys, m.when())
	if s.there(m.name) {
		text = fmt.Sprintf("%s, which is not there, but %s is: it held %d keys", configured, m.name, m.keys)
	}
	s.startsWithout(m.name, text)
}

func (s *Notes) startsWithout(file, why string) {
	s.File = file
	s.log.Error().Msg("STARTING WITHOUT DATA that was here before. " + why + ". If that is not what you want, " +
		"stop this server before its replicas copy it, and restore the file. FLUSHALL or a save ends this warning")
}

// countKeys is how many keys there are in all databases.
func (s *Notes) countKeys() (keys int64) {
	for i := range s.space.Databases() {
		keys += int64(s.space.DB(i).Len())
	}
	return keys
}

// Saved notes a save that has succeeded.
func (s *Notes) Saved() {
	s.Accepted()
	file, log := filepath.Join(s.cfg.Dir, rememberedName), *s.log
	m := rememberedData{s.countKeys(), s.loop.TurnWall / 1000, s.cfg.DBFilename}
	s.loop.Go(func() {
		if err := remember(file, m); err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Debug().Err(err).Msg("The number of saved keys cannot be written to " + rememberedName)
		}
	})
}

// Appended notes how many keys the append-only file holds when that has changed by much: once a minute
// at most, since some data sets are empty now and then. Switched off, it holds nothing that could be
// missed. complete says that it holds the data set now, was that it did at some time since the start.
func (s *Notes) Appended(complete, was, atEnd bool) {
	m := &s.appended
	every := time.Minute
	if m.soon {
		every = time.Second
	}
	switch {
	case m.last.name != "" && !atEnd && s.loop.TurnMono-m.at < every:
		return
	case s.File != "": // what is missing stays known
		return
	}
	now := rememberedData{0, s.loop.TurnWall / 1000, s.manifestName()}
	switch {
	case complete && s.cfg.AppendOnly:
		now.keys = s.countKeys()
	case !was || s.cfg.AppendOnly:
		return // it has not been on, or is not complete yet
	}
	m.soon = false
	if m.last.name == now.name && alike(m.last.keys, now.keys) {
		return
	}
	m.last, m.at = now, s.loop.TurnMono
	m.newest.Store(&now)
	file := filepath.Join(s.cfg.Dir, rememberedAppendOnly)
	s.loop.Go(func() {
		m.disk.Lock()
		defer m.disk.Unlock()
		if err := remember(file, *m.newest.Load()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Debug().Err(err).Msg("The number of keys cannot be written to " + rememberedAppendOnly)
		}
	})
}

// Accepted ends the warning: the data set that is there now is the one that the server should have.
func (s *Notes) Accepted() {
	s.File = ""
	s.appended.soon = true
}
