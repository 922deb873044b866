package redistest

import (
	"regexp"
	"strconv"
	"strings"
)

var (
	idempotenceFields = regexp.MustCompile(`(?s)([*%])(\d+)(\r\n\$6\r\nlength\r\n.*?)\$13\r\nidmp-duration\r\n.*?iids-duplicates\r\n:\d+\r\n`)
	nackedField       = regexp.MustCompile(`(?s)([*%])(16|8)(\r\n\$4\r\nname\r\n.*?)\$12\r\nnacked-count\r\n:\d+\r\n`)
)

// AsRedis7 removes from a raw reply the fields that Redis 8 added to XINFO STREAM.
func AsRedis7(reply string) string {
	if !strings.Contains(reply, "idmp-duration") {
		return reply
	}
	return withoutPairs(withoutPairs(reply, idempotenceFields, 6), nackedField, 1)
}

// withoutPairs removes the key-value pairs that follow re's third group from a raw map reply, and
// adjusts the map's length header.
func withoutPairs(reply string, re *regexp.Regexp, pairs int) string {
	return re.ReplaceAllStringFunc(reply, func(match string) string {
		m := re.FindStringSubmatch(match)
		n, _ := strconv.Atoi(m[2])
		if n -= pairs; m[1] == "*" {
			n -= pairs
		}
		return m[1] + strconv.Itoa(n) + m[3]
	})
}
