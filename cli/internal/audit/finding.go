package audit

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Grade is the severity of a finding. Its numeric value is the exit status of `vedette check`.
type Grade int

// Values of [Grade].
const (
	Hint    Grade = iota // a suggestion
	Warning              // likely to cause problems eventually
	Fault                // the server will not start or not work
)

func (g Grade) String() string { return [...]string{"hint", "warning", "fault"}[g] }

// MarshalText encodes g by name.
func (g Grade) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// Finding describes a configuration problem and its remedy.
type Finding struct {
	File      string `json:"file"`
	Line      int    `json:"line"`      // 0 if the finding applies to the whole file
	Directive string `json:"directive"` // name only, since values may be secret
	Grade     Grade  `json:"grade"`
	Text      string `json:"text"`
	Remedy    string `json:"remedy"`

	// Running is set for a finding about the running process, as `vedette status` reports it, rather
	// than about the file.
	Running bool `json:"running,omitempty"`

	missing string // the directive whose absence caused the finding
}

func findingAt(d conf.Directive, g Grade, text, remedy string) Finding {
	return Finding{File: d.Pos.File, Line: d.Pos.Line, Directive: DirectiveName(d.Text), Grade: g, Text: text, Remedy: remedy}
}

// ifMissing marks f as caused by the absence of the named directive; see [Merge].
func (f Finding) ifMissing(name string) Finding {
	f.missing = name
	return f
}

// maxNameLen is the length of the longest directive name that is displayed.
const maxNameLen = 40

// DirectiveName returns the directive that a line sets, such as "maxmemory" or "sentinel auth-pass".
func DirectiveName(line string) string {
	words := strings.Fields(line)
	if len(words) > 1 && strings.EqualFold(words[0], "sentinel") {
		words[0] += " " + words[1]
	}
	if len(words) == 0 || len(words[0]) > maxNameLen {
		return ""
	}
	return words[0]
}

// Sort puts runtime findings first, then orders by descending severity, file and line.
func Sort(findings []Finding) {
	slices.SortStableFunc(findings, func(a, b Finding) int {
		return cmp.Or(bit.Of(b.Running)-bit.Of(a.Running), int(b.Grade-a.Grade), strings.Compare(a.File, b.File), bit.Of(a.Line == 0)-bit.Of(b.Line == 0), a.Line-b.Line)
	})
}

// Worst returns the highest severity among findings.
func Worst(findings []Finding) (g Grade) {
	for _, f := range findings {
		g = max(g, f.Grade)
	}
	return g
}

// maxInvalidLines is the number of invalid lines at which a file is assumed not to be a configuration
// file.
const maxInvalidLines = 100

// Read parses a file and its includes. Lines with syntax errors are skipped and returned as findings.
func Read(path string) ([]conf.Directive, []Finding, error) {
	text, err := conf.ReadText(path)
	if err != nil {
		return nil, nil, err
	}
	lines := strings.Split(text, "\n")
	var findings []Finding
	for range maxInvalidLines {
		ds, err := conf.Parse(path, strings.Join(lines, "\n"))
		var bad *conf.Error
		if !errors.As(err, &bad) {
			return ds, findings, err
		}
		findings = append(findings, parseFinding(bad))
		// The error is in an included file. We cannot tell which include line led there, so drop them
		// all.
		if bad.Pos.File != path {
			for i, l := range lines {
				if f := strings.Fields(l); len(f) > 0 && strings.EqualFold(f[0], "include") {
					lines[i] = ""
				}
			}
			continue
		}
		lines[bad.Pos.Line-1] = ""
	}
	return nil, findings, errors.New("not a configuration file")
}

