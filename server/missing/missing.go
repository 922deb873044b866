// Package missing detects that a server has started without its previous data.
//
// A master that restarts empty is especially dangerous, because its replicas then sync the empty
// dataset. A marker file in the data directory therefore records that data existed, and in which file.
// If that file is absent at startup, the server reports it in the log and in INFO.
package missing

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// The marker files for the RDB file and the AOF. Each has one line: the key count, the time in Unix
// seconds, and the name of the RDB file or AOF manifest.
const (
	rdbMarkerName = "vedette-data"
	aofMarkerName = "vedette-data.aof"
)

// Notes reads and writes the marker files. It is owned by the event loop.
type Notes struct {
	File string // data file that was missing at startup, or ""

	cfg   *config.Config
	log   *zerolog.Logger
	loop  *loop.Loop
	space *keyspace.Space
	aof   aofMarkerState
	age   *rdbAge // a pointer, because Notes must stay comparable

	rdbFile, aofFile markerFile
}

// aofMarkerState tracks updates to the AOF's marker file.
type aofMarkerState struct {
	last marker        // last marker recorded; name is "" if there is none
	at   time.Duration // when it was recorded, relative to server start
	// expedite updates the marker before the usual interval has passed, because the dataset was changed
	// deliberately.
	expedite bool
}

// New returns a Notes, which maintains the marker files that record whether the keyspace had data.
func New(cfg *config.Config, log *zerolog.Logger, l *loop.Loop, space *keyspace.Space) *Notes {
	s := &Notes{cfg: cfg, log: log, loop: l, space: space, age: new(rdbAge)}
	s.Watch(durable.NewSet(log))
	return s
}

// Watch makes the marker files part of files, whose checks retry and report their writes. Call it before
// the first write.
func (s *Notes) Watch(files *durable.Set) {
	register := func(name string) markerFile {
		return markerFile{name: name, file: files.File(durable.FileOptions{Name: "marker file " + name, Perm: 0o644, Optional: true, Shared: true})}
	}
	s.rdbFile, s.aofFile = register(rdbMarkerName), register(aofMarkerName)
	s.age.file = register(staleMarkerName).file
}

// marker is the content of a marker file.
type marker struct {
	keys, at int64
	name     string
}

func (m *marker) timestamp() string { return time.Unix(m.at, 0).UTC().Format(time.DateTime) }

// markerFile is a marker file, with what this process last recorded in it.
type markerFile struct {
	name string
	file *durable.File
	last marker
}

// record writes m in the background, unless f already names the same data file with a similar key count.
func (s *Notes) record(f *markerFile, m marker) {
	path := filepath.Join(s.cfg.Dir, f.name)
	if path == f.file.Path() && f.last.name == m.name && similarCounts(f.last.keys, m.keys) {
		return
	}
	f.last = m
	f.file.Put(path, fmt.Appendf(nil, "%d %d %s\n", m.keys, m.at, m.name))
	s.loop.Go(func() { _ = f.file.Flush() }) // a failure is reported and retried
}

// similarCounts reports whether two key counts are within a factor of two.
func similarCounts(a, b int64) bool { return (a > 0) == (b > 0) && a <= 2*b && b <= 2*a }

func readMarker(file string) (m marker, ok bool) {
	text, err := os.ReadFile(file)
	if err != nil {
		return m, false
	}
	fields := strings.SplitN(strings.TrimSuffix(string(text), "\n"), " ", 3)
	if len(fields) != 3 {
		return m, false
	}
	keys, err1 := strconv.ParseInt(fields[0], 10, 64)
	at, err2 := strconv.ParseInt(fields[1], 10, 64)
	return marker{keys, at, fields[2]}, err1 == nil && err2 == nil
}

// manifestName returns the path of the AOF manifest, relative to the data directory.
func manifestName(c *config.Config) string {
	return filepath.Join(c.AppendDirname, c.AppendFilename+".manifest")
}

// fileExists reports whether the data directory contains the named file.
func (s *Notes) fileExists(name string) bool {
	_, err := os.Stat(filepath.Join(s.cfg.Dir, name))
	return err == nil
}

