//go:build race

package growth

// raced is whether the race detector watches: it changes what things cost.
const raced = true
