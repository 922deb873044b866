package audit

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
)

// replicaRights is about the user as whom replicas log in. All servers of a set have the same users, since
// each may be the master tomorrow.
func replicaRights(f file) []Finding {
	d, ok := f.last("masteruser")
	if !ok || len(d.Args) != 1 || d.Args[0] == "" {
		return nil
	}
	s := acl.Setup{File: f.value("", "aclfile")}
	for _, l := range f {
		if l.Name == "user" && len(l.Args) > 0 {
			s.Lines = append(s.Lines, acl.Line{Name: l.Args[0], Rules: l.Args[1:]})
		}
	}
	table := frontend.OfServer.ACL()
	users, err := acl.NewFrom(table, s)
	if err != nil || s.File == "" && len(s.Lines) == 0 { // it is told elsewhere, or another file has them
		return nil
	}
	name := d.Args[0]
	u := users.Get(name)
	if u == nil {
		return []Finding{at(d, Warning, "no user "+name+" is defined here: when this server becomes master, replicas cannot log in to it",
			fmt.Sprintf("user %s on >PASSWORD +psync +replconf +ping, on every server of the set.", name))}
	}
	var lacks []string
	for _, command := range []string{"psync", "replconf", "ping"} {
		if id := table.ID(command); u.Check(&acl.Request{ID: id, Args: [][]byte{[]byte(command)}}).Reason != acl.Allowed {
			lacks = append(lacks, "+"+command)
		}
	}
	if len(lacks) == 0 {
		return nil
	}
	return []Finding{at(d, Fault, "the user "+name+" may not do what a replica has to: when this server becomes master, no replica can follow it",
		fmt.Sprintf("%s for the user %s, on every server of the set.", strings.Join(lacks, " "), name))}
}

// lateLeast is how many seconds a new replica may wait for others before that looks like a mistake.
const lateLeast = 60

func lateReplicas(f file) []Finding {
	d, ok := f.last("repl-diskless-sync-delay")
	if n, err := strconv.Atoi(f.value("5", "repl-diskless-sync-delay")); !ok || err != nil || n <= lateLeast {
		return nil
	}
	return []Finding{at(d, Warning, fmt.Sprintf("a replica that needs all data waits %s s before it gets any: until then it cannot take over", d.Args[0]),
		"repl-diskless-sync-delay 5")}
}

// twoSupervisors: the server obeys systemd if that started it, and goes to the background otherwise.
func twoSupervisors(f file) []Finding {
	d, ok := f.last("daemonize")
	if !ok || !f.yes("no", "daemonize") || !slices.Contains([]string{"systemd", "auto"}, f.value("no", "supervised")) {
		return nil
	}
	return []Finding{at(d, Warning, "supervised says that systemd watches the process, which then stays in the foreground: daemonize yes does nothing there, and with Type=simple systemd takes the server for ended",
		"daemonize no")}
}
