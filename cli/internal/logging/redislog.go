package logging

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
)

// redisLines formats zerolog events as Redis log lines:
//
//	4711:M 23 Nov 2026 15:04:05.123 * message field=value
//
// It is safe for concurrent use.
type redisLines struct {
	mu   sync.Mutex // guards out; held while one line is written
	out  zerolog.LevelWriter
	pid  int
	now  func() time.Time
	role atomic.Int32 // 'M' master, 'S' replica, 'X' sentinel, 'C' still starting
}

func newRedisLines(out io.Writer, pid int) *redisLines {
	l := &redisLines{out: zerolog.MultiLevelWriter(out), pid: pid, now: time.Now}
	l.setRole('C')
	return l
}

func (l *redisLines) setRole(c rune) { l.role.Store(c) }

// Write logs an event without a level as a warning.
func (l *redisLines) Write(event []byte) (int, error) {
	return l.WriteLevel(zerolog.NoLevel, event)
}

// WriteLevel writes one JSON-encoded zerolog event as one line.
func (l *redisLines) WriteLevel(level zerolog.Level, event []byte) (int, error) {
	line := fmt.Appendf(nil, "%d:%c %s %c ", l.pid, l.role.Load(),
		l.now().Format("02 Jan 2006 15:04:05.000"), levelSign(level))
	line = append([]byte(resp.Printable(string(appendPlain(line, event)))), '\n')
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, err := l.out.WriteLevel(level, line); err != nil {
		return 0, err
	}
	return len(event), nil
}

// raw writes text without formatting.
func (l *redisLines) raw(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, _ = io.WriteString(l.out, text) // there is nowhere to report a logging error
}

// levelSign returns Redis's level marker: . debug, - verbose, * notice, # warning.
func levelSign(level zerolog.Level) byte {
	switch level {
	case zerolog.TraceLevel:
		return '.'
	case zerolog.DebugLevel:
		return '-'
	case zerolog.InfoLevel:
		return '*'
	}
	return '#'
}

// payloadField is the log field for the payload of a Sentinel event. It is printed without its key, as
// in Redis: "+sdown master mymaster 127.0.0.1 6379".
const payloadField = "payload"

// appendPlain appends an event's message, followed by its fields as key=value. Input that is not a JSON
// object is appended verbatim.
func appendPlain(dst, event []byte) []byte {
	dec := json.NewDecoder(bytes.NewReader(event))
	dec.UseNumber()
	if t, err := dec.Token(); err != nil || t != json.Delim('{') {
		return append(dst, bytes.TrimSpace(event)...)
	}
	var message, payload, fields string
	for dec.More() {
		key, err := dec.Token()
		if err != nil {
			break
		}
		var raw json.RawMessage
		if err := dec.Decode(&raw); err != nil {
			break
		}
		switch name := key.(string); name {
		case zerolog.LevelFieldName, zerolog.TimestampFieldName:
		case zerolog.MessageFieldName:
			message = plainValue(raw)
		case payloadField:
			payload = " " + plainValue(raw)
		default:
			fields += " " + name + "=" + plainField(raw)
		}
	}
	return append(append(dst, oneLine(message+payload)...), fields...)
}

// plainValue unquotes a JSON string, and returns any other JSON value unchanged.
func plainValue(raw json.RawMessage) string {
	var s string
	if json.Unmarshal(raw, &s) == nil {
		return s
	}
	return string(raw)
}

// plainField is like plainValue, but keeps the quotes if the string is empty or contains whitespace,
// quotes or backslashes.
func plainField(raw json.RawMessage) string {
	s := plainValue(raw)
	if s == "" || strings.ContainsAny(s, " \"\\\t\r\n") {
		return string(raw)
	}
	return s
}

// oneLine escapes line breaks, so that a message cannot forge additional log lines.
func oneLine(s string) string {
	return strings.NewReplacer("\r", `\r`, "\n", `\n`).Replace(s)
}
