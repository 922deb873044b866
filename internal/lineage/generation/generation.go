// Package generation fences a replaced sentinel cluster. No-loss mode numbers successive masters with
// terms, and a generation is a fixed-size range of those terms.
//
// Each SENTINEL SET no-loss yes starts a generation above every term that a data server has seen, and
// sentinels never leave their generation on their own. A sentinel cluster that an operator has replaced
// therefore cannot regain control of the servers with its stale in-sync set.
package generation

// Size is the number of terms in one generation.
const Size = 1_000_000

// Of returns the generation that term belongs to.
func Of(term uint64) uint64 { return term / Size }
