package diagnosis

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

const mb = 1 << 20

// well is a set in which nothing is wrong, as the sentinel at 10.0.0.1 sees it.
func well() *Facts {
	server := func(addr, role string) Server {
		return Server{Addr: addr, Role: role, Up: true, LinkUp: true, Info: Info{Role: info.ParseRole(role), GoodReplicas: -1, Policy: "noeviction"}}
	}
	sentinel := func(addr string) Sentinel { return Sentinel{Addr: addr, Up: true} }
	f := &Facts{
		At: time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC), Name: "m", Via: "10.0.0.1:26379", Quorum: 2, Next: "10.0.0.2:6379",
		Master:    server("10.0.0.1:6379", "master"),
		Replicas:  []Server{server("10.0.0.2:6379", "slave"), server("10.0.0.3:6379", "slave")},
		Sentinels: []Sentinel{sentinel("10.0.0.1:26379"), sentinel("10.0.0.2:26379"), sentinel("10.0.0.3:26379")},
	}
	f.Sentinels[0].Self = true
	return f
}

func (s *Server) dies(trouble string) {
	s.Up, s.Down, s.Trouble, s.Silent = false, true, trouble, 9*time.Second
}

func (s *Sentinel) dies(refused bool) {
	s.Up, s.Down, s.Refused, s.Silent = false, true, refused, 9*time.Second
}

// staged is a trouble with what must be said first of it, and how many things in all.
type staged struct {
	name  string
	edit  func(f *Facts)
	kind  string // of the first finding
	cause string // it begins with that
	then  string // its consequence is that; empty: any
	help  string // its advice contains that
	all   int    // findings that are no hints; 0: one
	hint  bool   // it is one, and there is nothing else
}

func (s *staged) test(t *testing.T) {
	f := well()
	s.edit(f)
	found := Judge(f)
	t.Log("\n" + strings.Join(Lines(f), "\n"))
	if len(found) == 0 {
		t.Fatal("nothing is found")
	}
	first := found[0]
	if first.Kind != s.kind || !strings.HasPrefix(first.Cause, s.cause) || !strings.Contains(first.Advice, s.help) {
		t.Errorf("%s: %s\n-> %s", first.Kind, first.Text, first.Advice)
	}
	if s.then != "" && first.Consequence != s.then {
		t.Errorf("what follows: %s", first.Consequence)
	}
	n := 0
	for _, one := range found {
		if one.Health > Healthy {
			n++
		}
		if rankOf(one.Kind) < 0 {
			t.Errorf("the kind %s is not in the table", one.Kind)
		}
	}
	want := max(1, s.all)
	if s.hint {
		want = 0
	}
	if n != want {
		t.Errorf("%d findings, not %d", n, want)
	}
}

func TestAllIsWell(t *testing.T) {
	if found := Judge(well()); len(found) > 0 {
		t.Errorf("%+v", found)
	}
	if lines := Lines(well()); lines[0] != "m is healthy: 10.0.0.1:6379 is the master, and 10.0.0.2:6379 would take its place." {
		t.Errorf("%q", lines)
	}
}

// A cluster is as well as its shards: what is wrong with one names it, and what is wrong with a sentinel stands once.
func TestCluster(t *testing.T) {
	var shards []*Facts
	for _, name := range []string{"m/1", "m/2", "m/3"} {
		f := well()
		f.Name, f.Sentinels[1].Store = name, "full"
		shards = append(shards, f)
	}
	shards[2].Master.dies("refused")
	shards[2].Votes = 3
	lines := ClusterLines("m", shards)
	want := []string{"m/3: The master 10.0.0.1:6379 does not run", "The disk of the sentinel 10.0.0.2:26379 is full", "0 of the 3 shards of m are healthy."}
	if !slices.EqualFunc(lines, want, strings.HasPrefix) {
		t.Errorf("%q", lines)
	}
	if lines = ClusterLines("m", []*Facts{well(), well()}); len(lines) != 1 || lines[0] != "2 of the 2 shards of m are healthy." {
		t.Errorf("%q", lines)
	}
}

// A server of which no set is known is judged by what it says of itself.
func TestAlone(t *testing.T) {
	i := Info{Role: info.RoleSlave, GoodReplicas: -1, Policy: "noeviction", LinkError: "WRONGPASS invalid username-password pair"}
	found := Alone(well().At, Server{Addr: "10.0.0.2:6379", Up: true, Info: i})
	if len(found) != 1 || found[0].Kind != "masterauth" || found[0].Commands[0] != "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET masterauth PASSWORD" {
		t.Errorf("%+v", found)
	}
	i.Role, i.LinkError, i.MemoryMax, i.MemoryCounted = info.RoleMaster, "", 100*mb, 100*mb
	if found = Alone(well().At, Server{Addr: "10.0.0.2:6379", Up: true, Info: i}); len(found) != 1 || found[0].Kind != "memory-full" {
		t.Errorf("%+v", found)
	}
	i.MemoryCounted = 0
	if found = Alone(well().At, Server{Addr: "10.0.0.2:6379", Up: true, Info: i}); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}

