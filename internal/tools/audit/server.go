package audit

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Server judges the lines of a redis.conf.
func Server(ds []conf.Directive) (findings []Finding) {
	f := file(ds)
	for _, rule := range []func(file) []Finding{
		repeated, serverPorts, listensNowhere, exposed, followsWhom, followerLogsIn, unequalPasswords, examplePassword, nothingOnDisk,
		unboundedMemory, memoryLimit, lonelyWrites, replicaTimes, replicaBuffers, writableReplica, listedAddresses, announcedServer,
		absentFiles, tightLimits, onlyExpiring, neverPromoted, renamed, folder, openSecrets, clusterNode,
		replicaRights, lateReplicas, twoSupervisors,
	} {
		findings = append(findings, rule(f)...)
	}
	return findings
}

// additive are directives whose lines add up.
func additive() []string {
	return []string{"save", "user", "rename-command", "client-output-buffer-limit", "include", "loadmodule", "sentinel"}
}

// repeated finds lines that a later one overrides.
func repeated(f file) (findings []Finding) {
	counts := map[string]conf.Directive{}
	for i := len(f) - 1; i >= 0; i-- {
		d := f[i]
		if slices.Contains(additive(), d.Name) {
			continue
		}
		name := strings.Replace(strings.Replace(d.Name, "slaveof", "replicaof", 1), "slave", "replica", 1) // the older names
		if later, ok := counts[name]; ok && !slices.Equal(later.Args, d.Args) {
			findings = append(findings, at(d, Warning, fmt.Sprintf("%s is overridden by line %d", d.Name, later.Pos.Line), "Keep one of them."))
			continue
		}
		counts[name] = d
	}
	return findings
}

func serverPorts(f file) []Finding { return f.ports(serverPort, nil) }

func sentinelPorts(f file) []Finding { return f.ports(sentinelPort, f.sentinels("http-port")) }

// ports finds a port that two directives want. Those in more count, too.
func (f file) ports(usual string, more []conf.Directive) (findings []Finding) {
	taken := map[string]string{f.value(usual, "port"): "port"}
	for _, name := range []string{"tls-port", "http-port"} {
		if d, ok := f.last(name); ok {
			more = append([]conf.Directive{d}, more...)
		}
	}
	for _, d := range more {
		if len(d.Args) != 1 || d.Args[0] == "0" {
			continue
		}
		if other := taken[d.Args[0]]; other != "" {
			findings = append(findings, at(d, Fault, other+" is "+d.Args[0]+", too", "Another port for one of them."))
		}
		taken[d.Args[0]] = Subject(d.Text)
	}
	return findings
}

// reachable reports whether other machines can connect.
func (f file) reachable() bool {
	d, ok := f.last("bind")
	if !ok {
		return true
	}
	return slices.ContainsFunc(d.Args, func(a string) bool { return !loopback(strings.TrimPrefix(a, "-")) })
}

func loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback() || host == "localhost"
}

// guarded reports whether clients must say who they are.
func (f file) guarded() bool {
	if f.secret("requirepass") != "" || f.value("", "aclfile") != "" {
		return true
	}
	return slices.ContainsFunc(f, func(d conf.Directive) bool {
		return d.Name == "user" && len(d.Args) > 0 && d.Args[0] == "default" && !slices.Contains(d.Args, "nopass")
	})
}

func exposed(f file) []Finding {
	if f.guarded() || !f.reachable() {
		return nil
	}
	d, ok := f.last("protected-mode")
	if ok && f.yes("yes", "protected-mode") || !ok {
		bind, _ := f.last("bind")
		return []Finding{about(f, bind, Warning, "without a password, protected mode refuses every client, replica and sentinel of another machine",
			"requirepass and masterauth, with the same password on all servers of the set; or bind 127.0.0.1 if only this machine is meant.").without("requirepass")}
	}
	return []Finding{at(d, Warning, "protected-mode is off and there is no password: everybody who reaches the port can read and delete everything",
		"requirepass and masterauth, or a bind to a network of their own.").without("requirepass")}
}

// about is a finding at a line, or at the file as a whole if there is none.
func about(f file, d conf.Directive, g Grade, text, remedy string) Finding {
	if d.Pos.File == "" && len(f) > 0 {
		d.Pos.File = f[0].Pos.File
	}
	return at(d, g, text, remedy)
}

func followerLogsIn(f file) []Finding {
	d, ok := f.last("requirepass", "requirepass-file", "requirepass-env")
	if !ok || f.secret("requirepass") == "" || f.secret("masterauth") != "" {
		return nil
	}
	text := "there is a requirepass but no masterauth: after a failover this server cannot follow the new master"
	if _, replica := f.last("replicaof", "slaveof"); replica {
		text = "there is a requirepass but no masterauth: this replica cannot follow a master that asks for the same password"
	}
	return []Finding{at(d, Warning, text,
		"masterauth with the password of the others, on every server of the set; and sentinel auth-pass NAME PASSWORD in every sentinel.conf.").without("masterauth")}
}

