package console

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/topology"
)

// degradedSnapshot returns a replica set with one replica down, one lagging, and an escape sequence in
// the master name.
func degradedSnapshot() *admin.Snapshot {
	at := time.Date(2026, 12, 23, 3, 12, 44, 0, time.UTC)
	node := func(addr string, up bool) admin.Node {
		return admin.Node{Addr: addr, Up: up, Answered: up, Version: "Vedette 1", Ops: 12345, Clients: 340, Memory: 1 << 30, MaxMemory: 4 << 30, InKBps: 800, OutKBps: 2100}
	}
	down := node("10.0.0.3:6379", false)
	down.DownFor = admin.Span(3 * time.Second)
	name := "my\x1b[2Jmaster"
	return &admin.Snapshot{
		At: at, Health: admin.Degraded,
		Masters: []admin.Master{{Name: name, Node: node("10.0.0.1:6379", true),
			Replicas: []admin.Replica{{Node: node("10.0.0.2:6379", true), LinkUp: true, Lag: 5000}, {Node: down, Unfit: "it is down"}},
			Last:     &admin.Failover{Switched: at.Add(-9 * time.Hour), Old: "10.0.0.2:6379", New: "10.0.0.1:6379", Kind: "manual"}}},
		Sentinels: []admin.Sentinel{{Addr: "10.0.0.1:26379", Up: true, Answered: true, Leader: true, Voter: true},
			{Addr: "10.0.0.2:26379", Up: true, Answered: true, Voter: true, Masters: map[string]admin.MasterView{name: {Down: true}}}},
		Warnings: []admin.Warning{
			{Health: admin.Degraded, Master: name, About: "10.0.0.3:6379", Text: "The replica 10.0.0.3:6379 is not running: connection refused.", Advice: "Start it."},
			{Health: admin.Healthy, Text: "There are only 2 sentinels: if one fails, automatic failover is not possible.", Advice: "Run three sentinels on separate hosts."}},
	}
}

// Each screen shows problems first, fits the terminal width, and escapes control characters in names.
func TestScreens(t *testing.T) {
	p := degradedSnapshot()
	live := Live{Snapshot: p, Height: 24, Rates: []int64{10, 5000, 12345}, Events: []Event{{At: p.At, Name: "+sdown", Text: "slave 10.0.0.3:6379 of " + p.Masters[0].Name, By: 2}}}
	for _, width := range []int{80, 60, 120} {
		s := Style{Width: width, Zone: time.UTC}
		for name, lines := range map[string][]string{"status": Status(p, s), "live": live.Lines(s)} {
			t.Run(fmt.Sprint(name, width), func(t *testing.T) {
				text := strings.Join(lines, "\n")
				t.Log("\n" + text)
				if strings.Contains(text, "\x1b") || !strings.Contains(text, `my\x1b[2Jmaster`) {
					t.Error("the master name is not escaped")
				}
				if !strings.HasPrefix(lines[0], "DEGRADED: The replica 10.0.0.3") || !strings.Contains(lines[2], "10.0.0.3:6379") {
					t.Error("problems are not shown first")
				}
				for _, line := range lines {
					if utf8.RuneCountInString(line) > width {
						t.Errorf("too wide: %s", line)
					}
				}
			})
		}
	}
	if lines := live.Lines(Style{Zone: time.UTC}); len(lines) != live.Height {
		t.Errorf("got %d lines, want %d", len(lines), live.Height)
	}
}

func TestColorDoesNotChangeText(t *testing.T) {
	escapes := regexp.MustCompile(`\x1b\[[0-9;]*m`)
	p := degradedSnapshot()
	bare, painted := strings.Join(Status(p, Style{}), "\n"), strings.Join(Status(p, Style{Color: true}), "\n")
	if painted == bare || escapes.ReplaceAllString(painted, "") != bare {
		t.Errorf("got\n%s\nwant\n%s", painted, bare)
	}
}

func TestScreensShowBackups(t *testing.T) {
	p := degradedSnapshot()
	p.Masters[0].TracksBackups = true
	for want, r := range map[string]*topology.BackupReport{
		"no backup reported": nil,
		"none yet, /b":       {Location: "/b", Error: "full"},
		"last backup  3 h 0 min ago, restorable to 1 s ago, s3://bucket/m": {Location: "s3://bucket/m", ID: "b", Streaming: true,
			Taken: p.At.Add(-3 * time.Hour), RecoveryPoint: p.At.Add(-time.Second)},
	} {
		if p.Masters[0].Backup = nil; r != nil {
			p.Masters[0].Backup = &topology.BackupStatus{BackupReport: *r}
		}
		live := Live{Snapshot: p, Height: 30}
		for _, lines := range [][]string{Status(p, Style{Width: 200}), live.Lines(Style{})} {
			if text := strings.Join(lines, "\n"); !strings.Contains(text, want) {
				t.Errorf("want %q in:\n%s", want, text)
			}
		}
	}
}

func TestStatusListsProxies(t *testing.T) {
	p := degradedSnapshot()
	p.Masters[0].Proxies = []topology.Proxy{{Addr: "10.0.0.1:6380"}, {Addr: "10.0.0.2:6380"}}
	if text := strings.Join(Status(p, Style{}), "\n"); strings.Count(text, ":6380") != 2 {
		t.Errorf("want two proxies in:\n%s", text)
	}
}
