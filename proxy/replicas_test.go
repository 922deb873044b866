package proxy

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

func TestReplicaEligibility(t *testing.T) {
	// Each case has one character per second. The input is the replica's lag in seconds (the limit is
	// 4), or link (d)own, no response (x), full (s)ync or (f)oreign dataset. In the result, y means
	// eligible for reads.
	for _, c := range [][2]string{
		{"0123455", "yyyyy--"},
		{"ddd0", "---y"},
		{"0ddddd", "yyyyy-"},
		{"0s", "y-"},
		{"0f", "y-"},
		{"0x000000", "y-----yy"},
		{"012345454321000", "yyyyy---------y"},
	} {
		p, start, got := replicaPool{maxLag: 4 * time.Second, replicas: map[string]*replica{}}, time.Now(), ""
		for i, state := range c[0] {
			now := start.Add(time.Duration(i) * time.Second)
			p.observeMaster(sample{at: now, master: true, replID: "id", offset: int64(i)})
			s := sample{at: now, replID: "id", offset: int64(i), linkUp: state != 'd' && state != 's', syncing: state == 's'}
			switch {
			case state == 'x':
				s = parseSample(now, "")
			case state == 'f':
				s.replID = "other"
			case state <= '9':
				s.offset -= int64(state - '0')
			}
			p.observeReplica("r", s)
			got += string("-y"[len(p.choose(now, time.Time{}, []string{"r"}))])
		}
		if got != c[1] {
			t.Errorf("%s: eligible %s, want %s", c[0], got, c[1])
		}
	}
}

func TestReadPortAvoidsDistantStandbys(t *testing.T) {
	west := "async," + info.ZoneIDOf("west").String()
	// Each replica is named after its zone.
	for _, c := range []struct{ sites, master, proxy, replicas, want string }{
		{"none", "east", "", "east west", "east west"},
		{west, "east", "", "east north west", "east north"},
		{west, "east", "east", "west", ""},
		{west, "east", "west", "east west", "west"},
		{west, "east", "west", "east", "east"},
		{west, "west", "", "east west", "west"},
	} {
		p := replicaPool{replicas: map[string]*replica{}}
		p.observeMaster(parseSample(time.Now(), "role:master\r\nmaster_replid:"+strings.Repeat("a", 40)+
			"\r\nmaster_repl_offset:1\r\navailability_zone:"+c.master+"\r\nnoloss_sites:"+c.sites+"\r\n"))
		for zone := range strings.FieldsSeq(c.replicas) {
			p.observeReplica(zone, sample{zone: zone})
		}
		if got := strings.Join(p.nearest(c.proxy, strings.Fields(c.replicas)), " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