// What alerts show does not change from second to second.
func TestSteady(t *testing.T) {
	f := Finding{Text: "It has not answered for 17 s. If it stays silent, it counts as down in 300 ms: 2 sentinels say so."}
	if got := f.Steady(); got != "It has not answered for some seconds. If it stays silent, it counts as down in some seconds: 2 sentinels say so." {
		t.Error(got)
	}
}

// Every trouble has its cause in the first line, with an advice, and no line for its symptoms.
func TestTroubles(t *testing.T) {
	for _, s := range slices.Concat(ofSentinels(), ofMasters(), ofReplicas()) {
		t.Run(s.name, s.test)
	}
}

func ofSentinels() []staged {
	cutOff := func(f *Facts) {
		f.Undecided.Code = NoMajority
		f.Sentinels[1].dies(false)
		f.Sentinels[2].dies(false)
	}
	return []staged{
		{name: "the sentinel that is asked is cut off", edit: func(f *Facts) {
			cutOff(f)
			f.Replicas[0].dies("silent")
			f.Replicas[1].dies("silent")
			f.Next = ""
		}, kind: "cut-off", cause: "This sentinel (10.0.0.1:26379) is cut off", help: "vedette status --sentinel 10.0.0.2:26379,10.0.0.3:26379"},
		{name: "a tool asks the one that is cut off", edit: func(f *Facts) {
			cutOff(f)
			for i := range f.Sentinels {
				f.Sentinels[i].Asked, f.Sentinels[i].Answer = true, "no answer in time"
			}
			f.Sentinels[0].Answer, f.Sentinels[0].State = "", "no-quorum"
			f.Master.dies("silent")
			f.Master.Asked, f.Master.Refusal = true, "no answer in time"
		}, kind: "cut-off", cause: "This sentinel (10.0.0.1:26379) is cut off", help: "Ask another one"},
		{name: "it is cut off from the master, too", edit: func(f *Facts) {
			cutOff(f)
			f.Master.dies("silent")
		}, kind: "cut-off", cause: "This sentinel (10.0.0.1:26379) is cut off", help: "Ask another one"},
		{name: "two of three sentinels do not run", edit: func(f *Facts) {
			f.Undecided.Code = NoMajority
			f.Sentinels[1].dies(true)
			f.Sentinels[2].dies(true)
		}, kind: "no-majority", cause: "2 of the 3 sentinels do not answer", help: "Start"},
		{name: "one sentinel does not run, and the others elect a leader", edit: func(f *Facts) {
			f.Undecided.Code = NoMajority
			f.Sentinels[2].dies(true)
		}, kind: "no-majority", cause: "The sentinels have no leader at the moment", help: "Ask again", all: 2},
		{name: "one of Redis's sentinels does not run, and the quorum asks for all", edit: func(f *Facts) {
			f.Undecided.Code, f.Quorum = NoMajority, 3
			f.Sentinels[2].dies(true)
		}, kind: "no-majority", cause: "1 of the 3 sentinels do not answer", help: "Start the sentinels"},
		{name: "one sentinel does not run", edit: func(f *Facts) { f.Sentinels[2].dies(true) },
			kind: "sentinel-refused", cause: "The sentinel 10.0.0.3:26379 does not run", help: "SENTINEL RESET m"},
		{name: "a quorum of five with three", edit: func(f *Facts) { f.Quorum, f.Undecided.Code = 5, HighQuorum },
			kind: "high-quorum", cause: "The quorum is 5, but there are only 3", help: "vedette cli -h 10.0.0.1 -p 26379 SENTINEL SET m quorum 2"},
		{name: "a quorum of five keeps three from forming a cluster", edit: func(f *Facts) {
			f.Quorum, f.Undecided.Code = 5, Forming
			for i := range f.Sentinels {
				f.Sentinels[i].Asked, f.Sentinels[i].State = true, "forming"
			}
		}, kind: "high-quorum", cause: "The quorum is 5, and there are only 3 sentinels: they have not formed a cluster yet",
			help: "vedette cli -h 10.0.0.3 -p 26379 SENTINEL SET m quorum 2"},
		{name: "the disk of a sentinel is full", edit: func(f *Facts) { f.Sentinels[1].Store = "full" },
			kind: "sentinel-disk", cause: "The disk of the sentinel 10.0.0.2:26379 is full", help: "Make room"},
		{name: "the disk of the one that is asked is full", edit: func(f *Facts) { f.Sentinels[0].Store, f.Undecided.Code = "full", NoMajority },
			kind: "sentinel-disk", cause: "The disk of the sentinel 10.0.0.1:26379 is full", help: "Make room"},
		{name: "the disk of a sentinel is slow", edit: func(f *Facts) { f.Sentinels[0].SlowWrites = 800 * time.Millisecond },
			kind: "sentinel-disk-slow", cause: "The disk of the sentinel 10.0.0.1:26379 is slow: a write takes 800 ms", help: "Move its dir"},
		{name: "the disk of a sentinel will be full", edit: func(f *Facts) { f.Sentinels[0].FullIn = 50 * time.Minute },
			kind: "disk-soon", cause: "The disk of the sentinel 10.0.0.1:26379 is full in 50 min", help: "Make room"},
		{name: "the clock of a sentinel is wrong", edit: func(f *Facts) { f.Sentinels[1].ClockOff = -time.Hour },
			kind: "clock", cause: "The clock of 10.0.0.2:26379 is 1 h 0 min behind", help: "timedatectl"},
		{name: "failovers are paused", edit: func(f *Facts) { f.Held = Reason{Code: Paused, For: time.Minute} },
			kind: "paused", cause: "Automatic failovers of m are paused for another 1 min", help: "vedette resume m --sentinel 10.0.0.1:26379"},
		{name: "two machines are copies", edit: func(f *Facts) { f.Sentinels[0].Twin = "10.0.0.9:26379" },
			kind: "twins", cause: "The sentinels 10.0.0.1:26379 and 10.0.0.9:26379 have the same myid", help: "myid"},
		{name: "the one that is asked is a copy", edit: func(f *Facts) {
			f.Sentinels[0].Twin, f.Undecided.Code = "10.0.0.9:26379", Forming
		}, kind: "twins", cause: "The sentinels 10.0.0.1:26379 and 10.0.0.9:26379 have the same myid", help: "myid"},
		{name: "a sentinel.conf names another address", edit: func(f *Facts) {
			f.Sentinels[1].Ignored = []Line{{"monitor", []string{"10.0.0.7", "6379", "2"}, "10.0.0.1:6379"}}
		}, kind: "line-ignored", cause: "A line in the sentinel.conf of the sentinel 10.0.0.2:26379 does not count: sentinel monitor m 10.0.0.7 6379 2.",
			help: "SENTINEL MONITOR m 10.0.0.7 6379 2", hint: true},
		{name: "a sentinel.conf has another password", edit: func(f *Facts) {
			f.Sentinels[0].Ignored = []Line{{"auth-pass", []string{"******"}, "another one"}}
		}, kind: "line-ignored", cause: "A line in the sentinel.conf of the sentinel 10.0.0.1:26379 does not count: sentinel auth-pass m ******.",
			help: "SENTINEL SET m auth-pass PASSWORD", hint: true},
		{name: "containers hide who is who", edit: func(f *Facts) {
			f.Sentinels[1].Addr, f.Undecided.Code = f.Sentinels[0].Addr, Forming
		}, kind: "same-address", cause: "More than one sentinel says that it is at 10.0.0.1:26379", help: "announce-ip"},
		{name: "one set has two names", edit: func(f *Facts) { f.Master.OtherSet = "cache" },
			kind: "two-names", cause: "10.0.0.1:6379 is the master of two sets, cache and m", help: "SENTINEL REMOVE m"},
		{name: "one sentinel has no tls-port", edit: func(f *Facts) {
			f.Sentinels[2].dies(false)
			f.Sentinels[2].Language = "this side speaks TLS, and it does not on this port"
		}, kind: "sentinel-tls", cause: "The sentinel 10.0.0.3:26379 cannot be spoken to: this side speaks TLS", help: "tls-port"},
		{name: "a certificate of a sentinel expired", edit: func(f *Facts) {
			f.Sentinels[2].dies(false)
			f.Sentinels[2].Text = "its TLS certificate expired on 2026-12-23 00:00:00"
		}, kind: "sentinel-certificate", cause: "The sentinel 10.0.0.3:26379 cannot be spoken to: its TLS certificate expired", help: "Replace"},
	}
}

