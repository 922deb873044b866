package replication

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// A full sync that would discard local writes is refused, or preceded by a backup (rescue file). The
// replica is at offset 42 of replication ID 5, and the master has ID 7.
func TestGuardAndRescue(t *testing.T) {
	vedette := func(parent ReplID, fork int64) string {
		return "+" + lineage.FromInfo(string(testID(7)), string(parent), 99, fork+1).String() + "\r\n"
	}
	redis := func(parent ReplID, fork int64) string {
		text := fmt.Sprintf("master_replid:%s\r\nmaster_replid2:%s\r\nmaster_repl_offset:99\r\nsecond_repl_offset:%d\r\n", testID(7), parent, fork+1)
		return fmt.Sprintf("-ERR unknown\r\n$%d\r\n%s\r\n", len(text), text)
	}
	for master, lacks := range map[string]Offset{
		vedette(testID(5), 30): 12, vedette(testID(5), 42): 0, vedette(testID(6), 50): 42,
		redis(testID(5), 41): 1, redis(testID(5), 42): 0, redis("", -2): 42,
		"-ERR unknown\r\n-NOPERM no\r\n": 42,
	} {
		for _, tt := range []struct {
			guarded bool
			permit  ReplID
			// disk is the error that Options.Rescue returns. want is the attempt's expected error if
			// the master lacks local writes.
			disk, want error
		}{
			{},
			{guarded: true, want: errMasterLacksData},
			{guarded: true, permit: testID(8), want: errMasterLacksData},
			{guarded: true, permit: testID(7)},
			{guarded: true, permit: anyMaster},
			{guarded: true, permit: anyMaster, disk: fs.ErrPermission, want: errRescueFailed},
		} {
			synctest.Test(t, func(t *testing.T) {
				var rescued Offset
				rdb := snapshot(t)
				replies := fmt.Sprintf("%s%s+FULLRESYNC %s 99\r\n$%d\r\n%s", handshakeReplies, master, testID(7), len(rdb), rdb)
				_, _, _, err := runAttempt(t, strings.NewReader(replies), func(a *Attempt) {
					a.local, a.guarded, a.monitored = lineage.FromInfo(string(testID(5)), "", 42, 0), tt.guarded, tt.guarded
					a.permit.Store(tt.permit)
					a.opt.Rescue = func(_ context.Context, n Offset) error { rescued += n; return tt.disk }
				})
				wantErr, wantRescued := tt.want, lacks
				if lacks == 0 {
					wantErr = nil
				} else if wantErr == errMasterLacksData {
					wantRescued = 0
				}
				if !errors.Is(err, wantErr) || rescued != wantRescued {
					t.Errorf("%q, %+v: %v, rescued %d bytes; want %v, %d", master, tt, err, rescued, wantErr, wantRescued)
				}
			})
		}
	}
}
