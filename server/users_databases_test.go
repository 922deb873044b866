package server

import (
	"strings"
	"testing"
	"time"
)

// No path lets a user access a database that its rules exclude.
func TestDatabasePermissions(t *testing.T) {
	n := startServer(t, nil)
	n.want("ACL SETUSER one on nopass ~* &* +@all db=1,2", "OK")
	n.want("ACL SETUSER two on nopass ~* +@all db=0 (+select db=1)", "OK")
	n.want("ACL SETUSER sorter on nopass ~list +@all db=0 (~* +@all db=1)", "OK")
	w := dialWire(t, n)
	const denied = "-NOPERM No permissions to access database"
	for _, step := range [][2]string{
		{"AUTH one x", "+OK"}, {"PING", "+PONG"}, {"GET k", denied}, {"DBSIZE", denied}, {"WATCH k", denied},
		{`EVAL "return redis.call('GET', 'k')" 0`, denied},
		{"MULTI", "+OK"}, {"SELECT 1", "+QUEUED"}, {"SET k v", "+QUEUED"}, {"EXEC", "*2"}, {"", "+OK"}, {"", "+OK"},
		{"SELECT 0", denied}, {"MOVE k 0", denied}, {"SWAPDB 1 0", denied}, {"SWAPDB 0 1", denied}, {"FLUSHALL", denied},
		{"COPY k c DB 0 REPLACE", denied}, {"COPY k c DB 2 DB 0", denied}, {"COPY k c DB 0 DB 2", ":1"},
		{`EVAL "redis.call('SELECT', 0)" 0`, denied},
		{"AUTH two x", "+OK"}, {"SELECT 0", "+OK"}, {"DBSIZE", ":0"},
		{`EVAL "redis.call('SELECT', 1) return redis.call('GET', 'k')" 0`, denied},
		{"MULTI", "+OK"}, {"SELECT 1", "+QUEUED"}, {"GET k", denied}, {"DISCARD", "+OK"},
		{"AUTH sorter x", "+OK"}, {"SORT list GET other*", "-ERR GET option of SORT denied"},
	} {
		if step[0] != "" {
			w.send(step[0] + "\r\n")
		}
		if got := w.line(); !strings.HasPrefix(got, step[1]) {
			t.Fatalf("%s: %q, want %q", step[0], got, step[1])
		}
	}
}

// Every command that reads or writes data is denied to a user without databases.
func TestDatabasePermissionsCoverTheCommandTable(t *testing.T) {
	var s *Server
	n := startServerWith(t, func(started *Server) { s = started })
	n.want("ACL SETUSER none on nopass ~* &* +@all resetdbs", "OK")
	for _, cmd := range s.table.All() {
		categories := " " + strings.Join(cmd.Categories(), " ") + " "
		categories = strings.ReplaceAll(categories, "@", "")
		if cmd.IsContainer() || !strings.Contains(categories, " read ") && !strings.Contains(categories, " write ") {
			continue
		}
		line := strings.ReplaceAll(cmd.Full, "|", " ")
		line += strings.Repeat(" 1", max(cmd.Arity, -cmd.Arity)-len(strings.Fields(line)))
		if got := n.do("ACL DRYRUN none " + line); !strings.Contains(got, "no permissions to access database") {
			t.Errorf("%s: %s", line, got)
		}
	}
}

func TestLeastRecentlyModifiedIgnoresReads(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		c := v.newClient()
		c.do("CONFIG SET maxmemory-policy allkeys-lrm")
		c.do("SET k v")
		time.Sleep(10 * time.Second)
		c.send("STRLEN k\r\nOBJECT IDLETIME k\r\nAPPEND k w\r\nOBJECT IDLETIME k\r\n")
		c.expect(":1\r\n:10\r\n:2\r\n:0\r\n")
	})
}
