package aof

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// WriteCommands converts the RDB produced by encode into commands and writes them to w, as a base file
// for `aof-use-rdb-preamble no`. It streams, holding only one value, or part of a large collection, in
// memory.
func WriteCommands(w io.Writer, encode func(io.Writer) error) error {
	from, to := io.Pipe()
	made := make(chan error, 1)
	go func() {
		err := encode(chunkedWriter{to})
		to.CloseWithError(err)
		made <- err
	}()
	out := &commandWriter{w: bufio.NewWriterSize(w, bufferSize)}
	err := out.convert(rdb.NewReader(from, rdb.ReaderOptions{SkipChecksum: true, Own: true, Pieces: pieceElements}))
	from.CloseWithError(err)
	if encodeErr := <-made; encodeErr != nil {
		return encodeErr
	}
	return err
}

// chunkedWriter splits large writes. A large memory copy cannot be preempted, so it would stall all
// goroutines if the GC tried to stop the world.
type chunkedWriter struct{ w io.Writer }

func (s chunkedWriter) Write(p []byte) (n int, err error) {
	for chunk := range slices.Chunk(p, bufferSize) {
		done, err := s.w.Write(chunk)
		if n += done; err != nil {
			return n, err
		}
	}
	return n, nil
}

// bufferSize is the write buffer and chunk size, in bytes.
const bufferSize = 64 << 10

// commandWriter writes values as the commands that recreate them.
type commandWriter struct {
	w   *bufio.Writer
	buf []byte
	db  int // selected database, or -1
	err error
}

const (
	// argsPerCommand limits the element arguments of one command, so that with its name and key it can
	// be parsed without allocating.
	argsPerCommand = resp.KeptArgs - 2
	// pieceElements is the number of elements of a large collection held in memory at a time.
	pieceElements = 8 * argsPerCommand
)

func (w *commandWriter) convert(in *rdb.Reader) error {
	w.db = -1
	for w.err == nil {
		ev, err := in.Next()
		if errors.Is(err, io.EOF) {
			return w.w.Flush()
		}
		if err != nil {
			return err
		}
		switch ev := ev.(type) {
		case *rdb.Aux:
			if key := string(ev.Key); key == rdb.AuxIndex || key == rdb.AuxSessions {
				w.put(append(w.buf[:0], ev.Value...))
			}
		case *rdb.Function:
			w.command("FUNCTION", "LOAD", string(ev.Code))
		case *rdb.Record:
			w.record(ev)
		}
	}
	return w.err
}

func (w *commandWriter) command(args ...string) {
	w.put(resp.AppendCommandString(w.buf[:0], args...))
}

// commandWithPayload writes a command with a potentially large last argument, without copying it.
func (w *commandWriter) commandWithPayload(last []byte, args ...[]byte) {
	head := resp.AppendArrayHeader(w.buf[:0], len(args)+1)
	for _, a := range args {
		head = resp.AppendBulk(head, a)
	}
	head = append(strconv.AppendInt(append(head, '$'), int64(len(last)), 10), "\r\n"...)
	w.put(head)
	if w.err == nil {
		_, w.err = w.w.Write(last)
	}
	w.put(append(w.buf[:0], "\r\n"...))
}

func (w *commandWriter) put(p []byte) {
	w.buf = p
	if w.err == nil {
		_, w.err = w.w.Write(p)
	}
	if cap(w.buf) > 1<<20 {
		w.buf = nil
	}
}

func (w *commandWriter) record(r *rdb.Record) {
	if r.DB != w.db {
		w.command("SELECT", strconv.Itoa(r.DB))
		w.db = r.DB
	}
	key, v := r.Key, &r.Value
	switch v.Kind {
	case rdb.KindString:
		w.commandWithPayload(v.String, []byte("SET"), key)
	case rdb.KindList:
		w.add("RPUSH", key, 1, v)
	case rdb.KindSet:
		w.add("SADD", key, 1, v)
	case rdb.KindHash:
		w.add("HMSET", key, 2, v)
		w.fieldExpiries(key, v)
	case rdb.KindZSet:
		w.add("ZADD", key, 2, v)
	case rdb.KindStream:
		w.stream(key, v)
	case rdb.KindArray:
		w.array(key, v)
	case rdb.KindJSON:
		w.json(key, v)
	default:
		w.restore(key, v)
	}
	if r.ExpireAt != -1 && !r.More {
		w.command("PEXPIREAT", string(key), strconv.FormatInt(r.ExpireAt, 10))
	}
}

func (w *commandWriter) array(key []byte, v *rdb.Value) {
	args := [][]byte{[]byte("ARMSET"), key}
	for i, e := range v.Elements {
		args = append(args, strconv.AppendUint(nil, v.Indexes[i], 10), e)
		if len(args) >= argsPerCommand || i == len(v.Elements)-1 {
			w.put(resp.AppendCommand(w.buf[:0], args...))
			args = args[:2]
		}
	}
	if v.Next > 0 {
		w.command("ARSEEK", string(key), strconv.FormatUint(v.Next, 10))
	}
}

func (w *commandWriter) json(key []byte, v *rdb.Value) {
	text, err := codec.JSONText(v)
	if err != nil {
		w.err = err
		return
	}
	w.commandWithPayload(text, []byte("JSON.SET"), key, []byte{'$'})
}

// restore writes a RESTORE for a value that no other command can recreate.
func (w *commandWriter) restore(key []byte, v *rdb.Value) {
	version := rdb.Version
	switch v.Type {
	case rdb.TypeStreamIdempotent:
		version = rdb.VersionIdempotence
	case rdb.TypeStreamReleased:
		version = rdb.VersionArrays
	}
	w.commandWithPayload(new(rdb.Appender).AppendDump(nil, *v, version), []byte("RESTORE"), key, []byte{'0'})
}

