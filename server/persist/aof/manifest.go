package aof

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Type says what a file of the manifest is for.
type Type byte

// The types, as the manifest writes them.
const (
	Base      Type = 'b'
	Increment Type = 'i'
	History   Type = 'h' // replaced, and to be deleted
)

// Entry is one file of a manifest.
type Entry struct {
	Name string // without a folder
	Seq  int64
	Type Type
}

// Manifest lists the files of an append-only file in the order they are loaded.
type Manifest struct {
	Base       Entry // Name "": none
	Increments []Entry
	History    []Entry
}

// ManifestError says which line of a manifest cannot be used.
type ManifestError struct {
	Line   int // from 1; 0: the file as a whole
	Text   string
	Says   string // what Redis says of it
	Reason string
}

func (e *ManifestError) Error() string {
	if e.Line == 0 {
		return e.Reason
	}
	return fmt.Sprintf("line %d: %s: %.200q", e.Line, e.Reason, e.Text)
}

// RedisLines returns the lines that Redis logs about it: people search for them.
func (e *ManifestError) RedisLines() []string {
	lines := []string{"*** FATAL AOF MANIFEST FILE ERROR ***"}
	if e.Line > 0 && e.Says != saysTooLong {
		lines = append(lines, fmt.Sprintf("Reading the manifest file, at line %d", e.Line), fmt.Sprintf(">>> '%.200s'", e.Text))
	}
	return append(lines, e.Says)
}

// What Redis says of manifests.
const (
	saysEmpty     = "Found an empty AOF manifest"
	saysTooLong   = "The AOF manifest file contains too long line"
	saysFormat    = "Invalid AOF manifest file format"
	saysType      = "Unknown AOF file type"
	saysPath      = "File can't be a path, just a filename"
	saysDuplicate = "Found duplicate base file information"
	saysOrder     = "Found a non-monotonic sequence number"
)

// flawedEntry is why a line cannot be used, in Redis's words and in ours.
type flawedEntry struct{ says, reason string }

func (e flawedEntry) Error() string { return e.reason }

// manifestLineMax is Redis's limit of a line, in bytes with its end.
const manifestLineMax = 1024

// ParseManifest reads a manifest. The error is a *ManifestError.
func ParseManifest(text []byte) (Manifest, error) {
	var m Manifest
	line := 0
	for raw := range bytes.Lines(text) {
		line++
		fail := func(why flawedEntry) error {
			return &ManifestError{Line: line, Text: strings.TrimRight(string(raw), "\r\n"), Says: why.says, Reason: why.reason}
		}
		if len(raw) > manifestLineMax {
			return Manifest{}, fail(flawedEntry{saysTooLong, "it is too long"})
		}
		if raw[0] == '#' {
			continue
		}
		if raw[len(raw)-1] != '\n' {
			return Manifest{}, fail(flawedEntry{saysTooLong, "the end of the line is missing: the file is cut off"})
		}
		e, err := parseEntry(strings.TrimRight(string(raw), "\r\n"))
		if err == nil {
			err = m.add(e)
		}
		if err != nil {
			why, known := err.(flawedEntry)
			if !known {
				why = flawedEntry{saysFormat, err.Error()}
			}
			return Manifest{}, fail(why)
		}
	}
	if m.empty() && len(m.History) == 0 {
		return Manifest{}, &ManifestError{Says: saysEmpty, Reason: "it names no file"}
	}
	return m, nil
}

// parseEntry reads "file NAME seq N type T". Further pairs are for later versions.
func parseEntry(line string) (e Entry, err error) {
	words, err := conf.SplitArgs(line)
	if err != nil {
		return e, err
	}
	if len(words) < 6 || len(words)%2 != 0 {
		return e, errors.New("it is not of the form: file NAME seq NUMBER type b, h or i")
	}
	for i := 0; i < len(words); i += 2 {
		value := words[i+1]
		switch strings.ToLower(words[i]) {
		case "file":
			e.Name = value
		case "seq":
			if e.Seq, err = strconv.ParseInt(value, 10, 64); err != nil || e.Seq < 1 {
				return e, errors.New("seq is not a number above 0")
			}
		case "type":
			if len(value) != 1 || !strings.Contains("bhi", value) {
				return e, flawedEntry{saysType, "the type is none of b, h and i"}
			}
			e.Type = Type(value[0])
		}
	}
	switch {
	case e.Name == "" || e.Seq == 0 || e.Type == 0:
		return e, errors.New("it lacks one of file, seq and type")
	case strings.ContainsAny(e.Name, "/\x00") || e.Name == "." || e.Name == "..":
		return e, flawedEntry{saysPath, "the file must be a name without a path"}
	}
	return e, nil
}

// add puts an entry where it belongs.
func (m *Manifest) add(e Entry) error {
	switch e.Type {
	case Base:
		if m.Base.Name != "" {
			return flawedEntry{saysDuplicate, "a second base"}
		}
		m.Base = e
	case Increment:
		if n := len(m.Increments); n > 0 && m.Increments[n-1].Seq >= e.Seq {
			return flawedEntry{saysOrder, "the increments are not in the order of seq"}
		}
		m.Increments = append(m.Increments, e)
	case History:
		m.History = append(m.History, e)
	}
	return nil
}

// empty reports whether there is nothing to load.
func (m *Manifest) empty() bool { return m.Base.Name == "" && len(m.Increments) == 0 }

// Files are the files to load, in order.
func (m *Manifest) Files() []Entry {
	var all []Entry
	if m.Base.Name != "" {
		all = append(all, m.Base)
	}
	return append(all, m.Increments...)
}

// clone is a copy that shares nothing.
func (m *Manifest) clone() Manifest {
	return Manifest{Base: m.Base, Increments: append([]Entry(nil), m.Increments...),
		History: append([]Entry(nil), m.History...)}
}

// String is the text of the file.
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
