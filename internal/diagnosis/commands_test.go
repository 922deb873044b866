package diagnosis

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every command that any check can offer is on one of these lists. Extend them only with what changes nothing, or
// cannot lose data, end a guarantee or hide an alarm.
func TestOfferedCommandsAreReviewed(t *testing.T) {
	allowed := map[string]string{
		"query":   `"(INFO|SLOWLOG GET|ACL (LOG \d|LIST|GETUSER)|CLIENT LIST|CONFIG GET|CLUSTER GETSLOTMIGRATIONS|SENTINEL WHY|--memkeys)`,
		"inspect": `"(df -|ss -|top -b|timedatectl status"|sudo (journalctl --no-pager -n|nft list|ls -|sysctl [\w.]+"))`,
		"reads":   `"(ping -c|getent hosts|vedette status|history"|config diff"|migrate status"|RAFT STATUS"|GET-MASTER-ADDR-BY-NAME|systemd-cgtop|top -b|vmstat)`,
		"repairs": `"(BGSAVE|BGREWRITEAOF|CLIENT UNPAUSE| KILL|resume|failover)"\)|"sudo systemctl (start|enable) "|startUnit|"vedette cluster fix " |DurableValue|WayOut`,
		"raise":   `"(maxmemory|maxclients|timeout)"`,
	}
	files, _ := filepath.Glob("*.go")
	fset, calls := token.NewFileSet(), 0
	for _, name := range files {
		file, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.CompositeLit:
				if types.ExprString(n.Type) == "command" && name != "commands.go" {
					t.Errorf("%s: use a constructor", fset.Position(n.Pos()))
				}
			case *ast.CallExpr:
				if pattern, ok := allowed[strings.TrimPrefix(types.ExprString(n.Fun), "ck.")]; ok {
					if calls++; !regexp.MustCompile(pattern).MatchString(types.ExprString(n)) || unsafe.MatchString(types.ExprString(n)) {
						t.Errorf("%s: %s", fset.Position(n.Pos()), types.ExprString(n))
					}
				}
			}
		}
	}
	if calls < 50 {
		t.Errorf("found only %d commands", calls)
	}
}

var unsafe = regexp.MustCompile(`\b(PASSWORD|SECRET|HOST|PORT|USER|FILE|ZONE|DEST|RESET|RESETSTAT|REMOVE|FORGET|REPLICAOF|TAKEOVER|ACCEPT-DATA|SETUSER|masterauth|acknowledge|ignore|delete|restore)\b|--force|--accept|--takeover`)

func TestNoCombinationOfFaultsOffersHarm(t *testing.T) {
	for name, f := range faultPairs() {
		for i := range f.Replicas { // the host 10.0.0.3 is dead too
			if r := &f.Replicas[i]; r.Addr == "10.0.0.3:6379" {
				markDown(r, "silent")
				r.Text = ""
			}
		}
		f.Sentinels = append(f.Sentinels[:min(2, len(f.Sentinels))], healthyFacts().Sentinels[2])
		markSentinelDown(&f.Sentinels[len(f.Sentinels)-1], false)
		for _, found := range Diagnose(f) {
			if unsafe.MatchString(found.Command) || strings.Contains(found.Command, "ssh 10.0.0.3") {
				t.Fatalf("%s: %s offers %s", name, found.Kind, found.Command)
			}
		}
	}
}