func ofMasters() []staged {
	return []staged{
		{name: "the master is dead", edit: func(f *Facts) { f.Master.dies("refused"); f.Votes = 3 },
			kind: "master-down", cause: "The master 10.0.0.1:6379 does not run", help: "Wait"},
		{name: "the master is dead, and the disks of most sentinels are full", edit: func(f *Facts) {
			f.Master.dies("refused")
			f.Votes, f.Sentinels[1].Store, f.Sentinels[2].Store = 3, "full", "full"
		}, kind: "master-down", cause: "The master 10.0.0.1:6379 does not run", help: "Make room on the disks of 10.0.0.2:26379 and 10.0.0.3:26379",
			then: "It is not replaced: 2 sentinels must take part, and 1 can.", all: 3},
		{name: "the master is dead, and failovers are paused", edit: func(f *Facts) {
			f.Master.dies("refused")
			f.Votes, f.Held.Code = 3, Paused
		}, kind: "master-down", cause: "The master 10.0.0.1:6379 does not run", help: "vedette resume m"},
		{name: "one sentinel does not see the master", edit: func(f *Facts) { f.Master.dies("silent"); f.Votes = 1 },
			kind: "master-unseen", cause: "The master 10.0.0.1:6379 does not answer this sentinel, but it answers 10.0.0.2:26379", help: "network"},
		{name: "the first silent seconds", edit: func(f *Facts) { f.Master.Silent, f.Master.CountsIn = 3*time.Second, 27*time.Second },
			kind: "silent", cause: "The master 10.0.0.1:6379 has not answered for 3 s", help: "network",
			then: "If it stays silent, it counts as down in 27 s. Then, if enough sentinels agree, 10.0.0.2:6379 takes its place."},
		{name: "the first seconds without a process", edit: func(f *Facts) {
			f.Master.Trouble, f.Master.CountsIn, f.Held.Code = "refused", 27*time.Second, Paused
		}, kind: "refused", cause: "The master 10.0.0.1:6379 does not run", help: "Start it", all: 2,
			then: "If it stays away, it counts as down in 27 s."},
		{name: "a wrong password in all files", edit: func(f *Facts) {
			f.Master.dies("denied")
			f.Master.Text = "WRONGPASS invalid username-password pair"
			f.Held.Code, f.Undecided.Code = TurnedAway, Forming
			f.Replicas, f.Next = nil, ""
		}, kind: "password", cause: "The master 10.0.0.1:6379 refuses the sentinels' password",
			help: "vedette cli -h 10.0.0.3 -p 26379 SENTINEL SET m auth-pass PASSWORD"},
		{name: "a password that was set while the sentinels were connected", edit: func(f *Facts) {
			f.Master.LockedOut, f.Replicas[0].LockedOut = "NOAUTH Authentication required.", "NOAUTH Authentication required."
		},
			kind: "password", cause: "The master 10.0.0.1:6379 wants a password, and the sentinels send none",
			help: "vedette cli -h 10.0.0.1 -p 26379 SENTINEL SET m auth-pass PASSWORD"},
		{name: "the sentinels may not send INFO", edit: func(f *Facts) {
			f.Master.Trouble, f.Master.Text = "denied", "NOPERM User sentinel has no permissions to run the 'info' command"
		}, kind: "permission", cause: "The master 10.0.0.1:6379 denies the sentinels' user a right", help: "vedette cli -h 10.0.0.1 -p 6379 ACL SETUSER sentinel +info"},
		{name: "all connections are taken", edit: func(f *Facts) { f.Master.Info.Clients, f.Master.Info.ClientsMax = 12, 12 },
			kind: "clients-full", cause: "The master 10.0.0.1:6379 has 12 clients, and accepts 12", help: "end one of them"},
		{name: "one sentinel has the right password by now", edit: func(f *Facts) {
			f.Undecided.Code, f.Master.Trend.BadLogins, f.Sentinels = Forming, 90, f.Sentinels[:1]
			f.Sentinels[0].Asked, f.Sentinels[0].State = true, "forming"
		}, kind: "forming", cause: "The sentinels have not formed a cluster yet. The master refuses somebody's password",
			help: "vedette cli -h HOST -p 26379 SENTINEL SET m auth-pass PASSWORD"},
		{name: "the same, and the others are on its machine", edit: func(f *Facts) {
			f.Undecided.Code, f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost, f.Sentinels = Forming, 90, "127.0.0.1", f.Sentinels[:1]
		}, kind: "forming", cause: "The sentinels have not formed a cluster yet. The master refuses somebody's password",
			help: "vedette cli -h 10.0.0.1 -p PORT SENTINEL SET m auth-pass PASSWORD"},
		{name: "maxmemory without a policy", edit: func(f *Facts) {
			i := &f.Master.Info
			i.MemoryMax, i.MemoryCounted = 100*mb, 100*mb
		}, kind: "memory-full", cause: "The master 10.0.0.1:6379 has reached maxmemory (100 MB)", help: "vedette cli -h 10.0.0.1 -p 6379 CONFIG SET maxmemory 151mb"},
		{name: "a policy for keys that there are not", edit: func(f *Facts) {
			i := &f.Master.Info
			i.MemoryMax, i.MemoryCounted, i.Policy = 100*mb, 100*mb, "volatile-lru"
		}, kind: "memory-full", cause: "The master 10.0.0.1:6379 has reached maxmemory (100 MB), and no key has a time to live", help: "CONFIG SET maxmemory"},
		{name: "an endless script", edit: func(f *Facts) { f.Master.Trouble = "busy" },
			kind: "busy", cause: "The master 10.0.0.1:6379 is kept busy by a script", help: "vedette cli -h 10.0.0.1 -p 6379 SCRIPT KILL"},
		{name: "an endless function", edit: func(f *Facts) {
			f.Master.Trouble, f.Master.Text = "busy", "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."
		}, kind: "busy", cause: "The master 10.0.0.1:6379 is kept busy by a script", help: "FUNCTION KILL"},
		{name: "a node that cannot keep its votes", edit: func(f *Facts) { f.Replicas[0].Info.SaveFailed = "nodes.conf" },
			kind: "disk", cause: "The replica 10.0.0.2:6379 cannot write its nodes.conf", help: "it goes on by itself"},
		{name: "a full disk", edit: func(f *Facts) { f.Master.Trouble, f.Master.Info.SaveFailed = "disk_error", "RDB file" },
			kind: "disk", cause: "The master 10.0.0.1:6379 cannot write its RDB file", help: "Make room there"},
		{name: "a save that failed, and there is room again", edit: func(f *Facts) {
			f.Master.Info.SaveFailed, f.Master.Info.DiskFree = "RDB file", 900*mb
		}, kind: "disk", cause: "The master 10.0.0.1:6379 cannot write its RDB file, though there is room", help: "Have it try again"},
		{name: "an expired certificate", edit: func(f *Facts) {
			f.Master.dies("certificate")
			f.Master.Text, f.Held.Code = "its TLS certificate expired on 2026-12-23 00:00:00", TurnedAway
		}, kind: "certificate", cause: "The master 10.0.0.1:6379 cannot be spoken to: its TLS certificate expired on 2026-12-23", help: "Replace"},
		{name: "TLS on one side", edit: func(f *Facts) {
			f.Master.dies("silent")
			f.Master.Text, f.Held.Code = "it speaks no TLS", Apart
		}, kind: "tls", cause: "The master 10.0.0.1:6379 cannot be spoken to: it speaks no TLS", help: "tls-replication"},
		{name: "the address of the master is wrong", edit: func(f *Facts) {
			f.Master.dies("refused")
			f.Held.Code, f.Replicas, f.Next = Apart, nil, ""
		}, kind: "master-down", cause: "The master 10.0.0.1:6379 does not run", help: "SENTINEL REMOVE m; vedette cli -h 10.0.0.1 -p 26379 SENTINEL MONITOR m HOST 6379 2"},
		{name: "another program has the master's port", edit: func(f *Facts) {
			f.Master.dies("silent")
			f.Master.Text, f.Held.Code = OtherProtocol, Apart
		}, kind: "wrong-port", cause: "The master 10.0.0.1:6379 is no data server", help: "SENTINEL MONITOR m HOST 6379 2"},
		{name: "the master's port is a sentinel's", edit: func(f *Facts) {
			f.Master.Info = Info{Sentinel: true}
			f.Replicas, f.Next = nil, ""
		}, kind: "wrong-port", cause: "The master 10.0.0.1:6379 is a sentinel", help: "SENTINEL MONITOR m HOST 6379 2"},
		{name: "clients are paused", edit: func(f *Facts) { f.Master.Info.Paused = 50 * time.Second },
			kind: "client-pause", cause: "Somebody paused the clients of the master 10.0.0.1:6379 for another 50 s", help: "CLIENT UNPAUSE"},
		{name: "the disk will be full", edit: func(f *Facts) { f.Master.Trend.DiskFullIn, f.Master.Info.DiskFree = 9*time.Minute, 80*mb },
			kind: "disk-soon", cause: "The disk of the master 10.0.0.1:6379 is full in 9 min", help: "Make room there"},
		{name: "the disk is full, and nothing was saved since", edit: func(f *Facts) { f.Master.Info.DiskFree, f.Master.Info.Memory = 1, 50*mb },
			kind: "disk-soon", cause: "The disk of the master 10.0.0.1:6379 is full.", help: "Make room there"},
		{name: "the disk is slow", edit: func(f *Facts) { f.Master.Trend.SlowFlushes = 30 },
			kind: "disk-slow", cause: "The disk of the master 10.0.0.1:6379 is too slow", help: "iostat"},
		{name: "too few replicas for writes", edit: func(f *Facts) { f.Master.Info.GoodReplicas = 0 },
			kind: "few-replicas", cause: "The master 10.0.0.1:6379 refuses writes with NOREPLICAS", help: "CONFIG SET min-replicas-to-write 0"},
		{name: "a replica of a replica does not count for writes", edit: func(f *Facts) {
			f.Master.Info.GoodReplicas, f.Master.Info.MinReplicas, f.Replicas[1].Follows = 1, 2, "10.0.0.2:6379"
		}, kind: "elsewhere", cause: "The replica 10.0.0.3:6379 follows 10.0.0.2:6379, which is not the master", help: "vedette cli -h 10.0.0.3 -p 6379 REPLICAOF 10.0.0.1 6379"},
		{name: "one replica less than writes ask for", edit: func(f *Facts) { f.Master.Info.GoodReplicas, f.Master.Info.MinReplicas = 2, 3 },
			kind: "few-replicas", cause: "The master 10.0.0.1:6379 refuses writes with NOREPLICAS: min-replicas-to-write asks for more", help: "CONFIG SET min-replicas-to-write 2"},
		{name: "a Redis refuses writes for want of replicas", edit: func(f *Facts) { f.Master.Info.GoodReplicas, f.Master.Trend.Lonely = 1, 9 },
			kind: "few-replicas", cause: "The master 10.0.0.1:6379 refuses writes with NOREPLICAS", help: "CONFIG SET min-replicas-to-write 1"},
		{name: "a new replica on a machine that is known", edit: func(f *Facts) { f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost = 60, "10.0.0.7" },
			kind: "logins", cause: "The master 10.0.0.1:6379 refuses the password that somebody on 10.0.0.7 sends",
			help: "vedette cli -h 10.0.0.7 -p 6379 CONFIG SET masterauth PASSWORD"},
		{name: "a sentinel that never got in", edit: func(f *Facts) {
			f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost, f.Sentinels = 60, "10.0.0.3", f.Sentinels[:2]
		}, kind: "logins", cause: "The master 10.0.0.1:6379 refuses the password that somebody on 10.0.0.3 sends",
			help: "vedette cli -h 10.0.0.3 -p 26379 SENTINEL SET m auth-pass PASSWORD"},
		{name: "an application on the master's machine with an old password", edit: func(f *Facts) { f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost = 60, "127.0.0.1" },
			kind: "logins", cause: "The master 10.0.0.1:6379 refuses the password that somebody on 10.0.0.1 sends", help: "ACL LOG 1"},
		{name: "a limit above the machine's memory", edit: func(f *Facts) { f.Master.Info.MemoryMax, f.Master.Info.MemorySystem = 900*mb, 100*mb },
			kind: "machine-full", cause: "The master 10.0.0.1:6379 has a maxmemory of 900 MB, and its machine has 100 MB", help: "CONFIG SET maxmemory 50mb", hint: true},
		{name: "a new replica that never got in", edit: func(f *Facts) { f.Master.Trend.BadLogins = 60 },
			kind: "logins", cause: "The master 10.0.0.1:6379 refuses somebody's password again and again", help: "vedette cli -h 10.0.0.1 -p 6379 ACL LOG 1"},
		{name: "the only replica never got in", edit: func(f *Facts) {
			f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost, f.Replicas, f.Next = 60, "10.0.0.7", nil, ""
		}, kind: "logins", cause: "The master 10.0.0.1:6379 refuses the password that somebody on 10.0.0.7 sends",
			help: "vedette cli -h 10.0.0.7 -p PORT CONFIG SET masterauth PASSWORD", then: "It has no replica that could take its place."},
		{name: "a limit far below the data", edit: func(f *Facts) {
			i := &f.Master.Info
			i.MemoryMax, i.MemoryCounted, i.Policy = 100*mb, 300*mb, "noeviction"
		}, kind: "memory-full", cause: "The master 10.0.0.1:6379 has reached maxmemory (100 MB)", help: "CONFIG SET maxmemory 451mb"},
		{name: "too many clients", edit: func(f *Facts) { f.Master.Trouble, f.Master.Text = "silent", "ERR max number of clients reached" },
			kind: "clients-full", cause: "The master 10.0.0.1:6379 accepts no more connections", help: "maxclients"},
		{name: "protected mode", edit: func(f *Facts) {
			f.Master.Trouble, f.Master.Text = "silent", "DENIED Redis is running in protected mode because protected mode is enabled"
		}, kind: "protected", cause: "The master 10.0.0.1:6379 refuses other machines", help: "vedette cli -h 127.0.0.1 -p 6379 CONFIG SET protected-mode no"},
		{name: "writes wait for a copy", edit: func(f *Facts) {
			f.Copies = &Copies{State: "blocked", Need: 2, Have: 1}
			f.Replicas = f.Replicas[:1]
			f.Replicas[0].dies("refused")
			f.Replicas[0].Copy, f.Next = CopyAway, ""
		}, kind: "blocked", cause: "The replica 10.0.0.2:6379 does not run", help: "Start it"},
		{name: "it restarts again and again", edit: func(f *Facts) { f.Master.Trend.Restarts = 4 },
			kind: "restarts", cause: "The master 10.0.0.1:6379 has restarted 4 times", help: "log"},
	}
}

