//go:build !linux

package growth

import "time"

// ThreadTime falls back to wall-clock time on platforms other than Linux.
func ThreadTime() time.Duration { return time.Duration(time.Now().UnixNano()) }