// FilterValid calls load repeatedly, each time removing the directive that it rejects. It returns the
// accepted directives and a finding for each rejected one.
func FilterValid(ds []conf.Directive, load func([]conf.Directive) error) ([]conf.Directive, []Finding) {
	ds = slices.Clone(ds)
	var findings []Finding
	for len(findings) < maxInvalidLines {
		err := load(ds)
		if err == nil {
			break
		}
		var bad *conf.Error
		if !errors.As(err, &bad) {
			return ds, append(findings, Finding{Grade: Fault, Text: err.Error()})
		}
		findings = append(findings, parseFinding(bad))
		left := slices.DeleteFunc(slices.Clone(ds), func(d conf.Directive) bool { return d.Pos == bad.Pos })
		if len(left) == len(ds) {
			break // the error does not refer to a removable line
		}
		ds = left
	}
	// A rejected monitor line makes every other line for that master fail too. Omit those errors.
	if slices.ContainsFunc(findings, func(f Finding) bool { return f.Directive == "sentinel monitor" }) {
		findings = slices.DeleteFunc(findings, func(f Finding) bool {
			return strings.HasPrefix(f.Text, "No such master") && !strings.Contains(f.Text, "did you mean")
		})
	}
	return ds, findings
}

// Merge combines the loader's errors with the rules' findings. On a rejected line, a rule's Fault
// replaces the less specific loader error, and lesser findings are dropped. A directive on a rejected
// line is not also reported as missing.
func Merge(rejected, fromRules []Finding) []Finding {
	sameLine := func(a Finding, list []Finding, minGrade Grade) bool {
		return a.Line > 0 && slices.ContainsFunc(list, func(b Finding) bool {
			return a.File == b.File && a.Line == b.Line && b.Grade >= minGrade
		})
	}
	fromRules = slices.DeleteFunc(fromRules, func(f Finding) bool {
		return f.Grade < Fault && sameLine(f, rejected, Fault) ||
			f.missing != "" && slices.ContainsFunc(rejected, func(r Finding) bool { return strings.EqualFold(r.Directive, f.missing) })
	})
	rejected = slices.DeleteFunc(rejected, func(f Finding) bool { return sameLine(f, fromRules, Fault) })
	return slices.Concat(rejected, fromRules)
}

// Unreadable converts an error from [Read] into a finding.
func Unreadable(path string, err error) Finding {
	if at, ok := errors.AsType[*os.PathError](err); ok {
		err = at.Err
	}
	return Finding{File: path, Grade: Fault, Text: "the file cannot be read: " + err.Error(), Remedy: "Specify a redis.conf or sentinel.conf that the current user can read."}
}

func parseFinding(bad *conf.Error) Finding {
	return Finding{File: bad.Pos.File, Line: bad.Pos.Line, Directive: DirectiveName(bad.Text), Grade: Fault, Text: bad.Err.Error(), Remedy: remedyFor(bad)}
}

// file is a parsed configuration file, the input of every rule.
type file []conf.Directive

// last returns the last, and therefore effective, directive with one of the given names.
func (f file) last(names ...string) (d conf.Directive, ok bool) {
	for i := len(f) - 1; i >= 0; i-- {
		if slices.Contains(names, f[i].Name) {
			return f[i], true
		}
	}
	return d, false
}

// value returns the first argument of the effective directive, or fallback if there is none.
func (f file) value(fallback string, names ...string) string {
	if d, ok := f.last(names...); ok && len(d.Args) > 0 {
		return d.Args[0]
	}
	return fallback
}

// secret returns the password set by name, name-file or name-env, or "".
func (f file) secret(name string) string {
	d, ok := f.last(name, name+"-file", name+"-env")
	if !ok || len(d.Args) != 1 {
		return ""
	}
	return resolvePassword(strings.TrimPrefix(d.Name, name), d.Args[0])
}

// resolvePassword returns the password for a directive with the given suffix: "", "-file" or "-env".
// Read errors are ignored, because the loader reports them.
func resolvePassword(suffix, value string) string {
	source := passwords.Source{File: value}
	switch suffix {
	case "":
		return value
	case "-env":
		source = passwords.Source{Env: value}
	}
	pass, _ := source.Read()
	return pass
}

func (f file) yes(fallback string, names ...string) bool {
	return strings.EqualFold(f.value(fallback, names...), "yes")
}
