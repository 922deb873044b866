package rdb

import "regexp"

var serverTable = regexp.MustCompile(`(^|[^\w.])server\s*[.\[]`)

// UsesServerTable reports whether the code of a function library seems to use Lua's table server, which Redis lacks.
func UsesServerTable(code []byte) bool { return serverTable.Match(code) }