func ofReplicas() []staged {
	return []staged{
		{name: "a wrong masterauth", edit: func(f *Facts) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Unfit, r.Info.LinkError = false, -1, "never in sync", "WRONGPASS invalid username-password pair"
		}, kind: "masterauth", cause: "The replica 10.0.0.2:6379 does not get in at its master", help: "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET masterauth PASSWORD"},
		{name: "an unreadable snapshot, during the next attempt", edit: func(f *Facts) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Syncing, r.Unfit = false, -1, true, "never in sync"
			r.Info.LinkError = `the master's snapshot cannot be loaded: the value of key "k" in database 0 has the unknown type 33`
		}, kind: "incompatible", cause: `The replica 10.0.0.2:6379 does not replicate: the master's snapshot cannot be loaded: the value of key "k"`, help: "migrate check"},
		{name: "a wrong masterauth of a Redis, which does not say so", edit: func(f *Facts) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown = false, 3*time.Second
			f.Master.Trend.BadLogins = 60
		}, kind: "masterauth", cause: "The replica 10.0.0.2:6379 does not get in at its master", help: "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET masterauth PASSWORD"},
		{name: "moved to another set as a replica", edit: func(f *Facts) {
			r := &f.Replicas[0]
			r.MovedTo, r.Follows, r.Unfit = "cache", "10.0.0.9:6379", "follows another history"
		}, kind: "other-set", cause: "The replica 10.0.0.2:6379 follows 10.0.0.9:6379, the master of another set, cache", help: "REPLICAOF 10.0.0.1 6379"},
		{name: "a shard of a Redis Cluster without a replica", edit: func(f *Facts) {
			f.Name, f.Cluster, f.Replicas, f.Next = "m/1", "m", nil, ""
			f.Master.Info.Cluster, f.Master.Info.Supervised = true, true
		}, kind: "no-replica", cause: "The master 10.0.0.1:6379 has no replica", help: "server one: vedette cluster add --replica 10.0.0.1:6379 HOST:PORT"},
		{name: "a node of a Redis Cluster that votes", edit: func(f *Facts) { f.Master.Info.Cluster = true },
			kind: "cluster", cause: "The master 10.0.0.1:6379 is a node of a Redis Cluster", help: "no slot is being moved"},
		{name: "a node of a Redis Cluster that obeys others", edit: func(f *Facts) { f.Master.Info.Cluster, f.Master.Info.Supervised = true, true },
			kind: "cluster", cause: "The master 10.0.0.1:6379 is a node of a Redis Cluster", help: "run vedette cluster free"},
		{name: "a replica in a Redis Cluster whose data differ", edit: func(f *Facts) {
			f.Name, f.Cluster, f.Replicas[0].Info.SkippedCommands = "m/1", "m", 3
			f.Master.Info.Cluster, f.Replicas[0].Info.Cluster = true, true // it has just joined: nobody leads it yet
		}, kind: "differs", cause: "The replica 10.0.0.2:6379 could not execute 3 commands",
			help: "full sync: vedette cluster remove 10.0.0.2:6379; vedette cluster add --replica 10.0.0.1:6379 10.0.0.2:6379"},
		{name: "pointed to another master", edit: func(f *Facts) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Follows, r.BackIn = false, -1, "10.0.0.9:6379", 2*time.Minute
		}, kind: "elsewhere", cause: "The replica 10.0.0.2:6379 follows 10.0.0.9:6379, which is not the master", help: "vedette cli -h 10.0.0.2 -p 6379 REPLICAOF 10.0.0.1 6379"},
		{name: "the master's certificate expired, and a replica restarted", edit: func(f *Facts) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Unfit, r.Info.LinkError = false, -1, "never in sync", "its TLS certificate expired on 2026-12-23 00:00:00"
			f.Master.Info.CertificateExpires = f.At.Add(-24 * time.Hour)
		}, kind: "certificate", cause: "The master 10.0.0.1:6379 has a TLS certificate that expired on", help: "Replace the files"},
		{name: "clients write to a replica", edit: func(f *Facts) { f.Replicas[0].Trend.Misled = 200 },
			kind: "misled", cause: "Clients write to the replica 10.0.0.2:6379", help: "GET-MASTER-ADDR-BY-NAME m"},
		{name: "the master is about to send its data", edit: func(f *Facts) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Unfit = false, 3*time.Second, "never in sync"
			f.Master.Info.ReplicaLinks = map[string]info.ReplicaLink{"10.0.0.2:6379": {}}
		}, kind: "syncing", cause: "The replica 10.0.0.2:6379 waits for the master's data", help: "Wait"},
		{name: "a replica may hold less than its master", edit: func(f *Facts) {
			i := &f.Replicas[0].Info
			i.MemoryMax, i.MemoryCounted, i.Policy = 100*mb, 300*mb, "allkeys-lru"
		}, kind: "memory-full", cause: "The replica 10.0.0.2:6379 has a maxmemory of 100 MB, and its data take 300 MB",
			help: "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET maxmemory 451mb", then: "Once it takes over, it deletes keys until they fit."},
		{name: "all have reached the same limit", edit: func(f *Facts) {
			for _, i := range []*Info{&f.Master.Info, &f.Replicas[0].Info, &f.Replicas[1].Info} {
				i.MemoryMax, i.MemoryCounted = 100*mb, 100*mb
			}
		}, kind: "memory-full", cause: "The master 10.0.0.1:6379 has reached maxmemory", help: "CONFIG SET maxmemory"},
		{name: "a link that breaks for moments", edit: func(f *Facts) { f.Replicas[0].Silences = 9 },
			kind: "flaps", cause: "The replica 10.0.0.2:6379 falls silent for moments, again and again: 9 times", help: "network"},
		{name: "the sentinel's own link breaks for moments", edit: func(f *Facts) { f.Replicas[0].Silences, f.Replicas[1].Silences, f.Master.Silences = 9, 9, 9 },
			kind: "flaps", cause: "The master 10.0.0.1:6379 falls silent for moments", help: "network", then: "It is the same with 10.0.0.2:6379 and 10.0.0.3:6379."},
		{name: "a replica without room receives the data again and again", edit: func(f *Facts) {
			f.Master.Trend.FullSyncs, f.Replicas[0].Trouble, f.Replicas[0].Info.SaveFailed = 30, "disk_error", "append-only file"
		}, kind: "disk", cause: "The replica 10.0.0.2:6379 cannot write its append-only file", help: "Make room"},
		{name: "a replica far behind", edit: func(f *Facts) {
			f.Master.Info.MasterOffset = 60 * mb
			f.Master.Info.ReplicaLinks = map[string]info.ReplicaLink{"10.0.0.2:6379": {Offset: 7 * mb, Online: true}}
		},
			kind: "lags", cause: "The replica 10.0.0.2:6379 is 53 MB behind", help: "network", then: "If the master dies now, that is lost."},
		{name: "a replica far behind, and another one in front", edit: func(f *Facts) {
			f.Master.Info.MasterOffset = 60 * mb
			f.Master.Info.ReplicaLinks = map[string]info.ReplicaLink{"10.0.0.3:6379": {Offset: 7 * mb, Online: true}}
		},
			kind: "lags", cause: "The replica 10.0.0.3:6379 is 53 MB behind", help: "network", then: "What clients read there is old."},
		{name: "the disk of a replica is full", edit: func(f *Facts) { f.Replicas[0].Trouble = "disk_error" },
			kind: "disk", cause: "The replica 10.0.0.2:6379 cannot write its files", help: "Make room"},
		{name: "promoted by hand", edit: func(f *Facts) {
			r := &f.Replicas[0]
			r.Role, r.Trouble, r.Raised = "master", "wrong_role", 7*time.Second
		}, kind: "raised", cause: "The replica 10.0.0.2:6379 was made a master by hand. It becomes a replica again in 7 s",
			help: "vedette failover m --to 10.0.0.2:6379 --sentinel 10.0.0.1:26379"},
		{name: "moved to another set", edit: func(f *Facts) { f.Replicas[0].Trouble, f.Replicas[0].OtherSet = "stranger", "cache" },
			kind: "other-set", cause: "The replica 10.0.0.2:6379 is the master of another set, cache", help: "SENTINEL RESET m"},
		{name: "a machine is gone", edit: func(f *Facts) {
			f.Replicas[1].dies("silent")
			f.Sentinels[2].dies(false)
		}, kind: "machine", cause: "The machine 10.0.0.3 does not answer", help: "network"},
		{name: "no replica could take over", edit: func(f *Facts) {
			f.Replicas, f.Next = f.Replicas[:1], ""
			f.Replicas[0].Unfit = "priority 0"
		}, kind: "unfit", cause: "The replica 10.0.0.2:6379 could not take over: its replica-priority is 0", help: "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET replica-priority 100"},
		{name: "a replica begins again and again", edit: func(f *Facts) { f.Master.Trend.FullSyncs = 20 },
			kind: "sync-again", cause: "The master 10.0.0.1:6379 has sent its whole data set 20 times", help: "client-output-buffer-limit"},
	}
}

// A machine with servers of several sets is one finding.
func TestMachineOfSeveralSets(t *testing.T) {
	var found []Finding
	for _, name := range []string{"orders/1", "orders/2", "orders/3"} {
		f := well()
		f.Name = name
		f.Sentinels[2].dies(false)
		if name != "orders/2" {
			f.Replicas[1].dies("silent")
		}
		if name == "orders/3" {
			f.Replicas = f.Replicas[1:]
			f.Replicas[0].Addr, f.Next = "10.0.0.3:7002", ""
		}
		found = append(found, Judge(f)...)
	}
	found = Unite(found)
	want := "The machine 10.0.0.3 does not answer: 10.0.0.3:26379, 10.0.0.3:6379 and 10.0.0.3:7002 are away. " +
		"orders/3: If the master died now, no replica could take its place."
	if found[0].Text != want || found[0].Master != "" || found[0].Advice != "Look at the machine and its network." {
		t.Errorf("%+v", found[0])
	}
	if len(found) != 1 {
		t.Errorf("more is said of the same machine: %+v", found[1:])
	}
}
