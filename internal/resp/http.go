package resp

import (
	"bytes"
	"time"
)

// IsHTTP reports whether an unknown command name is the start of an HTTP request or header. This
// detects cross-protocol scripting, where a web page makes a browser send commands in a request body.
func IsHTTP(word []byte) bool {
	return bytes.EqualFold(word, []byte("POST")) || bytes.EqualFold(word, []byte("Host:"))
}

// HTTPWarning is Redis's log message for a request detected by [IsHTTP]; %s is the client's address.
const HTTPWarning = "Possible SECURITY ATTACK detected. It looks like somebody is sending POST or Host: commands to Redis. " +
	"This is likely due to an attacker attempting to use Cross Protocol Scripting to compromise your Redis instance. " +
	"Connection from %s aborted."

// HTTPWarningPeriod is the minimum interval between two [HTTPWarning] log lines.
const HTTPWarningPeriod = time.Minute
