// Package generation counts the terms of no-loss operation, for the sentinels that give them out and for
// the data servers that lead in them.
//
// A reign is all terms from one SENTINEL SET no-loss yes to the next. It begins above every term that
// a server has heard of, and sentinels do not leave theirs by themselves. So a cluster of sentinels
// that an operator has replaced by another cannot take the servers back, with a set that has become
// old meanwhile.
package generation

// Terms is how many terms a reign has room for.
const Terms = 1_000_000

// Of is the reign of a term.
func Of(term uint64) uint64 { return term / Terms }
