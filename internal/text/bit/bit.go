// Package bit makes a number of yes or no, for which Go has no conversion.
package bit

// Of is 1 for true and 0 for false.
func Of(b bool) int {
	if b {
		return 1
	}
	return 0
}
