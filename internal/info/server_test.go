package info

import (
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestParseServer(t *testing.T) {
	runID := strings.Repeat("a", 40)
	tests := []struct {
		name, in string
		want     Server
	}{
		{"search indexes are being built", "vedette_indexes_building:2", Server{Priority: 100, Announced: true, Written: -1, Indexing: true}},
		{"nothing", "", Server{Priority: 100, Announced: true, Written: -1}},
		{
			"Redis 7 master",
			"# Server\r\nredis_version:7.0.15\r\nrun_id:" + runID + "\r\nuptime_in_seconds:12\r\n\r\n# Replication\r\n" +
				"role:master\r\nconnected_slaves:2\r\nslave0:ip=10.0.0.2,port=6379,state=online,offset=42,lag=0\r\n" +
				"slave1:ip=::1,port=6380,state=wait_bgsave,offset=0,lag=3\r\nmaster_repl_offset:43\r\n",
			Server{
				RunID: runID, Role: RoleMaster, Priority: 100, Announced: true, Written: -1, MasterOffset: 43, Uptime: 12 * time.Second,
				Version:      "Redis 7.0.15",
				ReplicaLinks: map[string]ReplicaLink{"10.0.0.2:6379": {Offset: 42, Online: true}, "[::1]:6380": {AckAge: 3 * time.Second}},
				Acks:         []Ack{{Addr: Addr{Host: "10.0.0.2", Port: 6379}, Offset: 42}},
				Replicas:     []Addr{{Host: "10.0.0.2", Port: 6379}, {Host: "::1", Port: 6380}},
			},
		},
		{
			"a replica",
			"role:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:6379\r\nmaster_link_status:down\r\n" +
				"master_link_down_since_seconds:7\r\nslave_priority:5\r\nslave_repl_offset:99\r\nreplica_announced:0\r\n",
			Server{Written: -1,
				Role: RoleSlave, MasterAddr: Addr{Host: "10.0.0.1", Port: 6379}, MasterLinkDown: 7 * time.Second,
				Priority: 5, Offset: 99,
			},
		},
		{
			"Redis 2.4 master",
			"role:master\nslave0:10.0.0.2,6379,online\n",
			Server{Role: RoleMaster, Priority: 100, Announced: true, Written: -1,
				ReplicaLinks: map[string]ReplicaLink{"10.0.0.2:6379": {Offset: -1, Online: true}},
				Replicas:     []Addr{{Host: "10.0.0.2", Port: 6379}}},
		},
		{
			"Valkey master with dual-channel replication and AOF",
			"redis_version:7.2.4\naof_enabled:1\nrole:master\n" +
				"slave0:ip=10.0.0.2,port=6379,state=wait_bgsave,offset=0,lag=0,type=main-channel\n" +
				"slave1:ip=10.0.0.2,port=0,state=send_bulk,offset=0,lag=0,type=rdb-channel\n" +
				"slave2:ip=10.0.0.2,port=41234,state=send_bulk,offset=0,lag=0,type=rdb-channel\n" +
				"slave3:ip=10.0.0.3,port=6379,state=online,offset=9,lag=0,type=replica\n",
			Server{Role: RoleMaster, Priority: 100, Announced: true, Written: -1, Forgetful: true, Version: "Redis 7.2.4",
				ReplicaLinks: map[string]ReplicaLink{"10.0.0.2:6379": {}, "10.0.0.3:6379": {Offset: 9, Online: true}},
				Acks:         []Ack{{Addr: Addr{Host: "10.0.0.3", Port: 6379}, Offset: 9}},
				Replicas:     []Addr{{Host: "10.0.0.2", Port: 6379}, {Host: "10.0.0.3", Port: 6379}}},
		},
		{
			"invalid values",
			"run_id:x\nrole:king\nmaster_port:99999\nslave_priority:-4\nmaster_link_down_since_seconds:-1\n" +
				"slave0:ip=,port=1\nslave1:ip=a,port=0\nslavex:ip=a,port=1\n:\nrole\n",
			Server{Announced: true, Written: -1, MasterLinkDown: -time.Second,
				ReplicaLinks: map[string]ReplicaLink{":1": {Offset: -1}, "a:0": {Offset: -1}}},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			// No test input has these fields, so expect -1 (not reported).
			tt.want.GoodReplicas, tt.want.Load = -1, Load{Clients: -1, OpsPerSecond: -1}
			if got := ParseServer(tt.in, time.Time{}); !reflect.DeepEqual(got, tt.want) {
				t.Errorf("got  %+v\nwant %+v", got, tt.want)
			}
		})
	}
}

