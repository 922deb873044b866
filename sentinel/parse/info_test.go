package parse

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
)

func TestInfoOf(t *testing.T) {
	tests := []struct {
		name, in string
		want     failover.Info
	}{
		{"nothing", "", failover.Info{Priority: 100, Announced: true, Written: -1}},
		{
			"a master of Redis 7",
			"# Server\r\nredis_version:7.0.15\r\nrun_id:" + runIDa + "\r\nuptime_in_seconds:12\r\n\r\n# Replication\r\n" +
				"role:master\r\nconnected_slaves:2\r\nslave0:ip=10.0.0.2,port=6379,state=online,offset=42,lag=0\r\n" +
				"slave1:ip=::1,port=6380,state=wait_bgsave,offset=0,lag=3\r\nmaster_repl_offset:43\r\n",
			failover.Info{
				RunID: runIDa, Role: failover.RoleMaster, Priority: 100, Announced: true, Written: -1, MasterOffset: 43,
				Acks:     []failover.Ack{{Addr: failover.Addr{Host: "10.0.0.2", Port: 6379}, Offset: 42}},
				Replicas: []failover.Addr{{Host: "10.0.0.2", Port: 6379}, {Host: "::1", Port: 6380}},
			},
		},
		{
			"a replica",
			"role:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:6379\r\nmaster_link_status:down\r\n" +
				"master_link_down_since_seconds:7\r\nslave_priority:5\r\nslave_repl_offset:99\r\nreplica_announced:0\r\n",
			failover.Info{Written: -1,
				Role: failover.RoleSlave, MasterAddr: failover.Addr{Host: "10.0.0.1", Port: 6379}, MasterLinkDown: 7 * time.Second,
				Priority: 5, Offset: 99,
			},
		},
		{
			"a master of Redis 2.4",
			"role:master\nslave0:10.0.0.2,6379,online\n",
			failover.Info{Role: failover.RoleMaster, Priority: 100, Announced: true, Written: -1, Replicas: []failover.Addr{{Host: "10.0.0.2", Port: 6379}}},
		},
		{
			"a master of Valkey that sends a snapshot over a connection of its own, with an append-only file",
			"redis_version:7.2.4\naof_enabled:1\nrole:master\n" +
				"slave0:ip=10.0.0.2,port=6379,state=wait_bgsave,offset=0,lag=0,type=main-channel\n" +
				"slave1:ip=10.0.0.2,port=0,state=send_bulk,offset=0,lag=0,type=rdb-channel\n" +
				"slave2:ip=10.0.0.2,port=41234,state=send_bulk,offset=0,lag=0,type=rdb-channel\n" +
				"slave3:ip=10.0.0.3,port=6379,state=online,offset=9,lag=0,type=replica\n",
			failover.Info{Role: failover.RoleMaster, Priority: 100, Announced: true, Written: -1, Forgetful: true,
				Acks:     []failover.Ack{{Addr: failover.Addr{Host: "10.0.0.3", Port: 6379}, Offset: 9}},
				Replicas: []failover.Addr{{Host: "10.0.0.2", Port: 6379}, {Host: "10.0.0.3", Port: 6379}}},
		},
		{
			"values that make no sense",
			"run_id:x\nrole:king\nmaster_port:99999\nslave_priority:-4\nmaster_link_down_since_seconds:-1\n" +
				"slave0:ip=,port=1\nslave1:ip=a,port=0\nslavex:ip=a,port=1\n:\nrole\n",
			failover.Info{Announced: true, Written: -1, MasterLinkDown: -time.Second},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := Info(info.Parse(tt.in)); !reflect.DeepEqual(got, tt.want) {
				t.Errorf("got  %+v\nwant %+v", got, tt.want)
			}
		})
	}
}

// Whatever a node answers, what is kept is bounded and usable as an address.
func FuzzInfo(f *testing.F) {
	f.Add("role:master\r\nslave0:ip=10.0.0.2,port=6379,state=online,offset=42,lag=0\r\n")
	f.Add("role:slave\r\nmaster_host:::1\r\nmaster_port:6379\r\nmaster_link_down_since_seconds:9999999999999999999\r\n")
	f.Add(strings.Repeat("slave1:1.1.1.1,1\n", mostReplicas+1))
	f.Fuzz(func(t *testing.T, text string) {
		got := Info(info.Parse(text))
		if len(got.Replicas) > mostReplicas {
			t.Errorf("%d replicas", len(got.Replicas))
		}
		for _, r := range got.Replicas {
			if !IsWord(r.Host) || r.Port < 1 || r.Port > 65535 {
				t.Errorf("replica %+v", r)
			}
		}
		if got.MasterLinkDown < -time.Second || got.Priority < 0 {
			t.Errorf("link down %v, priority %d", got.MasterLinkDown, got.Priority)
		}
		if !reflect.DeepEqual(got, Info(info.Parse(text))) {
			t.Error("equal bytes, different INFO")
		}
	})
}

func TestInfoOfIndexes(t *testing.T) {
	if !Info([]info.Field{{Name: "vedette_indexes_building", Value: "2"}}).Indexing || Info(nil).Indexing {
		t.Error("Indexing does not follow vedette_indexes_building")
	}
}
