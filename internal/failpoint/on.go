//go:build failpoints

package failpoint

import "os"

// enabled is the seeded bug selected by the parent test process.
var enabled = Bug(os.Getenv("VEDETTE_MISTAKE"))

// Enabled reports whether the seeded bug m is enabled in this process.
func Enabled(m Bug) bool { return m == enabled }
