// Package logging writes the log of a daemon: as JSON, as text on a terminal or in the Redis format, to a
// stream, a file, syslog or systemd's journal.
package logging

import (
	"fmt"
	"io"
	"log/syslog"
	"os"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// Settings holds the logging directives of a server or sentinel.
type Settings struct {
	Level    string // loglevel
	File     string // logfile, absolute; "" is standard output
	Syslog   bool
	Ident    string
	Facility string
}

// Log is the process's logger, with handles to the parts that change at run time.
type Log struct {
	zerolog.Logger
	level *levelFilter
	lines *redisLines // nil unless the Redis log format is used
}

// New creates the logger. It uses the Redis log format if asRedis is set, colored text on a
// terminal, and JSON otherwise.
func New(s Settings, asRedis bool, stdout io.Writer) (*Log, error) {
	out := withPriorities(stdout, zerolog.InfoLevel)
	if s.File != "" {
		f := reopeningFile{s.File}
		if err := f.check(); err != nil {
			return nil, err
		}
		out = f
	}
	l := &Log{level: &levelFilter{}}
	l.level.set(s.Level)
	var w io.Writer
	switch {
	case asRedis:
		l.lines = newRedisLines(out, os.Getpid())
		w = l.lines
	case screen.IsTerminal(out):
		shown := func(v any) string { return resp.Printable(fmt.Sprint(v)) }
		w = zerolog.ConsoleWriter{Out: out, TimeFormat: "15:04:05.000", FormatFieldValue: shown,
			FormatMessage: func(v any) string {
				if v == nil {
					return ""
				}
				return screen.Painter(true).Bold(shown(v))
			}}
	default:
		w = out
	}
	var syslogErr error
	if s.Syslog {
		var sw io.Writer
		if sw, syslogErr = newSyslog(s); syslogErr == nil {
			w = zerolog.MultiLevelWriter(w, sw)
		}
	}
	log := signals.NewLogger(filteredWriter{zerolog.MultiLevelWriter(w), l.level}).Level(zerolog.TraceLevel).Sample(l.level)
	if !asRedis {
		log = log.Hook(timestamp{})
	}
	if syslogErr != nil {
		log.Warn().Err(syslogErr).Msg("Cannot write to syslog")
	}
	l.Logger = log
	return l, nil
}

// SetLevel applies a value of loglevel. It is safe for concurrent use.
func (l *Log) SetLevel(name string) { l.level.set(name) }

// SetRole sets the role letter of the Redis log format: M, S or X. Other formats ignore it.
func (l *Log) SetRole(letter rune) {
	if l.lines != nil {
		l.lines.setRole(letter)
	}
}

// Banner writes text unformatted in the Redis log format. Other formats omit it.
func (l *Log) Banner(text string) {
	if l.lines != nil {
		l.lines.raw(text)
	}
}

// timestamp adds the time, to the millisecond, to JSON events.
type timestamp struct{}

// Run implements [zerolog.Hook].
func (timestamp) Run(e *zerolog.Event, _ zerolog.Level, _ string) {
	e.Str(zerolog.TimestampFieldName, time.Now().Format("2006-01-02T15:04:05.000Z07:00"))
}

// levelFilter drops events below a minimum level. It is safe for concurrent use.
type levelFilter struct{ min atomic.Int32 }

// Sample implements [zerolog.Sampler]. Warnings and errors are signals at every log level, so only
// [filteredWriter] drops them.
func (f *levelFilter) Sample(level zerolog.Level) bool {
	return level >= zerolog.WarnLevel || f.shows(level)
}

func (f *levelFilter) shows(level zerolog.Level) bool { return int32(level) >= f.min.Load() }

// filteredWriter drops the events below the log level.
type filteredWriter struct {
	zerolog.LevelWriter
	level *levelFilter
}

// WriteLevel implements [zerolog.LevelWriter].
func (w filteredWriter) WriteLevel(level zerolog.Level, event []byte) (int, error) {
	if !w.level.shows(level) {
		return len(event), nil
	}
	return w.LevelWriter.WriteLevel(level, event)
}

// set applies a loglevel value. Redis's debug, verbose, notice and warning map to zerolog's trace,
// debug, info and warn.
func (f *levelFilter) set(name string) {
	level := zerolog.InfoLevel
	switch name {
	case "debug":
		level = zerolog.TraceLevel
	case "verbose":
		level = zerolog.DebugLevel
	case "warning":
		level = zerolog.WarnLevel
	case "nothing":
		level = zerolog.Disabled
	}
	f.min.Store(int32(level))
}

// reopeningFile reopens the log file for each line, as Redis does, so that it can be rotated at any
// time. Lines that cannot be written are dropped.
type reopeningFile struct{ path string }

func (f reopeningFile) open() (*os.File, error) {
	return os.OpenFile(f.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
}

// check returns an error if the file is not writable.
func (f reopeningFile) check() error {
	file, err := f.open()
	if err != nil {
		return fmt.Errorf("Can't open the log file: %v", errno.Error(err))
	}
	return file.Close()
}

// Write appends one line.
func (f reopeningFile) Write(line []byte) (int, error) {
	file, err := f.open()
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.Write(line)
}

// syslogWriter sends events to syslog as plain text.
type syslogWriter struct{ w *syslog.Writer }

func newSyslog(s Settings) (io.Writer, error) {
	w, err := syslog.New(facility(s.Facility)|syslog.LOG_NOTICE, s.Ident)
	if err != nil {
		return nil, fmt.Errorf("open syslog: %w", err)
	}
	return syslogWriter{w}, nil
}

func facility(name string) syslog.Priority {
	if name == "user" {
		return syslog.LOG_USER
	}
	var n int
	if _, err := fmt.Sscanf(name, "local%d", &n); err != nil {
		return syslog.LOG_LOCAL0
	}
	return syslog.LOG_LOCAL0 + syslog.Priority(n)<<3
}

// Write logs an event without a level.
func (s syslogWriter) Write(event []byte) (int, error) {
	return s.WriteLevel(zerolog.NoLevel, event)
}

// WriteLevel logs an event at the syslog priority that corresponds to level.
func (s syslogWriter) WriteLevel(level zerolog.Level, event []byte) (int, error) {
	text := string(appendPlain(nil, event))
	var err error
	switch {
	case level <= zerolog.DebugLevel:
		err = s.w.Debug(text)
	case level == zerolog.InfoLevel:
		err = s.w.Notice(text)
	default:
		err = s.w.Warning(text)
	}
	return len(event), err
}
