package migration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// tally counts the keys of one kind.
type tally struct {
	keys    int64
	example string
}

// keyStats counts the scanned keys by TYPE reply and by feature ID.
type keyStats struct{ types, features map[string]tally }

func count(m map[string]tally, kind string, db int, key string) {
	t := m[kind]
	if t.keys++; t.keys == 1 {
		t.example = fmt.Sprintf("%.100q in database %d", key, db)
	}
	m[kind] = t
}

func (t tally) String() string {
	if t.keys == 1 {
		return "the key " + t.example
	}
	return fmt.Sprintf("%d keys, such as %s", t.keys, t.example)
}

var errKeyLimit = errors.New("key limit reached")

func (c *checker) checkKeys(ctx context.Context) error {
	seen, limit := keyStats{map[string]tally{}, map[string]tally{}}, &limiter{perSecond: c.Rate}
	defer c.reportKeyFindings(seen)
	if !c.listsKeys {
		if err := c.takeCensus(ctx); isReply(err) {
			c.add(Unchecked, "keys", "", "%v", err)
		} else if err != nil {
			return err
		}
	}
	var total int64
	for _, db := range c.databases() {
		total += db.keys
		if db.fieldTTLs > 0 {
			c.requireFeature(featureByID("field-ttl"), "keys", fmt.Sprintf("%d in database %d", db.fieldTTLs, db.index))
		} else if c.hidesFieldTTLs(db.index) {
			c.add(Unchecked, "keys", fmt.Sprintf("database %d", db.index), "INFO does not say whether hashes have field TTLs, which %s lacks", c.Target)
		}
		if db.index > 0 && (c.Sharded || c.mode() == "cluster" && !c.Merge) && !c.Target.has(directiveSince("cluster-databases", "")) {
			c.add(Blocker, "keys", fmt.Sprintf("%d in database %d", db.keys, db.index), oneDatabase)
		}
	}
	for _, db := range c.databases() {
		err := c.scan(ctx, db.index, limit, func(keys []string) error {
			if c.MaxKeys > 0 && c.report.Keys >= c.MaxKeys {
				return errKeyLimit
			}
			c.report.Keys += int64(len(keys))
			c.Progress(c.report.Keys, total)
			return c.classify(ctx, seen, db.index, keys)
		})
		if err == errKeyLimit {
			c.add(Unchecked, "keys", "", "only %d of about %d keys were read", c.report.Keys, total)
			break
		} else if errors.As(err, new(*resp.Error)) {
			c.add(Unchecked, "keys", fmt.Sprintf("database %d", db.index), "%v", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// hidesFieldTTLs reports whether a database may have field TTLs that INFO does not count and the target lacks.
func (c *checker) hidesFieldTTLs(db int) bool {
	needs, line := featureByID("field-ttl").since, c.info[fmt.Sprint("db", db)]
	release, named := ReleaseOf(c.info)
	product, _ := c.product()
	counted := product == vedette || strings.Contains(line, "subexpiry=") || strings.Contains(line, "keys_with_volatile_items=")
	return !counted && !c.toVedette() && !c.Target.has(needs) && (!named || release.has(needs))
}

// unreadable is the entry in keyStats.features for keys that returned an error.
const unreadable = "unreadable"

func (c *checker) classify(ctx context.Context, seen keyStats, db int, keys []string) error {
	var commands [][]any
	if c.mode() == "cluster" {
		commands = append(commands, []any{"READONLY"}) // the node may be a replica
	}
	for _, key := range keys {
		commands = append(commands, []any{"TYPE", key})
	}
	types, err := c.pipeline(ctx, commands)
	if err != nil {
		return err
	}
	var streams [][]any
	for i, v := range types[len(types)-len(keys):] {
		if v.Err() != nil || v.Text() == "" {
			count(seen.features, unreadable, db, keys[i])
			continue
		}
		count(seen.types, v.Text(), db, keys[i])
		if v.Text() == "stream" && !c.toVedette() && !c.Target.has(featureByID("released").since) {
			streams = append(streams, []any{"XINFO", "STREAM", keys[i], "FULL", "COUNT", 1})
		}
	}
	infos, err := c.pipeline(ctx, streams)
	for i, v := range infos {
		key, ids := streams[i][2].(string), streamFeatures(v)
		if (len(ids) == 0 && fields(v)["iids-added"].Int > 0 || c.hidesStreamFeatures()) && err == nil {
			ids, err = c.dumpedFeatures(ctx, key)
		}
		for _, id := range ids {
			count(seen.features, id, db, key)
		}
	}
	return err
}

// hidesStreamFeatures reports whether reply-version omits fields of XINFO that some stream may need.
func (c *checker) hidesStreamFeatures() bool {
	version, omits := c.info["vedette_min_rdb_version"]
	return omits && info.Int(version, rdb.VersionIdempotence) >= rdb.VersionIdempotence
}

// dumpedFeatures returns the feature that a stream's RDB type shows. XINFO does not count expired idempotency IDs.
func (c *checker) dumpedFeatures(ctx context.Context, key string) ([]string, error) {
	replies, err := c.pipeline(ctx, [][]any{{"DUMP", key}})
	if err != nil {
		return nil, err
	}
	switch v := replies[0]; {
	case v.Err() != nil:
		return []string{unreadable}, nil
	case len(v.Str) > 0 && rdb.Type(v.Str[0]) == rdb.TypeStreamIdempotent:
		return []string{"idempotence"}, nil
	case len(v.Str) > 0 && rdb.Type(v.Str[0]) == rdb.TypeStreamReleased:
		return []string{"released"}, nil
	}
	return nil, nil
}

// streamFeatures returns the features that a reply of XINFO STREAM FULL shows.
func streamFeatures(v resp.Value) (ids []string) {
	if len(v.Array) == 0 {
		return []string{unreadable}
	}
	const defaultValue = 100 // default of idmp-duration and idmp-maxsize
	f := fields(v)
	if seconds, ok := f["idmp-duration"]; ok && (seconds.Int != defaultValue || f["idmp-maxsize"].Int != defaultValue || f["pids-tracked"].Int > 0) {
		ids = append(ids, "idempotence")
	}
	if slices.ContainsFunc(f["groups"].Array, func(group resp.Value) bool { return fields(group)["nacked-count"].Int > 0 }) {
		ids = append(ids, "released")
	}
	return ids
}

func (c *checker) reportKeyFindings(seen keyStats) {
	all := features()
	product, _ := c.product()
	for _, name := range slices.Sorted(maps.Keys(seen.types)) {
		subject := name + ", " + seen.types[name].String()
		switch i := slices.IndexFunc(all, func(f feature) bool { return slices.Contains(f.types, name) }); {
		case name == "none": // deleted since SCAN
		case i >= 0:
			c.requireFeature(all[i], "keys", subject)
		case product == vedette:
			c.requireFeature(featureByID("custom"), "keys", subject)
		default:
			c.add(Blocker, "keys", subject, "Vedette cannot load this type; delete these keys, or store them as another type")
		}
	}
	for _, id := range slices.Sorted(maps.Keys(seen.features)) {
		if id == unreadable {
			c.add(Unchecked, "keys", seen.features[id].String(), "the server replied with an error, for example for lack of permissions")
		} else {
			c.requireFeature(featureByID(id), "keys", seen.features[id].String())
		}
	}
}
