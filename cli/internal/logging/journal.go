package logging

import (
	"bytes"
	"fmt"
	"io"
	"log/syslog"
	"os"
	"syscall"

	"github.com/rs/zerolog"
)

// journalWriter begins each line with its priority, which systemd's journal removes and records: see
// sd-daemon(3). Each write must consist of whole lines.
type journalWriter struct {
	out   io.Writer
	plain zerolog.Level // of what is written without a level
}

// withPriorities returns a writer that adds priorities if out is the journal, and otherwise out.
func withPriorities(out io.Writer, plain zerolog.Level) io.Writer {
	if isJournal(out) {
		return journalWriter{out, plain}
	}
	return out
}

// Errors returns a writer for the message with which a process fails. The journal records its lines as errors.
func Errors(out io.Writer) io.Writer { return withPriorities(out, zerolog.ErrorLevel) }

// isJournal compares out with JOURNAL_STREAM, which a process also inherits if its output is redirected.
func isJournal(out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	return os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}

func (w journalWriter) Write(text []byte) (int, error) { return w.WriteLevel(w.plain, text) }

// WriteLevel implements [zerolog.LevelWriter].
func (w journalWriter) WriteLevel(level zerolog.Level, text []byte) (int, error) {
	var lines []byte
	for line := range bytes.Lines(text) {
		lines = fmt.Appendf(lines, "<%d>%s", journalPriority(level), line)
	}
	if _, err := w.out.Write(lines); err != nil {
		return 0, err
	}
	return len(text), nil
}

func journalPriority(level zerolog.Level) syslog.Priority {
	switch level {
	case zerolog.TraceLevel, zerolog.DebugLevel:
		return syslog.LOG_DEBUG
	case zerolog.InfoLevel:
		return syslog.LOG_INFO
	case zerolog.WarnLevel, zerolog.NoLevel:
		return syslog.LOG_WARNING
	}
	return syslog.LOG_ERR
}
