package server

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
)

// While a large JSON or RESTORE payload is parsed, other clients are served and the sender's later
// commands wait.
func TestLargePayloadsDoNotBlockOthers(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		for range cap(v.s.workerSem) { // keep background workers from starting
			v.s.workerSem <- struct{}{}
		}
		const elements = minBackgroundPayload / 4
		doc := "[" + strings.Repeat("123,", elements) + "4]"
		list := rdb.Value{Kind: rdb.KindList, Type: rdb.TypeList}
		for i := range minBackgroundPayload / 4 {
			list.Elements = append(list.Elements, []byte(fmt.Sprint(i)))
		}
		dump := string(new(rdb.Appender).AppendDump(nil, list, rdb.Version))
		w, other := v.newClient(), v.newClient()
		var all []byte
		for _, args := range [][]string{
			{"SET", "text", "v"},
			{"JSON.SET", "doc", "$", doc},
			{"JSON.ARRLEN", "doc"},
			{"JSON.SET", "doc", "$[1]", doc},
			{"JSON.ARRLEN", "doc", ".[1]"},
			{"JSON.SET", "doc", "$", doc + "]"},
			{"JSON.SET", "doc", "$", `["short"]`}, // must not reuse the rejected payload above
			{"JSON.ARRLEN", "doc"},
			{"JSON.SET", "text", "$", doc},
			{"MULTI"}, {"JSON.SET", "doc", "$", doc}, {"EXEC"},
			{"JSON.ARRLEN", "doc"},
			{"RESTORE", "list", "0", dump},
			{"RESTORE", "list", "0", dump},
			{"RESTORE", "list", "0", dump[:len(dump)-1], "REPLACE"},
			{"LLEN", "list"},
		} {
			all = resp.AppendCommandString(all, args...)
		}
		go func() { _, _ = w.conn.Write(all) }()
		w.expect("+OK\r\n")
		synctest.Wait()
		other.send("EXISTS doc text\r\n")
		other.expect(":1\r\n")
		for range cap(v.s.workerSem) {
			<-v.s.workerSem
		}
		w.expect(fmt.Sprintf("+OK\r\n:%d\r\n+OK\r\n:%d\r\n", elements+1, elements+1))
		if line := w.line(); !strings.HasPrefix(line, "-") {
			t.Errorf("JSON with an extra bracket: %q, want an error", line)
		}
		w.expect("+OK\r\n:1\r\n")
		if line := w.line(); !strings.HasPrefix(line, "-") {
			t.Errorf("key of the wrong type: %q, want an error", line)
		}
		w.expect(fmt.Sprintf("+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n:%d\r\n", elements+1))
		w.expect("+OK\r\n-BUSYKEY Target key name already exists.\r\n-ERR DUMP payload version or checksum are wrong\r\n")
		w.expect(fmt.Sprintf(":%d\r\n", len(list.Elements)))
	})
}