// add writes a collection as commands of bounded size. per is the number of arguments per element.
func (w *commandWriter) add(name string, key []byte, per int, v *rdb.Value) {
	args := v.Words()
	if v.Kind == rdb.KindZSet {
		scoresFirst(args)
	}
	for chunk := range slices.Chunk(args, argsPerCommand/per*per) {
		w.put(resp.AppendCommand(w.buf[:0], append([][]byte{[]byte(name), key}, chunk...)...))
	}
}

// scoresFirst swaps member, score pairs into the order that ZADD expects.
func scoresFirst(args [][]byte) {
	for i := 0; i+1 < len(args); i += 2 {
		args[i], args[i+1] = args[i+1], args[i]
	}
}

func (w *commandWriter) fieldExpiries(key []byte, v *rdb.Value) {
	for i, ms := range v.Times {
		if ms >= 0 {
			w.command("HPEXPIREAT", string(key), strconv.FormatInt(ms, 10), "FIELDS", "1", string(v.Elements[2*i]))
		}
	}
}

func (w *commandWriter) stream(key []byte, v *rdb.Value) {
	// Use RESTORE: no other command can recreate the XADD IDMP counters or the idempotency IDs of
	// deleted entries.
	if v.Type >= rdb.TypeStreamIdempotent {
		w.restore(key, v)
		return
	}
	value, err := codec.Read(v, &codec.Limits{})
	if err != nil {
		w.err = err
		return
	}
	s, k := value.Object.(*stream.Stream), string(key)
	var p stream.Packer
	last := stream.ID{MS: math.MaxUint64, Seq: math.MaxUint64}
	dangling := danglingIDs(s, &p)
	// trimmed counts the dangling IDs that precede the stream's first entry.
	rest, trimmed := dangling, len(dangling)
	placehold := func(upTo stream.ID) {
		for ; len(rest) > 0 && !upTo.Less(rest[0]); rest = rest[1:] {
			w.command("XADD", k, rest[0].String(), "x", "y")
		}
	}
	it := s.Range(&p, stream.ID{}, last)
	for it.Next() {
		placehold(it.ID())
		trimmed = min(trimmed, len(dangling)-len(rest))
		args := [][]byte{[]byte("XADD"), key, it.ID().Append(nil)}
		for range it.Pairs() {
			field, value := it.Pair()
			args = append(args, field.Bytes(nil), value.Bytes(nil))
		}
		w.put(resp.AppendCommand(w.buf[:0], args...))
	}
	placehold(last)
	if s.Len() == 0 && len(dangling) == 0 { // create an empty stream by adding an entry with MAXLEN 0
		id := s.LastID()
		if id.IsZero() {
			id = stream.ID{Seq: 1}
		}
		w.command("XADD", k, "MAXLEN", "0", id.String(), "x", "y")
	}
	if len(dangling) == 0 {
		w.streamCounters(k, s)
	}
	for _, g := range s.Groups() {
		w.group(k, g)
	}
	if len(dangling) > 0 {
		w.removePlaceholders(k, s, dangling[trimmed:])
	}
}

// danglingIDs returns the sorted IDs that are pending although their entries were trimmed or deleted. XCLAIM ignores
// such IDs, so each needs a placeholder entry until the groups are restored.
func danglingIDs(s *stream.Stream, p *stream.Packer) (ids []stream.ID) {
	for _, g := range s.Groups() {
		for c := range g.Consumers() {
			for id := range c.All(stream.ID{}) {
				if !s.Has(p, id) {
					ids = append(ids, id)
				}
			}
		}
	}
	slices.SortFunc(ids, func(a, b stream.ID) int { return cmp.Or(cmp.Compare(a.MS, b.MS), cmp.Compare(a.Seq, b.Seq)) })
	return slices.Compact(ids)
}

// removePlaceholders removes the dummy entries that were added so that XCLAIM accepts pending IDs
// without an entry. It deletes those after the first real entry and trims those before it. XDEL on the
// latter would raise max-deleted-entry-id, which XSETID cannot reset to zero.
func (w *commandWriter) removePlaceholders(key string, s *stream.Stream, deleted []stream.ID) {
	for _, id := range deleted {
		w.command("XDEL", key, id.String())
	}
	w.command("XTRIM", key, "MAXLEN", fmt.Sprint(s.Len()))
	w.streamCounters(key, s)
	for _, g := range s.Groups() {
		w.command("XGROUP", "SETID", key, string(g.Name()), g.LastID.String(), "ENTRIESREAD", strconv.FormatInt(g.EntriesRead, 10))
	}
}

func (w *commandWriter) streamCounters(key string, s *stream.Stream) {
	w.command("XSETID", key, s.LastID().String(), "ENTRIESADDED", strconv.FormatUint(s.Added(), 10),
		"MAXDELETEDID", s.MaxDeletedID().String())
}

func (w *commandWriter) group(key string, g *stream.Group) {
	name := string(g.Name())
	w.command("XGROUP", "CREATE", key, name, g.LastID.String(), "ENTRIESREAD", strconv.FormatInt(g.EntriesRead, 10))
	for c := range g.Consumers() {
		w.command("XGROUP", "CREATECONSUMER", key, name, string(c.Name()))
		for id := range c.All(stream.ID{}) {
			p, _ := g.Pending(id)
			w.command("XCLAIM", key, name, string(c.Name()), "0", id.String(), "TIME", strconv.FormatInt(p.DeliveredAt, 10),
				"RETRYCOUNT", strconv.FormatUint(p.Deliveries, 10), "JUSTID", "FORCE")
		}
	}
}
