package server

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/persist"
)

// A server in no-loss operation that comes back must not serve anybody before it knows whether
// it may. A file next to the snapshot remembers that. After an orderly end it also says which
// copy the snapshot is. The next start removes that statement before it does anything else, since it
// is only true once: the data change from then on. With appendfsync always the file names the copy
// all the time, since the AOF has every write that this server has acknowledged.

// noLossSuffix makes the name of that file from the snapshot's.
const noLossSuffix = ".no-loss"

const noLossText = "Sentinels decide whether this server serves clients. NOLOSS OFF ends that.\n"

// snapshotOf is the moment of a history that a snapshot shows.
type snapshotOf struct {
	id     replication.ReplID
	offset replication.Offset
}

func (n *noLoss) path() string { return n.srv.rdbPath() + noLossSuffix }

// note writes the file, once.
func (n *noLoss) note() error {
	path := n.path()
	if n.noted == path {
		return nil
	}
	if err := persist.ReplaceFile(path, []byte(noLossText)); err != nil {
		return err
	}
	n.forget()
	n.noted, n.durable = path, replication.Possession{}
	return nil
}

// forget removes the file.
func (n *noLoss) forget() {
	if n.noted == "" {
		return
	}
	if err := os.Remove(n.noted); err != nil && !os.IsNotExist(err) {
		n.srv.log.Warn().Err(err).Msg("no-loss operation has ended, but this cannot be written to the disk")
	}
	n.noted = ""
}

// restore is for the start, when the data set is there.
func (n *noLoss) restore() {
	text, err := os.ReadFile(n.path())
	if err != nil && !n.srv.cfg.NoLoss {
		return
	}
	var has replication.Possession
	durable := n.readDurable(string(text))
	if _, last, ok := strings.Cut(string(text), "\ncopy "); ok {
		var is snapshotOf
		_, err := fmt.Sscanf(last, "%s %d %s %d %t\n", &has.Copy, &has.Promised, &is.id, &is.offset, &has.Bound)
		if err != nil || is != n.loaded || durable.Copy == "" && n.note() != nil {
			has.Copy = ""
		}
	}
	_, has.Peers, _ = strings.Cut(string(text), "\n"+peersPrefix)
	if durable.Copy != "" {
		durable.Peers = has.Peers
		has, n.noted, n.durable = durable, n.path(), durable
	}
	if err := n.note(); err != nil {
		n.srv.log.Warn().Err(err).Msg("no-loss operation continues, but this cannot be written to the disk")
	}
	n.srv.repl.RestoreNoLoss(has, n.srv.loop.Started.Add(n.srv.loop.Mono()))
	n.review()
}

// keepCopy notes, after the last save of an orderly end, which copy the files on disk are, and how far
// their history goes. The next start compares that with the files.
func (n *noLoss) keepCopy() {
	repl := n.srv.repl
	if !repl.Keeping() {
		return
	}
	has, stream := repl.Possession(), repl.Stream()
	line := fmt.Sprintf("copy %s %d %s %d %t\n", has.Copy, has.Promised, stream.ID(), stream.Offset(), has.Bound)
	if err := persist.ReplaceFile(n.path(), []byte(noLossText+line+durableLine(n.durable)+peersPrefix+has.Peers)); err != nil {
		n.srv.log.Warn().Err(err).Msg("the next start will not know that the snapshot has every answered write")
	}
}

// durableFormat: copy ID, promised term, and whether a read lease may be running.
const durableFormat = "durable %s %d %t\n"

// peersPrefix begins the last line of the file.
const peersPrefix = "peers "

func durableLine(p replication.Possession) string {
	if p.Copy == "" {
		return ""
	}
	return fmt.Sprintf(durableFormat, p.Copy, p.Promised, p.Bound)
}

// readDurable returns the copy that the file names, if the dataset was loaded from the AOF.
func (n *noLoss) readDurable(text string) (p replication.Possession) {
	i := strings.Index(text, "\ndurable ")
	if i < 0 || !n.loadedAOF {
		return p
	}
	if _, err := fmt.Sscanf(text[i+1:], durableFormat, &p.Copy, &p.Promised, &p.Bound); err != nil {
		return replication.Possession{}
	}
	return p
}

// noteDurable keeps the file's claim true. It is called before replies and acknowledgements leave, and
// writes only when the copy, the term or the configuration has changed.
func (n *noLoss) noteDurable() {
	s := n.srv
	var has replication.Possession
	switch {
	case !s.repl.Config().Durable:
	case s.aof.Complete() && !s.repl.Loads():
		has = s.repl.Possession()
	case n.durable.Copy != "": // the old files stay, and nothing is acknowledged, until new ones are complete
		has = s.repl.Possession()
		has.Copy = n.durable.Copy
	}
	if has == n.durable || s.loop.Stopped {
		return
	}
	n.durable = has
	if err := persist.ReplaceFile(n.noted, []byte(noLossText+durableLine(has)+peersPrefix+has.Peers)); err != nil {
		s.log.Warn().Err(errors.Join(err, os.Truncate(n.noted, 0))).Msg("No-loss mode: this copy will not count after a crash")
	}
}