func nothingOnDisk(f file) []Finding {
	d, ok := f.last("save")
	off := ok && (len(d.Args) == 0 || d.Args[0] == "")
	if !off || f.yes("no", "appendonly") {
		return nil
	}
	if f.inCluster() {
		return []Finding{at(d, Hint, "nothing is kept on disk: a master that restarts within cluster-node-timeout comes back empty, and its replicas follow", "appendonly yes; or no automatic restart.")}
	}
	return []Finding{at(d, Hint, "nothing is kept on disk: a server that restarts comes back empty, and the data is lost if all servers of the set stop",
		"appendonly yes. Otherwise disable automatic restarts unless both servers and sentinels are Vedette: replicas may copy an empty master.")}
}

func unboundedMemory(f file) []Finding {
	d, _ := f.last("maxmemory")
	if n, err := conf.ParseMemory(f.value("0", "maxmemory")); err == nil && n > 0 {
		return nil
	}
	return []Finding{about(f, d, Hint, "there is no maxmemory: a server that fills the machine is killed by the system",
		"maxmemory with two thirds of what the machine can spare.").without("maxmemory")}
}

func lonelyWrites(f file) []Finding {
	if f.value("0", "min-replicas-to-write", "min-slaves-to-write") != "0" {
		return nil
	}
	d, _ := f.last("min-replicas-to-write", "min-slaves-to-write")
	return []Finding{about(f, d, Hint, "a master that is cut off from its replicas goes on taking writes, which are lost when it is replaced",
		"min-replicas-to-write 1, if losing writes is worse than refusing them.")}
}

func neverPromoted(f file) []Finding {
	d, ok := f.last("replica-priority", "slave-priority")
	if !ok || f.value("", "replica-priority", "slave-priority") != "0" {
		return nil
	}
	return []Finding{at(d, Hint, "with priority 0 this server never becomes a master", "replica-priority 100, if that is not meant.")}
}

// neededNames are commands that sentinels and replicas send.
func neededNames() []string {
	return []string{"PING", "INFO", "SLAVEOF", "REPLICAOF", "CONFIG", "CLIENT", "SCRIPT", "PUBLISH", "SUBSCRIBE", "MULTI", "EXEC", "FAILOVER", "PSYNC", "REPLCONF", "AUTH"}
}

func renamed(f file) (findings []Finding) {
	for _, d := range f {
		if d.Name != "rename-command" || len(d.Args) != 2 || !slices.Contains(neededNames(), strings.ToUpper(d.Args[0])) {
			continue
		}
		name := strings.ToUpper(d.Args[0])
		text, remedy := "sentinels send "+name+" under its own name", fmt.Sprintf("sentinel rename-command NAME %s %s in every sentinel.conf.", name, d.Args[1])
		if d.Args[1] == "" {
			text, remedy = "sentinels need "+name+", which this line takes away", "Take the right from users instead: user default on >PASSWORD ~* &* +@all -"+strings.ToLower(name)
		}
		if name == "PSYNC" || name == "REPLCONF" || name == "AUTH" {
			text, remedy = "replicas need "+name, "Remove the line, and use users."
		}
		findings = append(findings, at(d, Warning, text, remedy))
	}
	return findings
}

func folder(f file) []Finding {
	d, ok := f.last("dir")
	if !ok || len(d.Args) == 0 {
		return []Finding{about(f, d, Hint, "there is no dir: files go to the folder in which the server is started", "dir with a path that begins with /.").without("dir")}
	}
	path := d.Args[0]
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return []Finding{at(d, Fault, "the folder cannot be used: "+reason(err), "mkdir -p "+path+", and chown it to the user of the server.")}
	case !info.IsDir():
		return []Finding{at(d, Fault, path+" is no folder", "Name the folder, not a file in it.")}
	case !filepath.IsAbs(path):
		return []Finding{at(d, Hint, "dir is relative to the folder in which the server is started", "A path that begins with /.")}
	case path == "/tmp" || strings.HasPrefix(path, "/tmp/"):
		return []Finding{at(d, Warning, "/tmp is emptied when the machine starts", "A folder such as /var/lib/vedette.")}
	}
	return nil
}

func reason(err error) string {
	var path *os.PathError
	if errors.As(err, &path) {
		return path.Path + ": " + path.Err.Error()
	}
	return err.Error()
}

// openSecrets finds files with passwords that everybody on the machine can read.
func openSecrets(f file) (findings []Finding) {
	seen := map[string]bool{}
	for _, d := range f {
		secret := slices.Contains([]string{"requirepass", "masterauth", "user", "tls-key-file-pass"}, d.Name) ||
			d.Name == "sentinel" && len(d.Args) > 0 && slices.Contains([]string{"auth-pass", "sentinel-pass", "cluster-secret"}, strings.ToLower(d.Args[0]))
		if !secret || seen[d.Pos.File] {
			continue
		}
		seen[d.Pos.File] = true
		if info, err := os.Stat(d.Pos.File); err == nil && info.Mode().Perm()&0o004 != 0 {
			findings = append(findings, at(d, Warning, "the file has a password, and every user of this machine can read it", "chmod o-r "+d.Pos.File))
		}
	}
	return findings
}
