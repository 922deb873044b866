package diagnosis

import (
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// reportIgnored reports a directive that s ignores.
func (ck *checker) reportIgnored(s *topology.Sentinel, l topology.Line) {
	where, values := "the sentinel "+s.Addr, make([]string, len(l.Values))
	if s.Addr == "" {
		where = "this sentinel"
	}
	for i, v := range l.Values {
		values[i] = shellquote.Quote(v)
	}
	args := strings.Join(values, " ")
	cause := fmt.Sprintf("A directive in sentinel.conf is ignored by %s: sentinel %s %s %s.", where, l.Option, ck.f.Name, strings.Join(l.Values, " "))
	if l.Option == "monitor" {
		ck.report(KindDirectiveIgnored, s.Addr, cause).impact("The current master is "+l.Instead+".").instruct("To monitor a different replica set under this name",
			ck.sentinelCommand("REMOVE %s", ck.name()), ck.sentinelCommand("MONITOR %s %s", ck.name(), args))
		return
	}
	if l.Option == "auth-pass" {
		args = "PASSWORD"
	}
	ck.report(KindDirectiveIgnored, s.Addr, cause).impact("The replicated setting takes precedence: "+l.Instead+".").
		instruct("If the file is correct, apply its value to all sentinels", ck.sentinelCommand("SET %s %s %s", ck.name(), l.Option, args))
}
