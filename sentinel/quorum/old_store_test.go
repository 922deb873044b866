package quorum

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// A store written by version 0.1.0, in a three-sentinel cluster after one failover, opens with its
// identity, membership and state intact.
func TestOldStoreOpens(t *testing.T) {
	st, _ := oldStore(t)
	q, err := New(Config{Store: &Store{st}, Initial: &failover.Agreed{}, Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	const id, cluster = "1eb217db6f60e6249294f698d055abfcd837c652", "6be33a7b3e18cf457a8d260bb0ee533fa980bbf9"
	if meta := q.local.Meta(); q.MyID() != id || meta.Cluster != cluster || !meta.Ready || !meta.Merged || len(meta.Key) == 0 {
		t.Errorf("unexpected metadata %+v", meta)
	}
	m := q.Local().Master("mymaster")
	if m == nil || m.Addr.Port != 21480 || m.ConfigEpoch != 1 || m.Settings.ParallelSyncs != 2 || len(m.Replicas) != 1 {
		t.Errorf("the master is %+v", m)
	}
	replayed, err := st.ReplayLog()
	if err != nil || len(replayed.Servers) != 3 || replayed.Agreed.Cluster != cluster || len(replayed.Agreed.History) != 1 {
		t.Errorf("the log holds %+v, %v", replayed, err)
	}
	if err := st.Close(); err != nil {
		t.Error(err)
	}
}

// oldStore unpacks the 0.1.0 store into a temporary directory and opens it.
func oldStore(t *testing.T) (st *raftstore.Store, dirPath string) {
	t.Helper()
	dir := t.TempDir()
	dirPath = filepath.Join(dir, "vedette-sentinel-21380")
	if err := os.Mkdir(dirPath, 0o700); err != nil {
		t.Fatal(err)
	}
	unpack(t, "testdata/store-0.1.0.db.gz", filepath.Join(dirPath, "raft.db"))
	st, err := raftstore.Open(dir, 21380, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	return st, dirPath
}

// If the latest snapshot is corrupt and the Raft log does not reach back to an earlier one, the
// sentinel leaves its cluster but keeps its local state.
func TestDamagedSnapshot(t *testing.T) {
	st, dirPath := oldStore(t)
	sink, err := st.Snapshots.Create(raft.SnapshotVersionMax, 12, 3, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write([]byte("{}")); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(sink.Close(), st.Logs.DeleteRange(1, 10), st.CheckReplayable()); err != nil {
		t.Fatalf("before corruption: %v", err)
	}
	state := filepath.Join(dirPath, "snapshots", sink.ID(), "state.bin")
	if err := os.WriteFile(state, []byte("{]"), 0o600); err != nil {
		t.Fatal(err)
	}
	q, err := New(Config{Store: &Store{st}, Initial: &failover.Agreed{}, Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	oldID := q.local.Meta().ServerID()
	if err := q.lifecycle.resume(); err != nil {
		t.Fatal(err)
	}
	node, _ := q.raft.current()
	if meta := q.local.Meta(); node != nil || meta.Cluster != "" || meta.ServerID() == oldID || q.Local().Master("mymaster") == nil {
		t.Errorf("unexpected metadata %+v", meta)
	}
	if err := st.CheckReplayable(); err != nil {
		t.Error(err)
	}
	if err := st.Close(); err != nil {
		t.Error(err)
	}
}

// lossyDisk fails its first write with EIO.
type lossyDisk struct {
	raft.StableStore
	lost bool
}

func (d *lossyDisk) Set(k, v []byte) error {
	if !d.lost {
		d.lost = true
		return syscall.EIO
	}
	return d.StableStore.Set(k, v)
}

// After an EIO the store file is replaced, even though the next write succeeds.
func TestLossyDisk(t *testing.T) {
	st, _ := oldStore(t)
	q, err := New(Config{
		Store: &Store{st}, Initial: &failover.Agreed{}, Log: zerolog.Nop(), Announce: func() string { return "127.0.0.1:1" },
		Options: func() client.Options {
			return client.Options{Dial: func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	st.Stable = &lossyDisk{StableStore: st.Stable}
	for range 2 {
		_ = st.SaveMeta(q.local.Meta())
	}
	if err := q.lifecycle.tick(t.Context()); err != nil {
		t.Fatal(err)
	}
	meta, err := st.ReadMeta()
	if _, same := st.Stable.(*lossyDisk); err != nil || same || meta.MyID != q.MyID() || meta.Cluster != "" || q.Local().Master("mymaster") == nil {
		t.Errorf("server ID %s, cluster %q, error %v", meta.ServerID(), meta.Cluster, err)
	}
	if fault := st.Fault(); fault != (raftstore.Fault{}) || st.DataLossError() != nil {
		t.Errorf("store fault not cleared: %+v", fault)
	}
	if err := st.Close(); err != nil {
		t.Error(err)
	}
}

func unpack(t *testing.T, from, to string) {
	t.Helper()
	f, err := os.Open(from)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(z)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(to, b, 0o600); err != nil {
		t.Fatal(err)
	}
}
