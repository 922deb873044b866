package failover

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

// ignoredTTL is how long SENTINEL commands report an ignored directive. By then, sentinel.conf has been
// rewritten with the replicated settings.
const ignoredTTL = time.Hour

// ignoredDirective is a sentinel.conf directive that the replicated state overrides, with the time of
// detection.
type ignoredDirective struct {
	Edit
	at time.Time
}

// ignore records an ignored directive, replacing any earlier one for the same option.
func (m *Machine) ignore(w *watch, e Edit) {
	w.forgetIgnored(e)
	w.ignored = append(w.ignored, ignoredDirective{e, m.now()})
}

// forgetIgnored deletes the ignored directive for the option of e.
func (w *watch) forgetIgnored(e Edit) {
	w.ignored = slices.DeleteFunc(w.ignored, func(i ignoredDirective) bool {
		return strings.EqualFold(i.Option, e.Option) && (e.Option != "rename-command" || strings.EqualFold(i.Values[0], e.Values[0]))
	})
}

// Ignored returns a master's sentinel.conf directives that the replicated state overrides.
func (m *Machine) Ignored(now time.Time, name string) (lines []topology.Line) {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	for _, i := range w.ignored {
		if now.Sub(i.at) >= ignoredTTL {
			continue
		}
		line := topology.Line{Option: i.Option, Values: i.Values}
		if i.Option == "monitor" {
			line.Values = append(slices.Clone(i.Values), strconv.Itoa(w.Settings().Quorum))
			line.Instead = m.displayAddr(w.Agreed.Addr)
		} else {
			line.Values, line.Instead = w.displaySetting(i.Edit)
		}
		lines = append(lines, line)
	}
	return lines
}

// displaySetting returns the configured and the replicated value of a setting, with passwords redacted.
func (w *watch) displaySetting(e Edit) (configured []string, agreed string) {
	configured, agreed = e.Values, w.Settings().Value(e)
	if e.Option == "auth-pass" {
		configured = []string{redacted}
	}
	switch {
	case agreed == "":
		agreed = "none"
	case e.Option == "auth-pass":
		agreed = "a different password"
	}
	return configured, agreed
}

// addressLine returns the monitor directive for addr as an Edit.
func addressLine(addr Addr) Edit {
	return Edit{Option: "monitor", Values: []string{addr.Host, strconv.Itoa(addr.Port)}}
}
