// Package info parses INFO replies from Redis and compatible servers. The input is untrusted, so the
// size of the result is bounded. Callers interpret most fields themselves.
package info

import (
	"net"
	"strconv"
	"strings"
)

const (
	Longest      = 1 << 20 // maximum bytes parsed; a full INFO reply is about 10 kB
	maxLineBytes = 4 << 10 // longer lines are skipped
	maxFields    = 1 << 14
)

// Field is one line, "name:value".
type Field struct{ Name, Value string }

// Parse returns the fields in order, skipping section headers and malformed lines.
func Parse(text string) []Field {
	text = text[:min(len(text), Longest)]
	fields := make([]Field, 0, min(strings.Count(text, "\n")+1, maxFields))
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ":")
		if ok && name != "" && len(line) <= maxLineBytes {
			if fields = append(fields, Field{name, value}); len(fields) == maxFields {
				break
			}
		}
	}
	return fields
}

// Map returns the fields by name. For duplicate names, the last value wins.
func Map(text string) map[string]string {
	m := map[string]string{}
	for _, f := range Parse(text) {
		m[f.Name] = f.Value
	}
	return m
}

// Pairs parses a value such as "a=1,b=2".
func Pairs(value string) map[string]string {
	m := map[string]string{}
	for pair := range strings.SplitSeq(value, ",") {
		name, v, _ := strings.Cut(pair, "=")
		m[name] = v
	}
	return m
}

// Numbered reports whether the field's name is prefix followed by a number, such as slave0 or db15.
func (f Field) Numbered(prefix string) bool {
	n, ok := strings.CutPrefix(f.Name, prefix)
	if !ok {
		return false // the common case
	}
	_, err := strconv.ParseUint(n, 10, 31)
	return err == nil
}

// Replica is a replica as its master's INFO shows it.
type Replica struct {
	Host, Port string
	Online     bool  // the initial sync is complete
	Offset     int64 // acknowledged replication offset; -1 if unknown
	Lag        int64 // seconds since the last acknowledgment
}

// Addr is host:port.
func (r Replica) Addr() string { return net.JoinHostPort(r.Host, r.Port) }

// Replica parses "slave0:ip=…,port=…,state=…,offset=…,lag=…" and the pre-2.8 form
// "slave0:ip,port,state". ok is false for other fields, and for the RDB channel of Valkey's
// dual-channel replication.
func (f Field) Replica() (r Replica, ok bool) {
	if !f.Numbered("slave") {
		return r, false
	}
	if !strings.Contains(f.Value, "=") {
		old := strings.Split(f.Value, ",")
		if len(old) < 2 {
			return r, false
		}
		return Replica{Host: old[0], Port: old[1], Online: len(old) > 2 && old[2] == "online", Offset: -1}, true
	}
	p := Pairs(f.Value)
	r = Replica{Host: p["ip"], Port: p["port"], Online: p["state"] == "online", Offset: Int(p["offset"], -1), Lag: Int(p["lag"], 0)}
	return r, p["type"] != "rdb-channel"
}

// Keys reads "db0:keys=…,expires=…,avg_ttl=…". ok is false for other fields.
func (f Field) Keys() (keys, expiring int64, ok bool) {
	if !f.Numbered("db") {
		return 0, 0, false
	}
	p := Pairs(f.Value)
	return Int(p["keys"], 0), Int(p["expires"], 0), true
}

// Int parses a decimal integer, returning fallback if text is invalid.
func Int(text string, fallback int64) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return fallback
	}
	return n
}
