package inspect

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/persist"
)

// TargetVersion returns the newest RDB version that a server such as "valkey-9" reads; false if it is unknown.
func TargetVersion(target string) (int, bool) {
	switch target {
	case "redis-7.0", "redis-7.2", "valkey-7.2", "valkey-8", "valkey-8.0", "valkey-8.1":
		return rdb.Version, true
	case "redis-7.4", "redis-8.0", "redis-8.2", "redis-8.4":
		return rdb.VersionFieldTTL, true
	case "redis-8.6":
		return rdb.VersionIdempotence, true
	case "redis-8.8":
		return rdb.VersionArrays, true
	case "valkey-9", "valkey-9.0", "valkey-9.1":
		return rdb.VersionValkey, true
	}
	return 0, false
}

// Convert rewrites the RDB file from as a new file to, in a version that target can load (see
// [TargetVersion]). If the target cannot load a key or function library, nothing is written and the
// error names it. The warnings list required modules and dropped data.
func Convert(from, to, target string) (warnings []string, err error) {
	version, ok := TargetVersion(target)
	if !ok {
		return nil, fmt.Errorf("unknown target %q", target)
	}
	if _, err := os.Lstat(to); !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s exists; refusing to overwrite it", to)
	}
	c := converter{target: target, warnings: map[string]bool{}}
	err = persist.SaveFile(to, persist.FileOptions{}, func(out io.Writer) error {
		c.w = rdb.NewWriter(out, rdb.Options{Version: version, Compress: true})
		c.w.Header()
		if err := persist.Load(from, rdb.ReaderOptions{}, c.event); err != nil {
			return err
		}
		return c.w.End()
	})
	return slices.Sorted(maps.Keys(c.warnings)), err
}

type converter struct {
	target   string
	w        *rdb.Writer
	warnings map[string]bool
}

func (c *converter) event(ev rdb.Event) error {
	switch ev := ev.(type) {
	case *rdb.Aux:
		if string(ev.Key) == rdb.AuxIndex {
			c.warnings["Redis and Valkey ignore the search indexes and modules of Vedette: create them again there"] = true
		}
		c.w.Aux(string(ev.Key), string(ev.Value))
	case *rdb.Function:
		if first, _, _ := bytes.Cut(ev.Code, []byte("\n")); strings.HasPrefix(c.target, "redis") && rdb.UsesServerTable(ev.Code) {
			return fmt.Errorf("the function library %.64q uses the Lua table 'server', which Redis lacks: use 'redis' instead", first)
		}
		c.w.Function(ev.Code)
	case *rdb.SelectDB:
		c.w.SelectDB(ev.DB)
	case *rdb.ResizeDB:
		c.w.ResizeDB(ev.Keys, ev.Volatile)
	case *rdb.ModuleAux:
		if !ev.Empty() {
			c.warnings["dropped: the auxiliary data of the module type "+ev.Name] = true
		}
	case *rdb.Skipped:
		c.warnings["dropped: "+ev.What] = true
	case *rdb.Record:
		return c.record(ev)
	}
	return c.w.Err()
}

func (c *converter) record(r *rdb.Record) error {
	if r.Value.Kind == rdb.KindVectors && !strings.HasPrefix(c.target, "redis-8") {
		return fmt.Errorf("key %.64q in database %d is a vector set, which needs Redis 8.0", r.Key, r.DB)
	}
	if r.Value.Type == rdb.TypeModule2 {
		c.warnings["the target needs a module for keys of the type "+r.Value.TypeName()] = true
	}
	c.w.SelectDB(r.DB)
	if r.Value.Type <= rdb.TypeStreamListpacks3 {
		c.w.Key(r.Meta, r.Key, r.Value)
		return c.w.Err()
	}
	v, err := codec.Read(&r.Value, &codec.Limits{}) // re-encode: the contents may fit an older RDB type
	if errors.Is(err, codec.ErrEmpty) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("key %.64q in database %d: %w", r.Key, r.DB, err)
	}
	if need := v.RDBVersion(); !rdb.Holds(c.w.Version(), need) {
		return fmt.Errorf("key %.64q in database %d is %s", r.Key, r.DB, rdb.Requirement(need))
	}
	c.w.BeginKey(r.Meta, codec.Type(v, c.w.Version()), r.Key)
	codec.Write(c.w, v)
	return c.w.Err()
}
