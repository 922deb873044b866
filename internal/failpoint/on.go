//go:build failpoints

package failpoint

import "os"

// made is chosen by the test that starts this process.
var made = Mistake(os.Getenv("VEDETTE_MISTAKE"))

// Made reports whether this process makes m.
func Made(m Mistake) bool { return m == made }
