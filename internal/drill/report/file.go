package report

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
)

// WriteJSON writes v as indented JSON.
func WriteJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// WritePlan writes the result of a dry run as JSON.
func WritePlan(w io.Writer, scenario, master string, plan drill.Plan) error {
	return WriteJSON(w, struct {
		Scenario string     `json:"scenario"`
		Master   string     `json:"master"`
		Ready    bool       `json:"ready"`
		Plan     drill.Plan `json:"preflight"`
	}{scenario, master, plan.Ready(), plan})
}

// CheckExtension returns an error unless name has the extension of a supported report format.
func CheckExtension(name string) error {
	switch strings.ToLower(filepath.Ext(name)) {
	case ".json", ".html", ".txt":
		return nil
	}
	return fmt.Errorf("%s: the report must be a .json, .html or .txt file", name)
}

// Save atomically writes a report to a file, in the format that its extension selects.
func Save(name string, r *drill.Report) (err error) {
	if err := CheckExtension(name); err != nil {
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

// reportMode is world-readable, since reports contain no secrets.
const reportMode = 0o644

// Load reads a report that was saved as JSON.
func Load(name string) (*drill.Report, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	r, err := Read(text)
	if err != nil {
		return nil, fmt.Errorf("%s is not a drill report: %w", name, err)
	}
	return r, nil
}

// envelope hides a restore report from sentinels that predate restore drills. They reject it for its
// missing format version, also in their directory after a downgrade. A bare report would appear there as
// a failover drill that lost no writes.
type envelope struct {
	Wrapped *drill.Report `json:"restore_drill"`
}

// ForSentinel encodes r for SENTINEL DRILL-REPORT.
func ForSentinel(r *drill.Report) ([]byte, error) {
	if r.Restore != nil {
		return json.Marshal(envelope{r})
	}
	return json.Marshal(r)
}

// IsEnvelopeRejected reports whether err is the reply of a sentinel that predates restore drills.
func IsEnvelopeRejected(err error) bool {
	return strings.Contains(err.Error(), "unsupported format version 0")
}

// Read reads a report that [WriteJSON] or [ForSentinel] wrote.
func Read(text []byte) (*drill.Report, error) {
	var file struct {
		drill.Report
		envelope
	}
	if err := json.Unmarshal(text, &file); err != nil {
		if at, ok := errors.AsType[*json.SyntaxError](err); ok {
			return nil, fmt.Errorf("invalid JSON at byte %d: %w", at.Offset, err)
		}
		return nil, err
	}
	r := cmp.Or(file.Wrapped, &file.Report)
	if r.Format != drill.Format {
		return nil, fmt.Errorf("unsupported format version %d; expected %d", r.Format, drill.Format)
	}
	for i := range r.Rounds {
		if err := r.Rounds[i].Sound(); err != nil {
			return nil, err
		}
	}
	return r, nil
}
