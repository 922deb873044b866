package judge

import (
	"slices"
	"testing"
)

func hasViolation(r *Round, name string) bool {
	return slices.ContainsFunc(r.Check(), func(v Violation) bool { return v.Name == name })
}

func TestOnlyForfeitedWritesMayBeLost(t *testing.T) {
	for second, want := range map[int]bool{7: true, 9: false, 11: false, 13: true} {
		r := &Round{NoLoss: true, Final: &Set{}, Writes: []Write{{Key: 1, Sent: at(second)}}, Forfeit: Forfeit{Separated: at(10), Stopped: at(12)}}
		if got := hasViolation(r, LostWrite); got != want {
			t.Errorf("write at second %d: violation %v, want %v", second, got, want)
		}
	}
}

func TestDeletedKeyMustNotReturn(t *testing.T) {
	for key, want := range map[int]bool{3: true, 4: false} {
		r := &Round{Final: &Set{}, Deleted: []int{2, 3}}
		r.Final.Add(key)
		if got := hasViolation(r, KeyReturned); got != want {
			t.Errorf("key %d exists: violation %v, want %v", key, got, want)
		}
	}
}
