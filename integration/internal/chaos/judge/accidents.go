package judge

import "fmt"

// Violations of the promises about a client's accident.
const (
	NotContained   = "not-contained"
	CulpritUnnamed = "culprit-unnamed"
)

// An Accident is what became of a badly behaved client. Its effect on the other clients is judged like that of any fault.
type Accident struct {
	Kind string
	// Admitted is how many of its requests blocked a server before one was refused, and MaxAdmitted how many may.
	Admitted, MaxAdmitted int
	Refused               bool
	// Named is set if vedette status has named the culprit.
	Named bool
}

// Check returns the violated promises.
func (a Accident) Check() (violations []Violation) {
	switch {
	case a.Admitted > a.MaxAdmitted:
		violations = append(violations, Violation{NotContained, fmt.Sprintf("%s: %d requests have blocked a server; the limit is %d", a.Kind, a.Admitted, a.MaxAdmitted)})
	case a.MaxAdmitted > 0 && !a.Refused:
		violations = append(violations, Violation{NotContained, a.Kind + ": the retries were never refused"})
	}
	if !a.Named {
		violations = append(violations, Violation{CulpritUnnamed, a.Kind + ": vedette status does not name the culprit"})
	}
	return violations
}
