package node

import (
	"strings"
	"testing"
)

// A hand-edited nodes.conf may have a byte order mark and CRLF line endings.
func TestNodesFileWithBOM(t *testing.T) {
	text := strings.Repeat("a", 40) + " 10.0.0.1:7000@17000 myself,master - 0 0 3 connected 0-5\r\nvars currentEpoch 3 lastVoteEpoch 0\r\n"
	for _, start := range []string{"", "\xef\xbb\xbf"} {
		if line, err := CheckFile([]byte(start + text)); err != nil || !IsFile([]byte(start+text)) {
			t.Errorf("%q: line %d: %v", start, line, err)
		}
	}
}