// NoFile is called when startup finds no file to load, and warns if the server previously had data.
// With appendonly yes, the AOF marker takes precedence if it exists.
func (s *Notes) NoFile() {
	c := s.cfg
	if !c.ReplicaOf.IsZero() {
		return // a replica gets everything from its master
	}
	manifest := manifestName(c)
	aofMarker, known := readMarker(filepath.Join(c.Dir, aofMarkerName))
	rdbMarker, _ := readMarker(filepath.Join(c.Dir, rdbMarkerName))
	switch {
	case !c.AppendOnly && s.fileExists(manifest) && !(known && aofMarker.keys == 0):
		s.warnEmptyStart(manifest, fmt.Sprintf("There is no %s, and appendonly is no, but %s exists: "+
			"with appendonly yes the server would load it", c.DBFilename, manifest))
	case rdbMarker.keys > 0 && !(c.AppendOnly && known):
		s.reportMissing(rdbMarker, "dbfilename is "+c.DBFilename)
	case aofMarker.keys > 0:
		s.reportMissing(aofMarker, "appenddirname and appendfilename point to "+manifest)
	}
}

// EmptyAppended is called after loading an AOF that has never held data. It warns if the marker shows
// that an earlier AOF did, meaning that a previous startup was already missing its data.
func (s *Notes) EmptyAppended() {
	m, _ := readMarker(filepath.Join(s.cfg.Dir, aofMarkerName))
	if m.keys > 0 && s.cfg.ReplicaOf.IsZero() {
		s.warnEmptyStart(m.name, fmt.Sprintf("%s is new and empty: the previous AOF held %d keys on %s", m.name, m.keys, m.timestamp()))
	}
}

// InsteadOfAppended warns that an RDB file is being loaded although the server used to have an AOF. The
// RDB file is either a restored backup or stale.
func (s *Notes) InsteadOfAppended() {
	m, _ := readMarker(filepath.Join(s.cfg.Dir, aofMarkerName))
	if m.keys > 0 && s.fileExists(s.cfg.DBFilename) {
		s.log.Warn().Msgf("%s, which held %d keys on %s, is missing: loading %s instead", m.name, m.keys, m.timestamp(), s.cfg.DBFilename)
	}
}

// reportMissing reports, in the log and in INFO, that the file named by m was not loaded. configured
// describes the file that the server looked for.
func (s *Notes) reportMissing(m marker, configured string) {
	text := fmt.Sprintf("%s is missing: it held %d keys on %s", m.name, m.keys, m.timestamp())
	if s.fileExists(m.name) {
		text = fmt.Sprintf("%s, which does not exist, but %s does: it held %d keys", configured, m.name, m.keys)
	}
	s.warnEmptyStart(m.name, text)
}

func (s *Notes) warnEmptyStart(file, reason string) {
	s.File = file
	s.log.Error().Msg("STARTING WITHOUT DATA that was here before. " + reason + ". If that is not what you want, " +
		"stop this server before its replicas sync from it, and restore the file. FLUSHALL or a save clears this warning")
}

// countKeys returns the number of keys in all databases.
func (s *Notes) countKeys() (keys int64) {
	for i := range s.space.Databases() {
		keys += int64(s.space.DB(i).Len())
	}
	return keys
}

// Saved records in the marker file that an RDB file was saved, so that a later startup can detect its
// loss.
func (s *Notes) Saved() {
	s.Accepted()
	s.record(&s.rdbFile, marker{s.countKeys(), s.loop.TurnWall / 1000, s.cfg.DBFilename})
}

// Appended updates the AOF marker when the key count has changed significantly. Updates are limited to
// one per minute, because some datasets are frequently empty. A disabled AOF is recorded as having no
// keys. complete is true if the AOF holds the dataset now, and wasComplete if it has at any time since
// startup.
func (s *Notes) Appended(complete, wasComplete, shuttingDown bool) {
	if complete && s.cfg.AppendOnly {
		s.recordStaleRDB()
	}
	m := &s.aof
	interval := time.Minute
	if m.expedite {
		interval = time.Second
	}
	switch {
	case m.last.name != "" && !shuttingDown && s.loop.TurnMono-m.at < interval:
		return
	// A data file was missing at startup. Keep the marker, which is the record of that.
	case s.File != "":
		return
	}
	now := marker{0, s.loop.TurnWall / 1000, manifestName(s.cfg)}
	switch {
	case complete && s.cfg.AppendOnly:
		now.keys = s.countKeys()
	case !wasComplete || s.cfg.AppendOnly:
		return // the AOF was never enabled, or is not complete yet
	}
	m.expedite = false
	if m.last.name == now.name && similarCounts(m.last.keys, now.keys) {
		return
	}
	m.last, m.at = now, s.loop.TurnMono
	s.record(&s.aofFile, now)
}

// Accepted clears the warning about a data file that was missing at startup, accepting the current
// dataset as the intended one.
func (s *Notes) Accepted() {
	s.File = ""
	s.aof.expedite = true
	s.noticeRDB()
}
