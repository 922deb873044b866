package modelcheck

import (
	"flag"
	"testing"
)

var large = flag.Bool("large", false, "also check the models at their large sizes, which takes minutes and gigabytes")

// NeedLarge skips the test unless the flag -large is set.
func NeedLarge(t *testing.T) {
	if !*large {
		t.Skip("needs -args -large")
	}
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
