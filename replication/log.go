package replication

import "fmt"

// Level is a log level, named as in Redis.
type Level int

const (
	Debug Level = iota
	Verbose
	Notice
	Warning
)

// Log writes one log line. Messages match Redis's because operators and scripts search for them. Both
// the event loop and attempts call it, so it must be safe for concurrent use.
type Log func(level Level, text string)

func (l Log) printf(level Level, format string, args ...any) {
	if l != nil {
		l(level, fmt.Sprintf(format, args...))
	}
}
