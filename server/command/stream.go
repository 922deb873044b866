package command

import (
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// StreamCommands returns the stream commands. See https://redis.io/docs/latest/commands/?group=stream
func StreamCommands() []Row {
	return slices.Concat(streamGroupCommands(), streamInfoCommands(), []Row{
		{Name: "XADD", Run: cmdXAdd},
		{Name: "XLEN", Run: cmdXLen},
		{Name: "XDEL", Run: cmdXDel},
		{Name: "XDELEX", Run: cmdXDelEx},
		{Name: "XACKDEL", Run: cmdXAckDel},
		{Name: "XNACK", Run: cmdXNack},
		{Name: "XCFGSET", Run: cmdXCfgSet},
		{Name: "XIDMPRECORD", Run: cmdXIdmpRecord},
		{Name: "XTRIM", Run: cmdXTrim},
		{Name: "XSETID", Run: cmdXSetID},
		{Name: "XRANGE", Run: func(c *Ctx) error { return cmdXRange(c, false) }},
		{Name: "XREVRANGE", Run: func(c *Ctx) error { return cmdXRange(c, true) }},
	})
}

// readStream returns the stream at key for reading, or nil if the key is missing.
func (c *Ctx) readStream(key []byte) (*stream.Stream, error) {
	e, ok, err := c.ReadKind(key, keyspace.Stream)
	if !ok {
		return nil, err
	}
	return e.Object().(*stream.Stream), nil
}

// editStream returns the stream at key for modification, or nil if the key is missing.
func (c *Ctx) editStream(key []byte) (*stream.Stream, error) {
	e, exists := c.Find(key)
	return c.editStreamOf(e, exists)
}

// editReadStream is like editStream, but counts a keyspace hit or miss. It is for commands that modify
// only consumer group state.
func (c *Ctx) editReadStream(key []byte) (*stream.Stream, error) {
	e, exists := c.Read(key)
	return c.editStreamOf(e, exists)
}

// editStreamOf returns the stream in a fresh lookup result for modification, or nil if the key is
// missing.
func (c *Ctx) editStreamOf(e keyspace.Entry, exists bool) (*stream.Stream, error) {
	if !exists {
		return nil, nil
	}
	if e.Kind() != keyspace.Stream {
		return nil, resp.ErrWrongType
	}
	o, _ := e.MutableObject()
	return o.(*stream.Stream), nil
}

// streamChanged is like Changed, but does not abort transactions that WATCH the key.
func (c *Ctx) streamChanged(event string, key []byte) {
	c.AddDirty(1)
	c.Host.Notify(Stream, event, key, c.DBIndex)
}

var (
	errZeroID    = resp.NewError("ERR The ID specified in XADD must be greater than 0-0")
	errExhausted = resp.NewError("ERR The stream has exhausted the last possible ID, unable to add more items")
	errSmallID   = resp.NewError("ERR The ID specified in XADD is equal or smaller than the target stream top item")
	errTooBig    = resp.NewError("ERR Elements are too large to be stored")
)

// XADD key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMP producer iid | IDMPAUTO producer]
// [MAXLEN | MINID [= | ~] threshold [LIMIT n]] * | id field value …
func cmdXAdd(c *Ctx) error {
	o, err := c.parseAddOptions(true)
	if err != nil {
		return err
	}
	key := c.Args[1]
	if n := len(c.Args) - o.idAt - 1; n < 2 || n%2 != 0 {
		return resp.BadArity("xadd")
	}
	if o.idGiven && !o.autoSeq && o.id.IsZero() {
		return errZeroID
	}
	s, err := c.editStream(key)
	if err != nil {
		return err
	}
	isNew := s == nil
	if isNew && o.noCreate {
		c.Out.Null()
		return nil
	}
	if isNew {
		s = stream.New()
	}
	if o.producer != nil && c.replyDuplicate(s, &o) {
		return nil
	}
	id, err := o.newID(s, c.Now)
	if err != nil {
		return err
	}
	limits := stream.Limits{NodeBytes: c.Opt.StreamNodeMaxBytes, NodeEntries: c.Opt.StreamNodeEntries}
	if s.Add(c.Streams, limits, id, c.Args[o.idAt+1:]) != nil {
		return errTooBig
	}
	if isNew {
		if err := c.StoreObject(key, s); err != nil {
			return err
		}
	}
	c.Changed(Stream, "xadd", key)
	// Expire idempotency records only up to the entry's timestamp which, unlike the clock, is the same
	// on replicas.
	s.ExpireRecords(min(uint64(c.Now), id.MS))
	if c.finishAdd(key, s, id, &o) > 0 {
		c.Host.Notify(Stream, "xtrim", key, c.DBIndex)
	}
	c.replyID(id)
	return nil
}

// finishAdd applies the options of XADD after entry id was added, and propagates the command. It
// returns the number of trimmed entries.
func (c *Ctx) finishAdd(key []byte, s *stream.Stream, id stream.ID, o *addOptions) (trimmed int) {
	if o.mode == noRefMode && o.producer == nil {
		if o.trims {
			trimmed = s.Trim(c.Streams, o.trim)
		}
		c.addEffect(s, id, o)
		return trimmed
	}
	c.Effect(append([][]byte{[]byte("XADD"), key, id.Append(nil)}, c.Args[o.idAt+1:]...)...)
	if o.producer != nil {
		c.configureIdempotence(key, s, c.idempotence(s))
		c.recordID(key, s, o.producer, o.iid, id)
	}
	if o.trims {
		trimmed = c.trimWithMode(key, s, o)
	}
	return trimmed
}

// newID returns the ID for the entry that XADD is adding.
func (o *addOptions) newID(s *stream.Stream, now int64) (stream.ID, error) {
	last := s.LastID()
	next, ok := last.Next()
	if !ok {
		return next, errExhausted
	}
	id := o.id
	switch {
	case !o.idGiven && uint64(now) > last.MS:
		return stream.ID{MS: uint64(now)}, nil
	case !o.idGiven:
		return next, nil
	case o.autoSeq && id.MS == last.MS:
		id = next
		if id.MS != last.MS {
			return id, errSmallID
		}
	}
	if !last.Less(id) {
		return id, errSmallID
	}
	return id, nil
}

// addEffect propagates XADD deterministically, with the generated ID and an exact trim threshold.
func (c *Ctx) addEffect(s *stream.Stream, id stream.ID, o *addOptions) {
	if o.idGiven && !o.autoSeq && !o.trim.Approx {
		return
	}
	b := id.Append(c.Scratch[:0])
	n := len(b)
	c.Scratch = o.appendThreshold(b, s)
	args := c.editArgs()
	args[o.idAt] = c.Scratch[:n]
	c.trimEffect(args, o, c.Scratch[n:])
}

// appendThreshold appends the exact MAXLEN or MINID threshold that reproduces the completed trim.
func (o *addOptions) appendThreshold(dst []byte, s *stream.Stream) []byte {
	if o.trim.ByID {
		return s.FirstStored().Append(dst)
	}
	return strconv.AppendInt(dst, int64(s.Len()), 10)
}

// trimEffect propagates args, a result of editArgs, rewriting an approximate trim (~) as an exact one (=).
func (c *Ctx) trimEffect(args [][]byte, o *addOptions, threshold []byte) {
	if o.trim.Approx {
		args[o.trimAt-1], args[o.trimAt] = wordEqual, threshold
	}
	c.editedEffect(args)
}

// XLEN key
func cmdXLen(c *Ctx) error {
	s, err := c.readStream(c.Args[1])
	if err != nil {
		return err
	}
	n := 0
	if s != nil {
		n = s.Len()
	}
	c.Out.Int(int64(n))
	return nil
}

// XDEL key id [id …]
func cmdXDel(c *Ctx) error {
	key := c.Args[1]
	s, err := c.editStream(key)
	if err != nil {
		return err
	}
	if s == nil {
		c.Out.Int(0)
		return nil
	}
	ids, err := c.parseIDs(c.Args[2:])
	if err != nil {
		return err
	}
	n := s.Delete(c.Streams, ids)
	if n > 0 {
		c.Changed(Stream, "xdel", key)
		c.AddDirty(n - 1)
	}
	c.Out.Int(int64(n))
	return nil
}

// parseIDs parses stream IDs into the buffer from scratchIDs.
func (c *Ctx) parseIDs(args [][]byte) ([]stream.ID, error) {
	ids := c.scratchIDs(len(args))
	for i, arg := range args {
		var err error
		if ids[i], err = parseID(arg, 0); err != nil {
			return nil, err
		}
	}
	return ids, nil
}

// scratchIDs returns a reusable slice of n IDs, valid until the command ends.
func (c *Ctx) scratchIDs(n int) []stream.ID {
	const maxRetained = 64
	if n > maxRetained {
		return make([]stream.ID, n)
	}
	if cap(c.ids) < n {
		c.ids = make([]stream.ID, n)
	}
	return c.ids[:n]
}

// XTRIM key MAXLEN | MINID [= | ~] threshold [LIMIT n] [KEEPREF | DELREF | ACKED]
func cmdXTrim(c *Ctx) error {
	o, err := c.parseAddOptions(false)
	if err != nil {
		return err
	}
	key := c.Args[1]
	s, err := c.editStream(key)
	if err != nil {
		return err
	}
	n := 0
	if s != nil && o.mode != noRefMode {
		n = c.trimWithMode(key, s, &o)
	} else if s != nil {
		n = s.Trim(c.Streams, o.trim)
	}
	if n > 0 {
		c.Changed(Stream, "xtrim", key)
		c.AddDirty(n - 1)
		if o.trim.Approx && o.mode == noRefMode {
			c.Scratch = o.appendThreshold(c.Scratch[:0], s)
			c.trimEffect(c.editArgs(), &o, c.Scratch)
		}
	}
	c.Out.Int(int64(n))
	return nil
}

var (
	errSetAdded      = resp.NewError("ERR entries_added must be positive")
	errSetDeleted    = resp.NewError("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
	errSetBelow      = resp.NewError("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
	errSetTop        = resp.NewError("ERR The ID specified in XSETID is smaller than the target stream top item")
	errSetAddedBelow = resp.NewError("ERR The entries_added specified in XSETID is smaller than the target stream length")
)

// XSETID key last-id [ENTRIESADDED n] [MAXDELETEDID id]
func cmdXSetID(c *Ctx) error {
	key := c.Args[1]
	id, err := parseID(c.Args[2], 0)
	if err != nil {
		return err
	}
	added, maxDeleted, err := parseSetID(c.Args[3:], id)
	if err != nil {
		return err
	}
	s, err := c.editStream(key)
	if err != nil {
		return err
	}
	if s == nil {
		return resp.ErrNoSuchKey
	}
	if id.Less(s.MaxDeletedID()) {
		return errSetBelow
	}
	if top, any := s.LastValid(c.Streams); any && id.Less(top) {
		return errSetTop
	}
	if added != nil && s.Len() > 0 && uint64(s.Len()) > *added {
		return errSetAddedBelow
	}
	var capped [][]byte // names of the groups that have read more than the new entries-added
	for _, g := range s.Groups() {
		if added != nil && g.EntriesRead > int64(*added) {
			capped = append(capped, g.Name())
		}
	}
	s.SetIDs(id, added, maxDeleted)
	if len(capped) > 0 { // a Redis replica may not cap them itself
		c.Effect(c.Args...)
	}
	for _, name := range capped {
		c.groupIDEffect(key, s.Group(name))
	}
	c.Changed(Stream, "xsetid", key)
	c.Out.Status("OK")
	return nil
}

// parseSetID parses the options of XSETID, returning nil for omitted ones. As in Redis, MAXDELETEDID
// 0-0 is ignored, except after another MAXDELETEDID; a master uses that form to reset the value on its
// replicas.
func parseSetID(args [][]byte, id stream.ID) (added *uint64, maxDeleted *stream.ID, err error) {
	for ; len(args) >= 2; args = args[2:] {
		switch {
		case resp.Is(args[0], "ENTRIESADDED"):
			n, ok := resp.ParseInt(args[1])
			if !ok {
				return nil, nil, resp.ErrNotInteger
			}
			if n < 0 {
				return nil, nil, errSetAdded
			}
			u := uint64(n)
			added = &u
		case resp.Is(args[0], "MAXDELETEDID"):
			d, err := parseID(args[1], 0)
			if err != nil {
				return nil, nil, err
			}
			if id.Less(d) {
				return nil, nil, errSetDeleted
			}
			if !d.IsZero() || maxDeleted != nil {
				maxDeleted = &d
			}
		default:
			return nil, nil, resp.ErrSyntax
		}
	}
	if len(args) > 0 {
		return nil, nil, resp.ErrSyntax
	}
	return added, maxDeleted, nil
}
