package info

import (
	"strings"
	"testing"
	"time"
)

const fullBeat = "run_id=abc,replica=1,loading=1,offset=7,busy_usec=3000000,command=debug|sleep,may_pause_usec=5,disk_wait_usec=2,replica_wait_usec=3," +
	"awaits=a1:5;b2:0,write_fault=disk_full,master=[::1]:6379,master_silence_usec=4,master_beats=1,link_stall_usec=6"

func TestBeatWireFormat(t *testing.T) {
	want := Beat{RunID: "abc", Replica: true, Loading: true, Offset: 7, Busy: 3 * time.Second, Command: "debug|sleep", MayPause: 5 * time.Microsecond,
		DiskWait: 2 * time.Microsecond, ReplicaWait: 3 * time.Microsecond, WriteFault: WriteDiskFull,
		Awaits: Acks("").With("a1", 5).With("no id", 1).With("b2", 0),
		Master: "[::1]:6379", MasterSilence: 4 * time.Microsecond, MasterBeats: true, LinkStall: 6 * time.Microsecond}
	if got := string(want.Append(nil)); got != fullBeat {
		t.Errorf("Append = %s", got)
	}
	if got, err := ParseBeat(fullBeat + ",newer=field"); err != nil || got != want {
		t.Errorf("ParseBeat = %+v, %v", got, err)
	}
	if got := string(Beat{RunID: "abc", Command: "a,replica=1\r\n"}.Append(nil)); got != "run_id=abc" {
		t.Errorf("a command name changed the format: %q", got)
	}
	for _, bad := range []string{"", "PONG", "offset=1", "run_id=a,x=" + strings.Repeat("x", MaxBeatBytes)} {
		if _, err := ParseBeat(bad); err == nil {
			t.Errorf("ParseBeat accepted %.20q", bad)
		}
	}
}

func FuzzParseBeat(f *testing.F) {
	f.Add(fullBeat)
	f.Add("run_id=a,busy_usec=-1,offset=99999999999999999999,command==")
	f.Fuzz(func(t *testing.T, line string) {
		b, err := ParseBeat(line)
		if err != nil {
			return
		}
		if again, err := ParseBeat(string(b.Append(nil))); err != nil || again != b {
			t.Errorf("%+v became %+v, %v", b, again, err)
		}
	})
}
