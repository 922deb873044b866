//go:build !linux

package bulkio

import "os"

// isLastReference is false, because only Linux can tell whether a file is open elsewhere.
func isLastReference(*os.File) bool { return false }
