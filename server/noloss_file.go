package server

import (
	"fmt"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/persist"
)

// A server in no-loss operation that comes back must not serve anybody before it knows whether
// it may. A file next to the snapshot remembers that. After an orderly end it also says which
// copy the snapshot is. The next start removes that statement before it does anything else, since it
// is only true once: the data change from then on.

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
	n.noted = path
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
	if _, last, ok := strings.Cut(string(text), "\ncopy "); ok {
		var is snapshotOf
		_, err := fmt.Sscanf(last, "%s %d %s %d %t\n", &has.Copy, &has.Promised, &is.id, &is.offset, &has.Bound)
		if err != nil || is != n.loaded || n.note() != nil {
			has.Copy = ""
		}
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
	if err := persist.ReplaceFile(n.path(), []byte(noLossText+line)); err != nil {
		n.srv.log.Warn().Err(err).Msg("the next start will not know that the snapshot has every answered write")
	}
}
