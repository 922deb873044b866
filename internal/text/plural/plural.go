// Package plural makes English words agree with a number.
package plural

import "strconv"

// Form returns one if n is 1, and many otherwise.
func Form(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// Count returns n with a regular noun: "1 replica", "2 replicas".
func Count(n int, noun string) string { return CountForm(n, noun, noun+"s") }

// CountForm returns n with the matching form: "1 index", "2 indexes".
func CountForm(n int, one, many string) string { return strconv.Itoa(n) + " " + Form(n, one, many) }
