package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
)

// scanInto writes the source, without PSYNC, as an upload: an empty RDB file, followed by a RESTORE for each key.
func scanInto(uploads []io.Writer, to targets, all shards) error {
	w := io.MultiWriter(uploads...)
	restore := func(db int, key, command []byte) error {
		if db != 0 && to.sharded() {
			return errKeyInDatabase(key, db)
		}
		_, err := uploads[to.owner(key)].Write(append(appendSelect(nil, db), command...))
		return err
	}
	file := rdb.NewWriter(w, rdb.Options{})
	file.Header()
	if err := file.End(); err != nil {
		return err
	}
	if v, err := all[0].do("FUNCTION", "DUMP"); err == nil {
		if _, err := w.Write(resp.AppendCommandString(nil, "FUNCTION", "RESTORE", v.Text(), "FLUSH")); err != nil {
			return err
		}
	} else if !isReply(err) { // the comparison finds out whether there are any
		return err
	}
	for _, sh := range all {
		if err := scanServer(restore, sh.conn); err != nil {
			return err
		}
	}
	return nil
}

// keyWriter uploads the command that restores a key.
type keyWriter func(db int, key, command []byte) error

func scanServer(w keyWriter, c *conn) error {
	counts, err := migration.Census(c.do)
	if err != nil {
		return err
	}
	for db := range counts {
		if db == 0 { // some services have no SELECT
			err = scanDatabase(w, c, db)
		} else if err = c.all([]any{"SELECT", db}); err == nil {
			err = cmp.Or(scanDatabase(w, c, db), c.all([]any{"SELECT", 0}))
		}
		if migration.Unsupported(err) {
			return refusal{err}
		} else if err != nil {
			return err
		}
	}
	return nil
}

func scanDatabase(w keyWriter, c *conn, db int) error {
	for cursor := "0"; ; {
		v, err := c.do("SCAN", cursor, "COUNT", 200)
		if err == nil && len(v.Array) != 2 {
			err = fmt.Errorf("%s: unexpected reply to SCAN", c.addr)
		}
		if err == nil {
			err = dumpKeys(w, c, db, v.Array[1].Array)
		}
		if err != nil {
			return err
		}
		if cursor = v.Array[0].Text(); cursor == "0" {
			return nil
		}
	}
}

func dumpKeys(w keyWriter, c *conn, db int, keys []resp.Value) error {
	ctx, cancel := context.WithTimeout(context.Background(), silenceTimeout)
	defer cancel()
	for _, key := range keys {
		_, _ = c.Send("PTTL", key.Str), c.Send("DUMP", key.Str) // Flush reports a broken connection
	}
	err := c.Flush(ctx)
	for i := 0; i < len(keys) && err == nil; i++ {
		var ttl, value resp.Value
		if ttl, err = c.Receive(ctx); err != nil {
			break
		}
		expires := int64(0)
		if ttl.Int >= 0 {
			expires = time.Now().UnixMilli() + ttl.Int
		}
		if value, err = c.Receive(ctx); err == nil && len(value.Str) > 0 {
			command := resp.AppendCommandString(nil, "RESTORE", keys[i].Text(), strconv.FormatInt(expires, 10), value.Text(), "REPLACE", "ABSTTL")
			if err := w(db, keys[i].Str, command); err != nil {
				return err
			}
		}
	}
	if isReply(err) {
		return refusef("%s: DUMP: %w", c.addr, err)
	}
	return err
}
