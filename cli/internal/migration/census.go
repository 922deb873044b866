package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// ServiceKey is the key that Amazon ElastiCache keeps writing to measure its replication. It is no application's data.
const ServiceKey = "ElastiCacheMasterReplicationTimestamp"

const (
	defaultDatabases = 16
	maxDatabases     = 1 << 14
)

// HasKeyspace reports whether a reply to INFO has the Keyspace section. Without it, nothing is known about the keys.
func HasKeyspace(text string) bool {
	return strings.Contains(text, "# Keyspace") || strings.Contains(text, ":keys=")
}

func isReply(err error) bool { return errors.As(err, new(*resp.Error)) }

// Unsupported reports whether err says that no client can use a command, as opposed to this client, or just now.
func Unsupported(err error) bool {
	reply, ok := errors.AsType[*resp.Error](err)
	return ok && reply.Prefix() == "ERR" && slices.ContainsFunc([]string{"unknown", "supported", "not allowed", "disabled"},
		func(text string) bool { return strings.Contains(strings.ToLower(reply.Error()), text) })
}

// lacksDatabase reports whether SELECT failed because there is no such database.
func lacksDatabase(err error) bool {
	return Unsupported(err) || isReply(err) && slices.ContainsFunc([]string{"out of range", "cluster mode", "DB index"},
		func(text string) bool { return strings.Contains(err.Error(), text) })
}

// Census returns the number of keys in each database that has any. A database is empty only if INFO, DBSIZE and
// SCAN agree. The connection of do has database 0 selected before and after.
func Census(do func(args ...any) (resp.Value, error)) (map[int]int64, error) {
	v, err := do("INFO")
	if err != nil {
		return nil, err
	}
	listed, counts, selected := HasKeyspace(v.Text()), map[int]int64{}, 0
	s := &server{info: info.Map(v.Text())}
	for _, db := range s.databases() {
		counts[db.index] = db.keys
	}
	for db := 0; err == nil && (!listed || db < defaultDatabases && (db == 0 || s.mode() != "cluster")); db++ {
		if db == maxDatabases {
			return nil, fmt.Errorf("INFO does not list the databases, and there are more than %d", maxDatabases)
		} else if counts[db] > 0 {
			continue
		} else if db > 0 {
			_, err = do("SELECT", db)
		}
		if lacksDatabase(err) {
			err = nil
			break
		} else if err == nil {
			selected = db
			counts[db], err = countKeys(do)
		}
	}
	if err != nil && !(listed && isReply(err)) {
		return nil, fmt.Errorf("cannot find the databases that have keys: %w", err)
	}
	if err = nil; selected != 0 {
		_, err = do("SELECT", 0)
	}
	maps.DeleteFunc(counts, func(_ int, n int64) bool { return n == 0 })
	return counts, err
}

// countKeys counts the keys of the selected database.
func countKeys(do func(args ...any) (resp.Value, error)) (n int64, err error) {
	if v, err := do("DBSIZE"); v.Int > 0 || err != nil && !isReply(err) {
		return v.Int, err
	}
	for cursor := "0"; ; {
		v, err := do("SCAN", cursor, "COUNT", 1000)
		if err != nil || len(v.Array) != 2 {
			return 0, cmp.Or(err, errors.New("unexpected reply to SCAN"))
		}
		if n, cursor = n+int64(len(v.Array[1].Array)), v.Array[0].Text(); cursor == "0" {
			return n, nil
		}
	}
}

// takeCensus finds the databases that INFO omits, and whether they can have field TTLs.
func (s *server) takeCensus(ctx context.Context) (err error) {
	if err = s.selectDB(ctx, 0); err == nil {
		s.census, err = Census(func(args ...any) (resp.Value, error) { return s.do(ctx, args...) })
	}
	if err != nil || s.listsKeys {
		return err
	}
	_, err = s.do(ctx, "HPEXPIRETIME", "vedette-migrate", "FIELDS", 1, "f")
	if s.mayHaveFieldTTLs = !Unsupported(err); isReply(err) {
		return nil
	}
	return err
}

// sample returns some keys of a database without SCAN, on which a copy may have relied too.
func (s *server) sample(ctx context.Context, db int) (keys []string, err error) {
	if err := s.selectDB(ctx, db); err != nil {
		return nil, err
	}
	replies, err := s.pipeline(ctx, slices.Repeat([][]any{{"RANDOMKEY"}}, 32))
	for _, v := range replies {
		if v.Err() == nil && !v.IsNull() && !slices.Contains(keys, v.Text()) {
			keys = append(keys, v.Text())
		}
	}
	return keys, err
}
