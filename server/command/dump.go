package command

import (
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/hash"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// DumpVersion is the RDB version of DUMP payloads, unless the value needs a newer one.
const DumpVersion = rdb.Version

// payloadVersion returns the RDB version for the DUMP payload of v. Hashes with field TTLs are labeled
// DumpVersion although their format is newer: Redis 7.4 accepts that, and Vedette 0.1 refuses payloads
// above version 11.
func payloadVersion(v keyspace.Value) int {
	if version := v.RDBVersion(); version > rdb.VersionFieldTTL {
		return version
	}
	return DumpVersion
}

// dumpCommands returns DUMP, RESTORE and RESTORE-ASKING.
func dumpCommands() []Row {
	return []Row{
		{Name: "DUMP", Run: cmdDump},
		{Name: "RESTORE", Run: cmdRestore},
		{Name: "RESTORE-ASKING", Run: cmdRestore},
	}
}

// DUMP key
func cmdDump(c *Ctx) error {
	e, ok := c.Read(c.Args[1])
	if !ok {
		c.Out.Null()
		return nil
	}
	v := e.Value()
	version := payloadVersion(v)
	if c.Opt.ValkeyFieldTTLs && v.RDBVersion() == rdb.VersionFieldTTL {
		version = rdb.VersionValkey
	}
	c.Out.Bulk(c.Dumps.DumpIn(version, v, c.Opt.RDBCompression))
	return nil
}

// DumpOf returns the DUMP payload of v.
func DumpOf(v keyspace.Value, compress bool) []byte { return new(Dumper).Dump(v, compress) }

// A Dumper serializes values as DUMP payloads. It reuses its buffers and the compressor's hash table,
// since allocating them costs more than dumping a small value. The zero value is ready to use. A Dumper
// is not safe for concurrent use.
type Dumper struct {
	body     rope.Writer
	w        *rdb.Writer
	compress bool
	key      []byte // name of the key being dumped; set by DumpKey
}

// maxRetainedDumpBuffer limits the memory that a Dumper keeps: it drops its buffers after a value or
// payload of more than this many bytes.
const maxRetainedDumpBuffer = 1 << 20

// Dump returns the DUMP payload of v.
func (d *Dumper) Dump(v keyspace.Value, compress bool) []byte {
	return d.DumpIn(payloadVersion(v), v, compress)
}

// DumpKey is like Dump, for a value that will be restored under the same name together with its related
// keys. The payload of a time series then includes its compaction rules.
func (d *Dumper) DumpKey(key []byte, v keyspace.Value, compress bool) []byte {
	d.key = key
	defer func() { d.key = nil }()
	return d.Dump(v, compress)
}

// DumpIn returns the payload of v in the given RDB version, which must be able to represent v.
func (d *Dumper) DumpIn(version int, v keyspace.Value, compress bool) []byte {
	if d.w == nil || d.compress != compress {
		d.w = rdb.NewWriter(&d.body, rdb.Options{Version: DumpVersion, Compress: compress, NoChecksum: true})
		d.compress = compress
	}
	d.w.SetVersion(version)
	d.w.SetKeyName(d.key)
	codec.Write(d.w, v)
	d.w.Flush() // writing to memory cannot fail
	payload := rdb.AppendDumpRaw(nil, codec.Type(v, version), d.body.Buf, version)
	if d.body.Buf = d.body.Buf[:0]; cap(d.body.Buf) > maxRetainedDumpBuffer || len(v.Bytes) > maxRetainedDumpBuffer || v.Object != nil && v.Object.MemoryUsage(1) > maxRetainedDumpBuffer {
		*d = Dumper{}
	}
	return payload
}

// restoreOptions holds the optional arguments of RESTORE.
type restoreOptions struct {
	replace, absTTL bool
	idle, freq      *int64 // nil: not given
}

// RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]
func cmdRestore(c *Ctx) error {
	key := c.Args[1]
	o, err := parseRestoreOptions(c)
	if err != nil {
		return err
	}
	if !o.replace {
		if _, exists := c.Find(key); exists {
			return resp.ErrBusyKey
		}
	}
	ttl, ok := resp.ParseInt(c.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	if ttl < 0 {
		return resp.Errorf("ERR Invalid TTL value, must be >= 0")
	}
	var val keyspace.Value
	if p := c.Payload; p != nil {
		val, err, c.Payload = p.value, p.err, nil
	} else {
		val, err = readDump(c.Args[3], c.Opt.SkipChecksums, &c.Opt.Limits)
	}
	if err != nil {
		return restoreError(key, err)
	}
	if val.Kind >= keyspace.Bloom && val.Kind <= keyspace.Top { // a tiny payload can decompress to a huge sketch
		if err := c.checkFits(val.Object); err != nil {
			return err
		}
	}
	if err := c.checkReplacement(c.DB, key, valueSize(val)); err != nil { // the payload may be compressed
		return err
	}
	if ttl > 0 && !o.absTTL {
		ttl += c.Now
	}
	return c.restore(key, val, ttl, &o)
}

// restore stores val at key. If the expiry time when has already passed, restore only deletes the key's
// old value.
func (c *Ctx) restore(key []byte, val keyspace.Value, when int64, o *restoreOptions) error {
	oldKind := c.kindBefore(c.DB, key)
	exists := o.replace && c.Replace(key)
	if when != 0 && when <= c.Now && c.isMaster() {
		if exists {
			c.Effect(c.expiryDelCommand(), key)
			c.Changed(Generic, "del", key)
		}
		c.Out.Status("OK")
		return nil
	}
	at := when
	if when < 0 {
		// A replica may receive a negative timestamp, which the keyspace would treat as no expiry.
		at = 1
	}
	isNew := c.isNew(c.DB, key)
	if err := c.DB.Set(key, val, keyspace.SetOpt{ExpireAt: at, Access: o.access(c.Opt.LFU)}); err != nil {
		return err
	}
	if isNew {
		c.Host.Notify(NewKey, "new", key, c.DBIndex)
	}
	c.propagateRestore(val, when, o)
	c.Changed(Generic, "restore", key)
	c.notifyOverwritten(c.DB, key, oldKind)
	c.Out.Status("OK")
	return nil
}

// propagateRestore propagates RESTORE in the most widely compatible form: with an absolute expiry time
// and the oldest possible payload version. Hash field TTLs are sent as separate commands, since Redis
// and Valkey serialize them differently.
func (c *Ctx) propagateRestore(val keyspace.Value, when int64, o *restoreOptions) {
	args := slices.Clone(c.Args)
	if when != 0 && !o.absTTL {
		args[2] = strconv.AppendInt(nil, when, 10)
		args = append(args, []byte("ABSTTL"))
	}
	h, _ := val.Object.(*hash.Hash)
	s, _ := val.Object.(*stream.Stream)
	switch {
	case c.Obey: // the master has already rewritten the command
	case h != nil && h.Expiring() > 0:
		args[3] = dumpWithoutTTLs(h, c.Opt.RDBCompression)
		c.Effect(args...)
		c.propagateFieldTTLs(args[1], h)
		return
	case s != nil && s.LoadedExcessiveRead(): // Redis 8 would reject the original payload
		args[3] = c.Dumps.Dump(val, c.Opt.RDBCompression)
	case rdb.DumpVersion(args[3]) != payloadVersion(val) && rdb.DumpVersion(args[3]) > DumpVersion:
		var ok bool
		if args[3], ok = rdb.Relabel(args[3]); !ok {
			args[3] = c.Dumps.Dump(val, c.Opt.RDBCompression)
		}
	}
	c.Effect(args...)
}

func dumpWithoutTTLs(h *hash.Hash, compress bool) []byte {
	plain := rdb.Value{Kind: rdb.KindHash, Type: rdb.TypeHash, Elements: make([][]byte, 0, 2*h.Len())}
	for field, value := range h.All() {
		plain.Elements = append(plain.Elements, field, value)
	}
	return (&rdb.Appender{Compress: compress}).AppendDump(nil, plain, DumpVersion)
}

// fieldsPerEffect is the maximum number of fields in one propagated HPEXPIREAT.
const fieldsPerEffect = 1000

func (c *Ctx) propagateFieldTTLs(key []byte, h *hash.Hash) {
	byTime := map[int64][][]byte{}
	for field := range h.All() {
		if at := h.ExpireAt(field); at != keyspace.NoExpire {
			byTime[at] = append(byTime[at], field)
		}
	}
	for _, at := range slices.Sorted(maps.Keys(byTime)) {
		for fields := range slices.Chunk(byTime[at], fieldsPerEffect) {
			head := [][]byte{wordHPEXPIREAT, key, strconv.AppendInt(nil, at, 10), wordFIELDS, strconv.AppendInt(nil, int64(len(fields)), 10)}
			c.Effect(append(head, fields...)...)
		}
	}
}

// restoreError converts a payload decoding error to the error reply.
func restoreError(key []byte, err error) error {
	if errors.Is(err, rdb.ErrDumpTrailer) {
		return resp.Errorf("ERR DUMP payload version or checksum are wrong")
	}
	if fault := (*rdb.Fault)(nil); errors.As(err, &fault) {
		return err // passed through so that the server logs it
	}
	if e := (*rdb.Error)(nil); errors.As(err, &e) && e.Unknown != nil && e.Unknown.Version > rdb.VersionShared {
		return resp.Errorf("ERR Bad data format: the value for key %.64q has %v", key, e.Unknown)
	}
	return resp.Errorf("ERR Bad data format")
}

// access returns the LFU or LRU data from FREQ or IDLETIME, whichever the eviction policy uses. It
// returns nil if that option was not given.
func (o *restoreOptions) access(lfu bool) *keyspace.AccessMark {
	switch {
	case lfu && o.freq != nil:
		return &keyspace.AccessMark{Freq: uint8(*o.freq)}
	case !lfu && o.idle != nil:
		return &keyspace.AccessMark{IdleSeconds: *o.idle}
	}
	return nil
}

func parseRestoreOptions(c *Ctx) (o restoreOptions, err error) {
	args := c.Args[4:]
	for i := 0; i < len(args); i++ {
		switch {
		case resp.Is(args[i], "REPLACE"):
			o.replace = true
		case resp.Is(args[i], "ABSTTL"):
			o.absTTL = true
		case resp.Is(args[i], "IDLETIME") && i+1 < len(args) && o.freq == nil:
			i++
			v, ok := resp.ParseInt(args[i])
			if !ok {
				return o, resp.ErrNotInteger
			}
			if v < 0 {
				return o, resp.Errorf("ERR Invalid IDLETIME value, must be >= 0")
			}
			o.idle = &v
		case resp.Is(args[i], "FREQ") && i+1 < len(args) && o.idle == nil:
			i++
			v, ok := resp.ParseInt(args[i])
			if !ok {
				return o, resp.ErrNotInteger
			}
			if v < 0 || v > 255 {
				return o, resp.Errorf("ERR Invalid FREQ value, must be >= 0 and <= 255")
			}
			o.freq = &v
		default:
			return o, resp.ErrSyntax
		}
	}
	return o, nil
}

// SerializedLength returns how many bytes a value takes in a snapshot.
func SerializedLength(e keyspace.Entry, compress bool) int {
	w := rdb.NewWriter(io.Discard, rdb.Options{Version: DumpVersion, Compress: compress, NoChecksum: true})
	codec.Write(w, e.Value())
	return int(w.Written())
}
