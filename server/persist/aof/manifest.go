package aof

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Type is the role of a file in the manifest.
type Type byte

// File types, with the letters used in the manifest.
const (
	Base      Type = 'b'
	Increment Type = 'i'
	History   Type = 'h' // superseded by a rewrite, pending deletion
)

// Entry is one file of a manifest.
type Entry struct {
	Name string // file name without a directory
	Seq  int64
	Type Type
}

// Manifest lists the files of an append-only file in the order they are loaded.
type Manifest struct {
	Base       Entry // Name is "" if there is no base file
	Increments []Entry
	History    []Entry
}

// ManifestError reports an invalid manifest.
type ManifestError struct {
	Line   int // 1-based; 0 refers to the whole file
	Text   string
	Says   string // Redis's message for this error
	Reason string
}

func (e *ManifestError) Error() string {
	if e.Line == 0 {
		return e.Reason
	}
	return fmt.Sprintf("line %d: %s: %.200q", e.Line, e.Reason, e.Text)
}

// UnknownType reports whether the line is well-formed, and has a file type that a newer version may know.
func (e *ManifestError) UnknownType() bool {
	return e.Says == msgType && !strings.ContainsFunc(e.Text, func(r rune) bool { return r < ' ' || r > '~' })
}

// RedisLines returns the lines that Redis logs for this error, which operators search for.
func (e *ManifestError) RedisLines() []string {
	lines := []string{"*** FATAL AOF MANIFEST FILE ERROR ***"}
	if e.Line > 0 && e.Says != msgTooLong {
		lines = append(lines, fmt.Sprintf("Reading the manifest file, at line %d", e.Line), fmt.Sprintf(">>> '%.200s'", e.Text))
	}
	return append(lines, e.Says)
}

// Redis's messages for invalid manifests.
const (
	msgEmpty     = "Found an empty AOF manifest"
	msgTooLong   = "The AOF manifest file contains too long line"
	msgFormat    = "Invalid AOF manifest file format"
	msgType      = "Unknown AOF file type"
	msgPath      = "File can't be a path, just a filename"
	msgDuplicate = "Found duplicate base file information"
	msgOrder     = "Found a non-monotonic sequence number"
)

// entryError describes an invalid manifest line, with Redis's message and a more specific reason.
type entryError struct{ redisMsg, reason string }

func (e entryError) Error() string { return e.reason }

// maxManifestLine is Redis's line length limit in bytes, including the newline.
const maxManifestLine = 1024

// ParseManifest reads a manifest. The error is a *ManifestError.
func ParseManifest(text []byte) (Manifest, error) {
	var m Manifest
	line := 0
	for raw := range bytes.Lines(text) {
		line++
		fail := func(entryErr entryError) error {
			return &ManifestError{Line: line, Text: strings.TrimRight(string(raw), "\r\n"), Says: entryErr.redisMsg, Reason: entryErr.reason}
		}
		if len(raw) > maxManifestLine {
			return Manifest{}, fail(entryError{msgTooLong, "the line is too long"})
		}
		if raw[0] == '#' {
			continue
		}
		if raw[len(raw)-1] != '\n' {
			return Manifest{}, fail(entryError{msgTooLong, "missing newline: the file is truncated"})
		}
		e, err := parseEntry(strings.TrimRight(string(raw), "\r\n"))
		if err == nil {
			err = m.add(e)
		}
		if err != nil {
			entryErr, known := err.(entryError)
			if !known {
				entryErr = entryError{msgFormat, err.Error()}
			}
			return Manifest{}, fail(entryErr)
		}
	}
	if m.empty() && len(m.History) == 0 {
		return Manifest{}, &ManifestError{Says: msgEmpty, Reason: "the manifest lists no files"}
	}
	return m, nil
}

// parseEntry parses "file NAME seq N type T". Unknown keys are ignored for forward compatibility.
func parseEntry(line string) (e Entry, err error) {
	args, err := conf.SplitArgs(line)
	if err != nil {
		return e, err
	}
	if len(args) < 6 || len(args)%2 != 0 {
		return e, errors.New("expected: file NAME seq NUMBER type b|h|i")
	}
	for i := 0; i < len(args); i += 2 {
		value := args[i+1]
		switch strings.ToLower(args[i]) {
		case "file":
			e.Name = value
		case "seq":
			if e.Seq, err = strconv.ParseInt(value, 10, 64); err != nil || e.Seq < 1 {
				return e, errors.New("seq must be a positive integer")
			}
		case "type":
			if len(value) != 1 || !strings.Contains("bhi", value) {
				return e, entryError{msgType, "type must be b, h or i"}
			}
			e.Type = Type(value[0])
		}
	}
	switch {
	case e.Name == "" || e.Seq == 0 || e.Type == 0:
		return e, errors.New("file, seq and type are all required")
	case strings.ContainsAny(e.Name, "/\x00") || e.Name == "." || e.Name == "..":
		return e, entryError{msgPath, "the file must be a name without a path"}
	}
	return e, nil
}

// add adds e to the manifest, checking for a duplicate base file and the sequence order.
func (m *Manifest) add(e Entry) error {
	switch e.Type {
	case Base:
		if m.Base.Name != "" {
			return entryError{msgDuplicate, "the manifest lists a second base file"}
		}
		m.Base = e
	case Increment:
		if n := len(m.Increments); n > 0 && m.Increments[n-1].Seq >= e.Seq {
			return entryError{msgOrder, "incremental files are not in seq order"}
		}
		m.Increments = append(m.Increments, e)
	case History:
		m.History = append(m.History, e)
	}
	return nil
}

// empty reports whether there is nothing to load.
func (m *Manifest) empty() bool { return m.Base.Name == "" && len(m.Increments) == 0 }

// Files returns the files to load, in order.
func (m *Manifest) Files() []Entry {
	var all []Entry
	if m.Base.Name != "" {
		all = append(all, m.Base)
	}
	return append(all, m.Increments...)
}

// clone returns a deep copy.
func (m *Manifest) clone() Manifest {
	return Manifest{Base: m.Base, Increments: append([]Entry(nil), m.Increments...),
		History: append([]Entry(nil), m.History...)}
}

// String returns the manifest in its file format.
func (m *Manifest) String() string {
	var b strings.Builder
	line := func(e Entry) {
		fmt.Fprintf(&b, "file %s seq %d type %c\n", conf.QuoteIfNeeded(e.Name), e.Seq, e.Type)
	}
	if m.Base.Name != "" {
		line(m.Base)
	}
	for _, e := range m.History {
		line(e)
	}
	for _, e := range m.Increments {
		line(e)
	}
	return b.String()
}