// For any input, the replica list is bounded and contains only valid addresses.
func FuzzParseServer(f *testing.F) {
	f.Add("role:master\r\nslave0:ip=10.0.0.2,port=6379,state=online,offset=42,lag=0\r\n")
	f.Add("role:slave\r\nmaster_host:::1\r\nmaster_port:6379\r\nmaster_link_down_since_seconds:9999999999999999999\r\n")
	f.Add(strings.Repeat("slave1:1.1.1.1,1\n", maxReplicas+1))
	f.Fuzz(func(t *testing.T, text string) {
		got := ParseServer(text, time.Time{})
		if len(got.Replicas) > maxReplicas {
			t.Errorf("%d replicas", len(got.Replicas))
		}
		for _, r := range got.Replicas {
			if !IsToken(r.Host) || r.Port < 1 || r.Port > 65535 {
				t.Errorf("replica %+v", r)
			}
		}
		if got.MasterLinkDown < -time.Second || got.Priority < 0 {
			t.Errorf("link down %v, priority %d", got.MasterLinkDown, got.Priority)
		}
		if !reflect.DeepEqual(got, ParseServer(text, time.Time{})) {
			t.Error("ParseServer is not deterministic")
		}
	})
}

func TestLoadExcludesSentinels(t *testing.T) {
	s := ParseServer("vedette_version:1.2\nredis_version:7.0.15\nconnected_clients:9\nsentinel_connections:6\n"+
		"instantaneous_client_ops_per_sec:5\ninstantaneous_ops_per_sec:20\ninstantaneous_input_kbps:NaN\n"+
		"loop_busy_perc:1.5\nio_thread_0:busy_perc=70\nio_thread_1:busy_perc=30\n", time.Time{})
	want := Load{Clients: 3, OpsPerSecond: 5, LoopBusy: 1.5, ThreadBusy: 70}
	if s.Load != want || s.Clients != 9 || s.Version != "Vedette 1.2" {
		t.Errorf("got %+v, %d clients, %q; want %+v, 9 clients, Vedette 1.2", s.Load, s.Clients, s.Version, want)
	}
}

// testdata/server.json is what build 65f1471 sends for testdata/server.txt, which sets every field.
// Both encoding and decoding must preserve each of its values.
func TestServerJSONIsCompatible(t *testing.T) {
	text, err1 := os.ReadFile("testdata/server.txt")
	recorded, err2 := os.ReadFile("testdata/server.json")
	var decoded Server
	var want map[string]any
	if err := errors.Join(err1, err2, json.Unmarshal(recorded, &decoded), json.Unmarshal(recorded, &want)); err != nil {
		t.Fatal(err)
	}
	for name, s := range map[string]Server{"parsed": ParseServer(string(text), time.Unix(0, 0)), "decoded": decoded} {
		s.CertificateExpires = s.CertificateExpires.UTC()
		var got map[string]any
		encoded, err := json.Marshal(s)
		if err := errors.Join(err, json.Unmarshal(encoded, &got)); err != nil {
			t.Fatal(err)
		}
		for field := range want {
			if !reflect.DeepEqual(got[field], want[field]) {
				t.Errorf("%s: %s = %v, want %v", name, field, got[field], want[field])
			}
		}
	}
}

// After a power loss, the master lists a replica's dead link beside its new one until repl-timeout.
func TestNewestLinkOfAReplicaCounts(t *testing.T) {
	const dead = "role:master\r\nslave0:ip=db2,port=6379,state=online,offset=100,lag=50\r\n"
	for state, want := range map[string][]Ack{"online": {{Addr: Addr{Host: "db2", Port: 6379}, Offset: 900}}, "send_bulk": {}} {
		got := ParseServer(dead+"slave1:ip=db2,port=6379,state="+state+",offset=900,lag=0\r\n", time.Time{}).Acks
		if !reflect.DeepEqual(got, want) {
			t.Errorf("with the new link %s: got %v, want %v", state, got, want)
		}
	}
}
