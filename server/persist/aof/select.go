package aof

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
)

// AppendSelect appends the command by which a file, or the stream of replication, goes on in a database.
func AppendSelect(b []byte, db int) []byte {
	return resp.AppendCommand(b, []byte("SELECT"), strconv.AppendInt(nil, int64(db), 10))
}
