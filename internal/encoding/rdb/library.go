package rdb

import "regexp"

var serverTable = regexp.MustCompile(`(^|[^\w.])server\s*[.\[]`)

// UsesServerTable reports whether a function library appears to use the Lua global `server`, which
// Redis does not define.
func UsesServerTable(code []byte) bool { return serverTable.Match(code) }
