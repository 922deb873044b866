package info

import (
	"reflect"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	const text = "# Server\r\nredis_version:7.0.15\r\nconfig_file:\r\n\r\n# Replication\r\n:\r\nrole\r\nmaster_host:::1\n"
	want := []Field{{"redis_version", "7.0.15"}, {"config_file", ""}, {"master_host", "::1"}}
	if got := Parse(text + "long:" + strings.Repeat("x", maxLineBytes)); !reflect.DeepEqual(got, want) {
		t.Errorf("%q", got)
	}
	if got := Map("role:slave\nrole:master\n"); len(got) != 1 || got["role"] != "master" {
		t.Errorf("%q", got)
	}
}

func TestReplica(t *testing.T) {
	for _, tt := range []struct {
		f    Field
		want Replica
		ok   bool
	}{
		{Field{"slave0", "ip=10.0.0.2,port=6379,state=online,offset=42,lag=1"}, Replica{"10.0.0.2", "6379", true, 42, 1}, true},
		{Field{"slave12", "ip=::1,port=6380,state=wait_bgsave,offset=0,lag=0"}, Replica{"::1", "6380", false, 0, 0}, true},
		{Field{"slave0", "10.0.0.2,6379,online"}, Replica{"10.0.0.2", "6379", true, -1, 0}, true},
		{Field{"slave1", "ip=10.0.0.2,port=0,state=send_bulk,offset=0,lag=0,type=rdb-channel"}, Replica{"10.0.0.2", "0", false, 0, 0}, false},
		{Field{"slave0", "odd"}, Replica{}, false},
		{Field{"slave_priority", "100"}, Replica{}, false},
		{Field{"slave", "ip=a,port=1"}, Replica{}, false},
	} {
		if got, ok := tt.f.Replica(); got != tt.want || ok != tt.ok {
			t.Errorf("%q: %+v, %v", tt.f, got, ok)
		}
	}
}

func TestKeys(t *testing.T) {
	if keys, expiring, ok := (Field{"db3", "keys=12,expires=4,avg_ttl=0"}).Keys(); keys != 12 || expiring != 4 || !ok {
		t.Error(keys, expiring, ok)
	}
	if _, _, ok := (Field{"dbsize", "keys=12"}).Keys(); ok {
		t.Error("dbsize was parsed as a database")
	}
}

// For any input, Parse returns a bounded number of fields, each of which appears in the input.
func FuzzParse(f *testing.F) {
	f.Add("# Replication\r\nrole:master\r\nslave0:ip=10.0.0.2,port=6379,state=online,offset=42,lag=0\r\n")
	f.Add("role:slave\nmaster_host:::1\ndb0:keys=99999999999999999999\n")
	f.Add(strings.Repeat("a:\n", maxFields+1))
	f.Fuzz(func(t *testing.T, text string) {
		fields := Parse(text)
		if len(fields) > maxFields {
			t.Fatalf("%d fields", len(fields))
		}
		rest := text
		for _, x := range fields {
			line := x.Name + ":" + x.Value
			i := strings.Index(rest, line)
			if x.Name == "" || i < 0 || strings.Contains(x.Name, ":") || strings.Contains(line, "\n") || len(line) > maxLineBytes {
				t.Fatalf("%q is not a line of %q", line, rest)
			}
			rest = rest[i+len(line):]
			if r, ok := x.Replica(); ok && !x.Numbered("slave") {
				t.Errorf("%+v of %q", r, x)
			}
			if keys, expiring, ok := x.Keys(); !ok && keys+expiring != 0 {
				t.Errorf("%d and %d keys of %q", keys, expiring, x)
			}
		}
	})
}
