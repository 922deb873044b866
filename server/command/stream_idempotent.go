package command

import (
	"encoding/binary"
	"math/bits"
	"strconv"

	"github.com/zeebo/xxh3"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// Idempotent XADD. It is propagated as a plain XADD and an XIDMPRECORD, so that the result does not
// depend on a replica's clock.

var (
	errIdmpTwice    = resp.NewError("ERR syntax error, IDMP/IDMPAUTO specified multiple times")
	errIdmpGivenID  = resp.NewError("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs")
	errIdmpEmptyIID = resp.NewError("ERR syntax error, IDMP requires a non-empty idempotent ID")
	errIdmpConflict = resp.NewError("ERR IID already exists for this producer with a different stream ID")
	errIdmpNoEntry  = resp.NewError("ERR No such message in stream")
	errIdmpNoOption = resp.NewError("ERR At least one parameter must be specified")
)

// parseProducer parses args, which is exactly "IDMPAUTO producer" or "IDMP producer iid".
func (o *addOptions) parseProducer(args [][]byte) error {
	if o.producer != nil {
		return errIdmpTwice
	}
	name := "IDMPAUTO"
	if o.producer = args[1]; len(args) == 3 {
		name, o.iid = "IDMP", args[2]
	}
	switch {
	case len(o.producer) == 0:
		return resp.Errorf("ERR syntax error, %s requires a non-empty producer ID", name)
	case len(args) == 3 && len(o.iid) == 0:
		return errIdmpEmptyIID
	}
	return nil
}

// contentID hashes the field-value pairs into the idempotent ID for IDMPAUTO. The order of the pairs
// does not matter.
func (c *Ctx) contentID(pairs [][]byte) []byte {
	var sumLow, sumHigh, xorLow, xorHigh uint64
	for i := 0; i < len(pairs); i += 2 {
		b := binary.LittleEndian.AppendUint64(append(c.Scratch[:0], pairs[i]...), uint64(len(pairs[i])))
		c.Scratch = append(b, pairs[i+1]...)
		hash := xxh3.Hash128(c.Scratch)
		sumLow, sumHigh, xorLow, xorHigh = sumLow+hash.Lo, sumHigh+hash.Hi, xorLow^hash.Lo, xorHigh^hash.Hi
	}
	id := binary.LittleEndian.AppendUint64(make([]byte, 0, 16), sumLow^bits.RotateLeft64(xorHigh, 1))
	return binary.LittleEndian.AppendUint64(id, sumHigh^bits.RotateLeft64(xorLow, 1))
}

// replyDuplicate reports whether this XADD duplicates an earlier one, and if so replies with the
// original entry ID.
//
// A replica follows the master's decision instead of its own clock: Redis propagates a duplicate with
// "*", and a new entry with its ID.
func (c *Ctx) replyDuplicate(s *stream.Stream, o *addOptions) bool {
	if o.iid == nil {
		o.iid = c.contentID(c.Args[o.idAt+1:])
	}
	id, duplicate := s.Recorded(o.producer, o.iid, uint64(c.Now))
	if c.Obey {
		duplicate = !o.idGiven
	}
	if !duplicate {
		return false
	}
	s.CountDuplicate()
	if c.Session != nil {
		// A later WAIT must wait for the replication of the original entry, which another connection
		// may have added.
		c.Session.Wrote()
	}
	c.replyID(id)
	return true
}

// idempotence returns the stream's idempotence settings, falling back to the stream-idmp-* directives.
func (c *Ctx) idempotence(s *stream.Stream) stream.Idempotence {
	i := s.Idempotence()
	if !s.IdempotenceConfigured() && c.Opt.StreamIdmpSeconds > 0 {
		i.Seconds, i.MaxSize = uint64(c.Opt.StreamIdmpSeconds), uint64(c.Opt.StreamIdmpMaxSize)
	}
	return i
}

// configureIdempotence sets the stream's IDMP duration and maximum size. If either changed, it
// propagates XCFGSET and returns true.
func (c *Ctx) configureIdempotence(key []byte, s *stream.Stream, i stream.Idempotence) bool {
	changed := s.ConfigureIdempotence(i.Seconds, i.MaxSize)
	if changed {
		c.Effect([]byte("XCFGSET"), key, []byte("IDMP-DURATION"), strconv.AppendUint(nil, i.Seconds, 10),
			[]byte("IDMP-MAXSIZE"), strconv.AppendUint(nil, i.MaxSize, 10))
	}
	return changed
}

// recordID records that the producer's idempotency ID iid created entry id, so that a retried XADD is
// detected, and propagates the record.
func (c *Ctx) recordID(key []byte, s *stream.Stream, producer, iid []byte, id stream.ID) {
	s.Record(producer, iid, id)
	c.Effect([]byte("XIDMPRECORD"), key, producer, iid, id.Append(nil))
}

// XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]
func cmdXCfgSet(c *Ctx) error {
	key := c.Args[1]
	s, err := c.editStream(key)
	if err != nil {
		return err
	} else if s == nil {
		return resp.ErrNoSuchKey
	} else if len(c.Args) == 2 {
		return errIdmpNoOption
	}
	i := c.idempotence(s)
	for args := c.Args[2:]; len(args) > 0; args = args[2:] {
		name, limit, unit, setting := "IDMP-DURATION", int64(stream.MaxIdempotenceSeconds), "seconds", &i.Seconds
		if !resp.Is(args[0], name) {
			name, limit, unit, setting = "IDMP-MAXSIZE", stream.MaxIdempotenceSize, "entries", &i.MaxSize
		}
		if len(args) < 2 || !resp.Is(args[0], name) {
			return resp.ErrSyntax
		}
		n, ok := resp.ParseInt(args[1])
		if !ok {
			return resp.ErrNotInteger
		} else if n < 1 || n > limit {
			return resp.Errorf("ERR %s must be between 1 and %d %s", name, limit, unit)
		}
		*setting = uint64(n)
	}
	if c.configureIdempotence(key, s, i) {
		c.AddDirty(1)
		c.Host.Touch(c.DBIndex, key)
	}
	c.Out.Status("OK")
	return nil
}

// XIDMPRECORD key producer iid id
//
// A replica accepts this command from its master even if the preceding XADD trimmed the entry, or if an
// older record for iid has not yet expired locally.
func cmdXIdmpRecord(c *Ctx) error {
	key, producer, iid := c.Args[1], c.Args[2], c.Args[3]
	id, err := parseID(c.Args[4], 0)
	if err != nil {
		return err
	}
	s, err := c.editStream(key)
	switch {
	case err != nil:
		return err
	case s == nil:
		return resp.ErrNoSuchKey
	case len(producer) == 0:
		return resp.Errorf("ERR producer ID must be non-empty")
	case len(iid) == 0:
		return resp.Errorf("ERR idempotent ID must be non-empty")
	case !c.Obey && !s.Has(c.Streams, id):
		return errIdmpNoEntry
	}
	old, known := s.Recorded(producer, iid, uint64(c.Now))
	if known && old != id && !c.Obey {
		return errIdmpConflict
	}
	if !known || old != id {
		if !c.Obey {
			c.configureIdempotence(key, s, c.idempotence(s))
		}
		c.recordID(key, s, producer, iid, id)
		c.AddDirty(1)
		c.Host.Touch(c.DBIndex, key)
	}
	c.Out.Status("OK")
	return nil
}

// replyIdempotence writes the six idempotence fields of XINFO STREAM.
func (c *Ctx) replyIdempotence(s *stream.Stream) {
	i := c.idempotence(s)
	producers, ids := s.Tracked(uint64(c.Now))
	c.infoInt("idmp-duration", int64(i.Seconds))
	c.infoInt("idmp-maxsize", int64(i.MaxSize))
	c.infoInt("pids-tracked", int64(producers))
	c.infoInt("iids-tracked", int64(ids))
	c.infoInt("iids-added", int64(i.Added))
	c.infoInt("iids-duplicates", int64(i.Duplicates))
}
