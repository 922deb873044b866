package server

import (
	"io"
	"testing"
	"time"
)

// Fields that expire go without anybody asking for them, their hash with the last
// one, and replicas are told.
func TestFieldsExpireByThemselves(t *testing.T) {
	hostile(t, unchanged, func(t *testing.T, v *virtual) {
		replica, client := v.wire(), v.wire()
		replica.follow()
		client.says("HSET h a 1 b 2\r\nHPEXPIRE h 300 FIELDS 1 a\r\nHPEXPIRE h 900 FIELDS 1 b\r\n")
		client.hears(":2\r\n*1\r\n:1\r\n*1\r\n:1\r\n")
		time.Sleep(2 * time.Second)
		client.says("DBSIZE\r\n")
		client.hears(":0\r\n")
		for _, want := range []string{"SELECT 0", "HSET h a 1 b 2", "HPEXPIREAT h 946684800300 FIELDS 1 a",
			"HPEXPIREAT h 946684800900 FIELDS 1 b", "HDEL h a", "HDEL h b"} {
			if got := replica.next(); got != want {
				t.Errorf("told %q, want %q", got, want)
			}
		}
		if got := client.info("expired_subkeys"); got != "2" {
			t.Errorf("expired_subkeys:%s, want 2", got)
		}
		client.ask("CONFIG RESETSTAT")
		client.ask("HSET h a 1")
		client.ask("HEXPIRE h 100 FIELDS 1 a")
		client.ask("PING") // what is left of HEXPIRE's reply
		client.line()
		if got := client.info("db0"); got != "keys=1,expires=0,avg_ttl=0,subexpiry=1" {
			t.Errorf("db0:%s", got)
		}
		if got := client.info("expired_subkeys"); got != "0" {
			t.Errorf("expired_subkeys:%s after CONFIG RESETSTAT", got)
		}
	})
}

// answering is a replica's own port, which answers whatever it is sent.
func (v *virtual) answering(port, answer string) {
	v.t.Helper()
	ln, err := v.host.Listen("10.0.0.2:" + port)
	if err != nil {
		v.t.Fatal(err)
	}
	v.t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 100))
			_, _ = io.WriteString(conn, answer)
			conn.Close()
		}
	}()
}

// A replica that has not said it knows such fields is dropped when there are some. As long
// as there are, it waits until it has answered whether it knows a command that came with
// them.
func TestOldReplicaWaitsWhileFieldsExpire(t *testing.T) {
	hostile(t, unchanged, func(t *testing.T, v *virtual) {
		v.answering("72", "-ERR unknown command 'HPEXPIREAT', with args beginning with: \r\n")
		v.answering("74", "-ERR wrong number of arguments for 'hpexpireat' command\r\n")
		ours, redis, client := v.wire(), v.wire(), v.wire()
		ours.follow()
		redis.follow("capa", "later")
		client.says("HSET h a 1\r\n")
		client.hears(":1\r\n")
		for _, w := range []*wire{ours, redis} {
			for _, want := range []string{"SELECT 0", "HSET h a 1"} {
				if got := w.next(); got != want {
					t.Errorf("told %q, want %q", got, want)
				}
			}
		}
		client.says("HPEXPIRE h 60000 FIELDS 1 a\r\n")
		client.hears("*1\r\n:1\r\n")
		if got := ours.next(); got != "HPEXPIREAT h 946684860000 FIELDS 1 a" {
			t.Errorf("told %q", got)
		}
		redis.ends()
		asks := func(about, want string) {
			t.Helper()
			again := v.wire()
			again.says("REPLCONF capa eof capa psync2 " + about + "\r\n")
			again.hears("+OK\r\n")
			again.says("PSYNC ? -1\r\n")
			again.hears(want)
			again.conn.Close()
		}
		refused := `-NOMASTERLINK This replica does not support the data set: key "h" in database 0 is a hash with field TTLs`
		const probing = "-NOMASTERLINK Checking"
		asks("listening-port 72", probing)
		asks("listening-port 74", probing)
		asks("listening-port 80 version 8.1.0", refused) // Valkey
		v.answering("75", "-ERR wrong number of arguments for 'hpexpireat' command\r\n")
		asks("ip-address 10.9.9.9 listening-port 75", probing)
		time.Sleep(time.Second)
		asks("listening-port 72", refused)
		asks("listening-port 74", "+FULLRESYNC ")
		asks("ip-address 10.9.9.9 listening-port 75", "+FULLRESYNC ") // asked at its own address, not where it sent us
		time.Sleep(time.Minute)
		v.wire().follow("version", "8.1.0") // the hash is gone
	})
}
