package server

import (
	"testing"
	"testing/synctest"
	"time"
)

// A blocked XREADGROUP fails with the usual error when its stream or group is removed.
func TestGroupDeletionUnblocksReader(t *testing.T) {
	const (
		noGroup   = "-NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option\r\n"
		wrongType = "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"
	)
	tests := []struct{ do, want string }{
		{"DEL s", noGroup},
		{"UNLINK s", noGroup},
		{"FLUSHALL", noGroup},
		{"RENAME s t", noGroup},
		{"MOVE s 1", noGroup},
		{"XGROUP DESTROY s g", noGroup},
		{"SET s x", wrongType},
		{"SWAPDB 0 1", noGroup},
		{"PEXPIREAT s 1", noGroup},
	}
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		reader, other := v.newClient(), v.newClient()
		for _, test := range tests {
			other.send("FLUSHALL\r\nXGROUP CREATE s g $ MKSTREAM\r\n")
			other.expect("+OK\r\n+OK\r\n")
			reader.send("XREADGROUP GROUP g c BLOCK 0 STREAMS s >\r\n")
			synctest.Wait()
			other.send(test.do + "\r\n")
			other.line()
			reader.expect(test.want)
		}
	})
}

// If an entry is trimmed before the blocked reader is served, the reader stays blocked with the same ID
// and deadline.
func TestReaderStaysBlockedIfEntryIsTrimmed(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		reader, other := v.newClient(), v.newClient()
		start := time.Now()
		reader.send("XREAD BLOCK 1000 STREAMS s $\r\n")
		synctest.Wait()
		time.Sleep(600 * time.Millisecond)
		other.send("XADD s MAXLEN 0 1-1 f v\r\nXADD t 1-1 f v\r\n")
		other.expect("$3\r\n1-1\r\n$3\r\n1-1\r\n")
		reader.expect("*-1\r\n")
		if d := time.Since(start); d < time.Second || d > 1002*time.Millisecond {
			t.Errorf("timed out after %v, want 1s", d)
		}
		reader.send("XREAD BLOCK 0 STREAMS s $\r\n")
		synctest.Wait()
		other.send("MULTI\r\nXADD s 2-1 f v\r\nXADD s 2-2 f v\r\nEXEC\r\n")
		other.expect("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$3\r\n2-1\r\n$3\r\n2-2\r\n")
		reader.expect("*1\r\n*2\r\n$1\r\ns\r\n*2\r\n*2\r\n$3\r\n2-1\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n*2\r\n$3\r\n2-2\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n")
	})
}

// New entries go to a group's blocked consumers in FIFO order.
func TestBlockedConsumersShareEntries(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		a, b, other := v.newClient(), v.newClient(), v.newClient()
		other.send("XGROUP CREATE s g $ MKSTREAM\r\n")
		other.expect("+OK\r\n")
		a.send("XREADGROUP GROUP g a COUNT 1 BLOCK 0 STREAMS s >\r\n")
		synctest.Wait()
		b.send("XREADGROUP GROUP g b COUNT 1 BLOCK 0 STREAMS s >\r\n")
		synctest.Wait()
		other.send("XADD s 1-1 f v\r\n")
		a.expect("*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n")
		other.send("XADD s 1-2 f v\r\nXPENDING s g\r\n")
		b.expect("*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n1-2\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n")
		other.expect("$3\r\n1-1\r\n$3\r\n1-2\r\n*4\r\n:2\r\n$3\r\n1-1\r\n$3\r\n1-2\r\n*2\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n*2\r\n$1\r\nb\r\n$1\r\n1\r\n")
	})
}
