// Package hang defines the only upper limit that tests put on real time.
package hang

import "time"

// Timeout ends a wait that would otherwise hang the test. Only a failing test waits that long, however busy
// the host is. It is below a minute, so that a default timeout such as repl-timeout cannot end the wait
// first and hide the failure.
const Timeout = 55 * time.Second
