//go:build !linux

package growth

import "time"

// ThreadTime is the time of day: other systems do not tell what a thread has used.
func ThreadTime() time.Duration { return time.Duration(time.Now().UnixNano()) }
