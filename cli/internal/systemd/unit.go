package systemd

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

// maxUnitBytes bounds what is read of a unit file.
const maxUnitBytes = 64 << 10

// Unit holds the settings of a unit file in order, without its comments. The zero value is an empty unit.
type Unit struct{ options []*unit.UnitOption }

// UnitDirs returns the directories of system units, in order of precedence.
func UnitDirs() []string {
	return []string{"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"}
}

// ParseUnit parses a unit file or a drop-in. Unlike systemd, it rejects a line that exceeds 2048 bytes, and
// then returns the settings before that line.
func ParseUnit(text []byte) (Unit, error) {
	// The library takes a comment within a continued line for part of the value, and continues a comment that
	// ends with a backslash. systemd does neither.
	text = commentLine.ReplaceAll(text, nil)
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")) // it continues a line only before LF
	text = logicalLine.ReplaceAllFunc(text, func(line []byte) []byte {
		if bytes.Contains(line, []byte("=")) || bytes.HasPrefix(bytes.TrimSpace(line), []byte("[")) {
			return line
		}
		return nil // systemd ignores the line, but the library would stop at it
	})
	options, err := unit.DeserializeOptions(bytes.NewReader(text))
	for _, o := range options {
		o.Value = strings.ReplaceAll(o.Value, "\\\n", " ")
	}
	return Unit{options}, err
}

var (
	commentLine = regexp.MustCompile(`(?m)^[ \t]*[#;].*\n?`)
	logicalLine = regexp.MustCompile(`(?m)^(.*\\\n)*.*`) // a line and its continuations
)

// LoadUnit reads a unit and its drop-ins from dirs. A missing or masked unit is empty.
func LoadUnit(dirs []string, name string) (u Unit, err error) {
	var main string
	var dropIns []string
	for _, dir := range dirs {
		path := filepath.Join(dir, name)
		if _, err := os.Lstat(path); err == nil {
			main = cmp.Or(main, path)
		}
		found, _ := filepath.Glob(path + ".d/*.conf")
		dropIns = append(dropIns, found...)
	}
	if main == "" {
		return Unit{}, nil
	}
	slices.SortStableFunc(dropIns, func(a, b string) int { return cmp.Compare(filepath.Base(a), filepath.Base(b)) })
	dropIns = slices.CompactFunc(dropIns, func(a, b string) bool { return filepath.Base(a) == filepath.Base(b) })
	for _, path := range append([]string{main}, dropIns...) {
		text, err := fscheck.ReadStart(path, maxUnitBytes)
		if err != nil || path == main && len(text) == 0 {
			return Unit{}, err
		}
		part, err := ParseUnit(text)
		if err != nil {
			return Unit{}, fmt.Errorf("parse %s: %w", path, err)
		}
		u.options = append(u.options, part.options...)
	}
	return u, nil
}

// Service returns the last value of each setting in the section [Service].
func (u *Unit) Service() map[string]string {
	settings := map[string]string{}
	for _, o := range u.options {
		if o.Section == "Service" {
			settings[o.Name] = o.Value
		}
	}
	return settings
}

// Values returns every value of a setting, or nil.
func (u *Unit) Values(section, name string) (values []string) {
	for _, o := range u.options {
		if o.Section == section && o.Name == name {
			values = append(values, o.Value)
		}
	}
	return values
}

// Add appends a setting to a section, and keeps any others of that name.
func (u *Unit) Add(section, name, value string) {
	u.options = append(u.options, unit.NewUnitOption(section, name, value))
}

// Set changes the value of a setting, or adds it.
func (u *Unit) Set(section, name, value string) {
	for _, o := range slices.Backward(u.options) {
		if o.Section == section && o.Name == name {
			o.Value = value
			return
		}
	}
	u.Add(section, name, value)
}

// Remove deletes settings from a section.
func (u *Unit) Remove(section string, names ...string) {
	u.options = slices.DeleteFunc(u.options, func(o *unit.UnitOption) bool { return o.Section == section && slices.Contains(names, o.Name) })
}

// String returns the text of the unit file.
func (u *Unit) String() string {
	text, _ := io.ReadAll(unit.Serialize(u.options)) // reads from memory
	return string(text)
}
