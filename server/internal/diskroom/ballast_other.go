//go:build !linux

package diskroom

import "os"

// allocate returns nil, because only Linux has files without a name.
func allocate(string, int64) *os.File { return nil }

func preallocate(string, int64) {}
