package modelcheck

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// NeedLarge skips the test below the full tier. A model at its large size takes minutes and gigabytes.
func NeedLarge(t *testing.T) {
	t.Helper()
	tier.Need(t, tier.Full)
}

// Verify fails the test with a counterexample if the model violates a property.
func (m Model[S]) Verify(t *testing.T) {
	t.Helper()
	m.Expect(t, "")
}

// Expect fails the test unless the first violation is that of the named property. It shows that a model
// detects a seeded bug. The counterexample is logged.
func (m Model[S]) Expect(t *testing.T, property string) {
	t.Helper()
	switch r := m.Check(); {
	case r.Violated == property:
		t.Log(r)
	case property == "":
		t.Error(r)
	default:
		t.Errorf("want a violation of %s, got: %v", property, r)
	}
}
