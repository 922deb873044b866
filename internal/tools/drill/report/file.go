package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/tools/drill"
)

// WriteJSON writes a report, or what contains one, as one object.
func WriteJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// WritePlan writes what a dry run came to.
func WritePlan(w io.Writer, scenario, master string, plan drill.Plan) error {
	return WriteJSON(w, struct {
		Scenario string     `json:"scenario"`
		Master   string     `json:"master"`
		Ready    bool       `json:"ready"`
		Plan     drill.Plan `json:"preflight"`
	}{scenario, master, plan.Ready(), plan})
}

// KnownFile is an error if no kind of report belongs to the end of a file's name.
func KnownFile(name string) error {
	switch strings.ToLower(filepath.Ext(name)) {
	case ".json", ".html", ".txt":
		return nil
	}
	return fmt.Errorf("%s: a report is a .json, .html or .txt file", name)
}

// Save writes a report to a file, as the end of its name asks for. A file that is there is
// replaced at once or not at all.
func Save(name string, r *drill.Report) (err error) {
	if err := KnownFile(name); err != nil {
		return err
	}
	err = atomicfile.Write(name, atomicfile.Options{Perm: reportMode}, func(f *os.File) error {
		switch strings.ToLower(filepath.Ext(name)) {
		case ".json":
			return WriteJSON(f, r)
		case ".html":
			return Page(f, r)
		}
		_, err := f.WriteString(Text(r))
		return err
	})
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// reportMode lets others read it: there are no secrets in a report.
const reportMode = 0o644

// Load reads a report that was saved as JSON.
func Load(name string) (*drill.Report, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	r, err := Read(text)
	if err != nil {
		return nil, fmt.Errorf("%s is no report of a drill: %w", name, err)
	}
	return r, nil
}

// Read reads a report that [WriteJSON] wrote.
func Read(text []byte) (*drill.Report, error) {
	var r drill.Report
	if err := json.Unmarshal(text, &r); err != nil {
		var at *json.SyntaxError
		if errors.As(err, &at) {
			return nil, fmt.Errorf("no JSON at byte %d: %w", at.Offset, err)
		}
		return nil, err
	}
	if r.Format != drill.Format {
		return nil, fmt.Errorf("its format is %d; this program reads %d", r.Format, drill.Format)
	}
	for i := range r.Rounds {
		if err := r.Rounds[i].Sound(); err != nil {
			return nil, err
		}
	}
	return &r, nil
}
