// Package bit converts a bool to an int.
package bit

// Of returns 1 for true and 0 for false.
func Of(b bool) int {
	if b {
		return 1
	}
	return 0
}
