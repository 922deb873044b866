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

// Grade is how bad a finding is. Its number is the exit status of `vedette check`.
type Grade int

// The grades of [Finding].
const (
	Hint    Grade = iota // worth a thought
	Warning              // it will hurt one day
	Fault                // it does not start, or does not work
)

func (g Grade) String() string { return [...]string{"hint", "warning", "fault"}[g] }

// MarshalText makes JSON readable.
func (g Grade) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// Finding is something to change.
type Finding struct {
	File      string `json:"file"`
	Line      int    `json:"line"`      // 0: the file as a whole
	Directive string `json:"directive"` // what the line sets, without values: they may be secret
	Grade     Grade  `json:"grade"`
	Text      string `json:"text"`
	Remedy    string `json:"remedy"`

	// Running: it is about what runs, in the words of `vedette status`, and not about the file.
	Running bool `json:"running,omitempty"`

	lacks string // the directive whose absence it is about
}

func at(d conf.Directive, g Grade, text, remedy string) Finding {
	return Finding{File: d.Pos.File, Line: d.Pos.Line, Directive: Subject(d.Text), Grade: g, Text: text, Remedy: remedy}
}

// without marks a finding as one about a directive that is not there.
func (f Finding) without(name string) Finding {
	f.lacks = name
	return f
}

// nameMost is the longest name of a directive that is shown.
const nameMost = 40

// Subject is what a line is about: "maxmemory", "sentinel auth-pass".
func Subject(line string) string {
	words := strings.Fields(line)
	if len(words) > 1 && strings.EqualFold(words[0], "sentinel") {
		words[0] += " " + words[1]
	}
	if len(words) == 0 || len(words[0]) > nameMost {
		return ""
	}
	return words[0]
}

// Order sorts findings: what runs, then the worst first, then by file and line.
func Order(findings []Finding) {
	slices.SortStableFunc(findings, func(a, b Finding) int {
		return cmp.Or(bit.Of(b.Running)-bit.Of(a.Running), int(b.Grade-a.Grade), strings.Compare(a.File, b.File), bit.Of(a.Line == 0)-bit.Of(b.Line == 0), a.Line-b.Line)
	})
}

// Worst is the highest grade there is.
func Worst(findings []Finding) (g Grade) {
	for _, f := range findings {
		g = max(g, f.Grade)
	}
	return g
}

// linesMost bounds how many lines of a file may be unusable: a file with more is no
// configuration.
const linesMost = 100

// Read reads a file and those it includes. Lines that cannot be taken apart are findings, and
// left out.
func Read(path string) ([]conf.Directive, []Finding, error) {
	text, err := conf.ReadText(path)
	if err != nil {
		return nil, nil, err
	}
	lines := strings.Split(text, "\n")
	var findings []Finding
	for range linesMost {
		ds, err := conf.Parse(path, strings.Join(lines, "\n"))
		var bad *conf.Error
		if !errors.As(err, &bad) {
			return ds, findings, err
		}
		findings = append(findings, unusable(bad))
		if bad.Pos.File != path { // what includes it cannot be told: do without all
			for i, l := range lines {
				if f := strings.Fields(l); len(f) > 0 && strings.EqualFold(f[0], "include") {
					lines[i] = ""
				}
			}
			continue
		}
		lines[bad.Pos.Line-1] = ""
	}
	return nil, findings, errors.New("this is no configuration file")
}

// Sift has load take all directives, again and again without those it refuses, which are
// findings. It returns those that are left.
func Sift(ds []conf.Directive, load func([]conf.Directive) error) ([]conf.Directive, []Finding) {
	ds = slices.Clone(ds)
	var findings []Finding
	for len(findings) < linesMost {
		err := load(ds)
		if err == nil {
			break
		}
		var bad *conf.Error
		if !errors.As(err, &bad) {
			return ds, append(findings, Finding{Grade: Fault, Text: err.Error()})
		}
		findings = append(findings, unusable(bad))
		left := slices.DeleteFunc(slices.Clone(ds), func(d conf.Directive) bool { return d.Pos == bad.Pos })
		if len(left) == len(ds) {
			break // it is about no line that could be left out
		}
		ds = left
	}
	if slices.ContainsFunc(findings, func(f Finding) bool { return f.Directive == "sentinel monitor" }) { // that is why others name nobody
		findings = slices.DeleteFunc(findings, func(f Finding) bool {
			return strings.HasPrefix(f.Text, "No such master") && !strings.Contains(f.Text, "did you mean")
		})
	}
	return ds, findings
}

// Settle joins what the program refuses with what the rules say. A rule that finds a fault in a
// refused line knows more of it; what else rules say of such a line is void, and so is that a
// directive is missing which stands in one.
func Settle(refused, judged []Finding) []Finding {
	sameLine := func(a Finding, list []Finding, least Grade) bool {
		return a.Line > 0 && slices.ContainsFunc(list, func(b Finding) bool {
			return a.File == b.File && a.Line == b.Line && b.Grade >= least
		})
	}
	judged = slices.DeleteFunc(judged, func(f Finding) bool {
		return f.Grade < Fault && sameLine(f, refused, Fault) ||
			f.lacks != "" && slices.ContainsFunc(refused, func(r Finding) bool { return strings.EqualFold(r.Directive, f.lacks) })
	})
	refused = slices.DeleteFunc(refused, func(f Finding) bool { return sameLine(f, judged, Fault) })
	return slices.Concat(refused, judged)
}

// Unreadable is the finding of a file that Read gave up.
func Unreadable(path string, err error) Finding {
	var at *os.PathError
	if errors.As(err, &at) {
		err = at.Err
	}
	return Finding{File: path, Grade: Fault, Text: "the file cannot be read: " + err.Error(), Remedy: "The path of a redis.conf or sentinel.conf that this user may read."}
}

func unusable(bad *conf.Error) Finding {
	return Finding{File: bad.Pos.File, Line: bad.Pos.Line, Directive: Subject(bad.Text), Grade: Fault, Text: bad.Err.Error(), Remedy: remedyFor(bad)}
}

// file is what rules look at.
type file []conf.Directive

// last returns the line that counts for a directive with one of these names.
func (f file) last(names ...string) (d conf.Directive, ok bool) {
	for i := len(f) - 1; i >= 0; i-- {
		if slices.Contains(names, f[i].Name) {
			return f[i], true
		}
	}
	return d, false
}

// value is its first argument, or what counts without a line.
func (f file) value(otherwise string, names ...string) string {
	if d, ok := f.last(names...); ok && len(d.Args) > 0 {
		return d.Args[0]
	}
	return otherwise
}

// secret is a password that the file has or names a place of, "" if there is none.
func (f file) secret(name string) string {
	d, ok := f.last(name, name+"-file", name+"-env")
	if !ok || len(d.Args) != 1 {
		return ""
	}
	return passwordAt(strings.TrimPrefix(d.Name, name), d.Args[0])
}

// passwordAt reads the value of a directive of passwords, whose name may end in -file or -env. A
// place that cannot be read is a finding of the program itself.
func passwordAt(end, value string) string {
	place := passwords.Place{File: value}
	switch end {
	case "":
		return value
	case "-env":
		place = passwords.Place{Env: value}
	}
	pass, _ := place.Read()
	return pass
}

func (f file) yes(otherwise string, names ...string) bool {
	return strings.EqualFold(f.value(otherwise, names...), "yes")
}
