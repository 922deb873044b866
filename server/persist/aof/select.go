package aof

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
)

// AppendSelect appends a SELECT command, for the AOF or the replication stream.
func AppendSelect(b []byte, db int) []byte {
	return resp.AppendCommand(b, []byte("SELECT"), strconv.AppendInt(nil, int64(db), 10))
}
