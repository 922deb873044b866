// Package recording stores the inputs of a [failover.Machine] and replays them.
//
// A Machine is deterministic, so its configuration and events determine all its outputs. Two versions of
// package failover behave the same on a recording if [Digest] returns the same bytes for both.
package recording

import (
	"bufio"
	"compress/gzip"
	"encoding/gob"
	"errors"
	"io"
	"reflect"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// A recording is a gzip file with a gob stream: one header, then one step per event. Raft commands and
// snapshots are stored in their own encodings.

type header struct {
	Config failover.Config // without Wall and Local
	Local  []byte
}

type step struct {
	Event   failover.Event // without its command or snapshot
	Payload []byte         // the command or snapshot
	Skew    time.Duration  // of the wall clock
}

func registerEvents() {
	for _, ev := range []failover.Event{
		failover.Tick{}, failover.LinkUp{}, failover.LinkDown{}, failover.PubSubUp{}, failover.PubSubDown{}, failover.PingReply{},
		failover.ConnectionChecked{}, failover.InfoReply{}, failover.RollCall{}, failover.InfoFailed{}, failover.Wished{},
		failover.Stopped{}, failover.HandoverAsked{}, failover.ClusterView{}, failover.SendReply{}, failover.Hello{},
		failover.OtherHello{}, failover.Peer{}, failover.Forget{}, failover.PeerReport{}, failover.PeerSight{}, failover.Quorum{},
		failover.Committed{}, failover.Restored{}, failover.ReplayDone{}, failover.Local{}, failover.ProposalFailed{},
		failover.Renewed{}, failover.RenewRequest{}, failover.FailoverRequest{}, failover.CheckDone{}, failover.SetScript{},
		failover.Resolved{}, failover.SetHostnames{}, failover.Look{}, failover.SetTimers{}, failover.Heartbeat{}, failover.Drained{},
		failover.Draining{}, failover.SavedVotes{}, failover.VoteRequest{}, failover.SupportReply{},
	} {
		gob.RegisterName(reflect.TypeOf(ev).Name(), ev)
	}
}

// Writer records the inputs of one Machine. It is not safe for concurrent use.
type Writer struct {
	zip  *gzip.Writer
	enc  *gob.Encoder
	wall func(time.Time) time.Time
	err  error
}

// NewWriter starts the recording of a Machine that was created with c.
func NewWriter(out io.Writer, c failover.Config) *Writer {
	registerEvents()
	zip, _ := gzip.NewWriterLevel(out, gzip.BestSpeed) // the level is valid
	w := &Writer{zip: zip, enc: gob.NewEncoder(zip), wall: c.Wall}
	h := header{Config: c}
	if h.Config.Local = nil; c.Local != nil {
		h.Local, w.err = c.Local.Snapshot()
	}
	w.err = errors.Join(w.err, w.enc.Encode(h))
	return w
}

// Add records the next event. Close reports any error.
func (w *Writer) Add(ev failover.Event) {
	if w.err != nil {
		return
	}
	s := step{Event: ev}
	switch ev := ev.(type) {
	case failover.Committed:
		s.Payload, w.err = ev.Command.Encode()
		ev.Command = failover.Command{}
		s.Event = ev
	case failover.Local:
		s.Payload, w.err = ev.Command.Encode()
		s.Event = failover.Local{At: ev.At}
	case failover.Restored:
		s.Payload, w.err = ev.State.Snapshot()
		s.Event = failover.Restored{At: ev.At, Replayed: ev.Replayed}
	}
	if at := timeOf(ev); w.wall != nil {
		s.Skew = w.wall(at).Sub(at)
	}
	w.err = errors.Join(w.err, w.enc.Encode(&s))
}

// Close completes the recording. It does not close the underlying writer.
func (w *Writer) Close() error { return errors.Join(w.err, w.zip.Close()) }

func timeOf(ev failover.Event) time.Time {
	return reflect.ValueOf(ev).FieldByName("At").Interface().(time.Time)
}

// reader is the inverse of Writer.
type reader struct {
	dec  *gob.Decoder
	skew time.Duration // at the last event
}

func newReader(in io.Reader) (*reader, failover.Config, error) {
	registerEvents()
	zip, err := gzip.NewReader(in)
	if err != nil {
		return nil, failover.Config{}, err
	}
	r, h := &reader{dec: gob.NewDecoder(bufio.NewReader(zip))}, header{}
	if err = r.dec.Decode(&h); err == nil && h.Local != nil {
		h.Config.Local, err = failover.ReadSnapshot(h.Local)
	}
	h.Config.Wall = func(t time.Time) time.Time { return t.Add(r.skew) }
	return r, h.Config, err
}

// next returns the next event, or io.EOF.
func (r *reader) next() (_ failover.Event, err error) {
	var s step
	if err := r.dec.Decode(&s); err != nil {
		return nil, err
	}
	r.skew = s.Skew
	switch ev := s.Event.(type) {
	case failover.Committed:
		ev.Command, err = failover.DecodeCommand(s.Payload)
		return ev, err
	case failover.Local:
		ev.Command, err = failover.DecodeCommand(s.Payload)
		return ev, err
	case failover.Restored:
		ev.State, err = failover.ReadSnapshot(s.Payload)
		return ev, err
	}
	return s.Event, nil
}
