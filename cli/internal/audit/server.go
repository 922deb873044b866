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

// Server runs the offline rules on a redis.conf.
func Server(ds []conf.Directive) (findings []Finding) {
	f := file(ds)
	for _, rule := range []func(file) []Finding{
		checkOverridden, checkServerPorts, checkNoListener, checkNoPassword, checkReplicaAddrs, checkMissingMasterauth, checkPasswordMismatch, checkExamplePassword, checkNoPersistence,
		checkNoMaxmemory, checkMaxmemory, checkMinReplicas, checkReplicationTiming, checkReplicaBuffers, checkWritableReplica, checkBindCommas, checkReplicaAnnounce,
		checkMissingFiles, checkLowLimits, checkVolatilePolicy, checkZeroPriority, checkRenamedCommands, checkDir, checkWorldReadable, checkClusterNode,
		checkMasteruserACL, checkCertificateLogin, checkSyncDelay, checkDaemonizeSupervised,
	} {
		findings = append(findings, rule(f)...)
	}
	return findings
}

// additive returns the directives that accumulate when repeated, instead of overriding each other.
func additive() []string {
	return []string{"save", "user", "rename-command", "client-output-buffer-limit", "include", "loadmodule", "sentinel"}
}

// checkOverridden reports directives that a later line overrides.
func checkOverridden(f file) (findings []Finding) {
	effective := map[string]conf.Directive{}
	for i := len(f) - 1; i >= 0; i-- {
		d := f[i]
		if slices.Contains(additive(), d.Name) {
			continue
		}
		name := strings.Replace(strings.Replace(d.Name, "slaveof", "replicaof", 1), "slave", "replica", 1) // normalize legacy aliases
		if later, ok := effective[name]; ok && !slices.Equal(later.Args, d.Args) {
			findings = append(findings, findingAt(d, Warning, fmt.Sprintf("%s is overridden by line %d", d.Name, later.Pos.Line), "Keep one of them."))
			continue
		}
		effective[name] = d
	}
	return findings
}

func checkServerPorts(f file) []Finding { return f.portConflicts(serverPort, nil) }

func checkSentinelPorts(f file) []Finding {
	return f.portConflicts(sentinelPort, f.sentinelLines("http-port"))
}

// portConflicts reports a port number used by more than one of port, tls-port, http-port and the
// directives in more.
func (f file) portConflicts(fallback string, more []conf.Directive) (findings []Finding) {
	taken := map[string]string{f.value(fallback, "port"): "port"}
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
			findings = append(findings, findingAt(d, Fault, other+" is also set to "+d.Args[0], "Change one of the two ports."))
		}
		taken[d.Args[0]] = DirectiveName(d.Text)
	}
	return findings
}

// reachable reports whether the server listens on a non-loopback address.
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

// requiresAuth reports whether clients must authenticate.
func (f file) requiresAuth() bool {
	if f.secret("requirepass") != "" || f.value("", "aclfile") != "" {
		return true
	}
	return slices.ContainsFunc(f, func(d conf.Directive) bool {
		return d.Name == "user" && len(d.Args) > 0 && d.Args[0] == "default" && !slices.Contains(d.Args, "nopass")
	})
}

func checkNoPassword(f file) []Finding {
	if f.requiresAuth() || !f.reachable() {
		return nil
	}
	d, ok := f.last("protected-mode")
	if ok && f.yes("yes", "protected-mode") || !ok {
		bind, _ := f.last("bind")
		return []Finding{findingIn(f, bind, Warning, "without a password, protected mode rejects all clients, replicas and sentinels on other hosts",
			"Set requirepass and masterauth to the same password on all servers of the replica set, or use bind 127.0.0.1 for local access only.").ifMissing("requirepass")}
	}
	return []Finding{findingAt(d, Warning, "protected-mode is off and there is no password: anyone who can reach the port can read and delete all data",
		"Set requirepass and masterauth, or bind to a private network.").ifMissing("requirepass")}
}

// findingIn returns a finding at d, or for the whole file if d is the zero value.
func findingIn(f file, d conf.Directive, g Grade, text, remedy string) Finding {
	if d.Pos.File == "" && len(f) > 0 {
		d.Pos.File = f[0].Pos.File
	}
	return findingAt(d, g, text, remedy)
}

func checkMissingMasterauth(f file) []Finding {
	d, ok := f.last("requirepass", "requirepass-file", "requirepass-env")
	if !ok || f.secret("requirepass") == "" || f.secret("masterauth") != "" {
		return nil
	}
	text := "requirepass is set but masterauth is not: after a failover, this server cannot replicate from the new master"
	if _, replica := f.last("replicaof", "slaveof"); replica {
		text = "requirepass is set but masterauth is not: this replica cannot authenticate with a master that requires the same password"
	}
	return []Finding{findingAt(d, Warning, text,
		"Set masterauth on every server of the replica set, and sentinel auth-pass NAME PASSWORD in every sentinel.conf.").ifMissing("masterauth")}
}

func checkNoPersistence(f file) []Finding {
	d, ok := f.last("save")
	off := ok && (len(d.Args) == 0 || d.Args[0] == "")
	if !off || f.yes("no", "appendonly") {
		return nil
	}
	if f.inCluster() {
		return []Finding{findingAt(d, Hint, "persistence is off: a master that restarts within cluster-node-timeout comes back empty, and its replicas sync the empty dataset", "Set appendonly yes, or disable automatic restarts.")}
	}
	return []Finding{findingAt(d, Hint, "persistence is off: a server restarts empty, and the data is lost if all servers of the replica set stop",
		"Set appendonly yes. Otherwise, disable automatic restarts unless both servers and sentinels are Vedette: replicas may sync from an empty master.")}
}

func checkNoMaxmemory(f file) []Finding {
	d, _ := f.last("maxmemory")
	if n, err := conf.ParseMemory(f.value("0", "maxmemory")); err == nil && n > 0 || strings.HasPrefix(f.value("0", "maxmemory"), "auto:") {
		return nil
	}
	return []Finding{findingIn(f, d, Hint, "maxmemory is not set: the OOM killer terminates a server that exhausts the host's memory",
		"Set maxmemory to about half of the available memory; vedette status prints a size.").ifMissing("maxmemory")}
}

func checkMinReplicas(f file) []Finding {
	if f.value("0", "min-replicas-to-write", "min-slaves-to-write") != "0" {
		return nil
	}
	d, _ := f.last("min-replicas-to-write", "min-slaves-to-write")
	return []Finding{findingIn(f, d, Hint, "without no-loss mode, a master that is partitioned from its replicas keeps accepting writes, which are lost on failover",
		"Set min-replicas-to-write 1 if losing writes is worse than rejecting them.")}
}

func checkZeroPriority(f file) []Finding {
	d, ok := f.last("replica-priority", "slave-priority")
	if !ok || f.value("", "replica-priority", "slave-priority") != "0" {
		return nil
	}
	return []Finding{findingAt(d, Hint, "with priority 0, this server is never promoted", "Set replica-priority 100 if this is not intended.")}
}

// essentialCommands returns the commands that sentinels and replicas depend on.
func essentialCommands() []string {
	return []string{"PING", "INFO", "SLAVEOF", "REPLICAOF", "CONFIG", "CLIENT", "SCRIPT", "PUBLISH", "SUBSCRIBE", "MULTI", "EXEC", "FAILOVER", "PSYNC", "REPLCONF", "AUTH"}
}

func checkRenamedCommands(f file) (findings []Finding) {
	for _, d := range f {
		if d.Name != "rename-command" || len(d.Args) != 2 || !slices.Contains(essentialCommands(), strings.ToUpper(d.Args[0])) {
			continue
		}
		name := strings.ToUpper(d.Args[0])
		text, remedy := "sentinels send "+name+" under its original name", fmt.Sprintf("Add sentinel rename-command NAME %s %s to every sentinel.conf.", name, d.Args[1])
		if d.Args[1] == "" {
			text, remedy = "sentinels need "+name+", which this line disables", "Restrict it with an ACL instead: user default on >PASSWORD ~* &* +@all -"+strings.ToLower(name)
		}
		if name == "PSYNC" || name == "REPLCONF" || name == "AUTH" {
			text, remedy = "replicas need "+name, "Remove the line, and restrict the command with ACLs."
		}
		findings = append(findings, findingAt(d, Warning, text, remedy))
	}
	return findings
}

func checkDir(f file) []Finding {
	d, ok := f.last("dir")
	if !ok || len(d.Args) == 0 {
		return []Finding{findingIn(f, d, Hint, "dir is not set: files are written to the server's working directory", "Set dir to an absolute path.").ifMissing("dir")}
	}
	path := d.Args[0]
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return []Finding{findingAt(d, Fault, "the directory cannot be used: "+reason(err), "mkdir -p "+path+", and chown it to the server's user.")}
	case !info.IsDir():
		return []Finding{findingAt(d, Fault, path+" is not a directory", "Specify a directory, not a file.")}
	case !filepath.IsAbs(path):
		return []Finding{findingAt(d, Hint, "dir is relative to the server's working directory", "Use an absolute path.")}
	case path == "/tmp" || strings.HasPrefix(path, "/tmp/"):
		return []Finding{findingAt(d, Warning, "/tmp is cleared on reboot", "Use a persistent directory such as /var/lib/vedette.")}
	}
	return nil
}

func reason(err error) string {
	if path, ok := errors.AsType[*os.PathError](err); ok {
		return path.Path + ": " + path.Err.Error()
	}
	return err.Error()
}

// checkWorldReadable reports world-readable files that contain passwords.
func checkWorldReadable(f file) (findings []Finding) {
	seen := map[string]bool{}
	for _, d := range f {
		secret := slices.Contains([]string{"requirepass", "masterauth", "user", "tls-key-file-pass"}, d.Name) ||
			d.Name == "sentinel" && len(d.Args) > 0 && slices.Contains([]string{"auth-pass", "sentinel-pass", "cluster-secret"}, strings.ToLower(d.Args[0]))
		if !secret || seen[d.Pos.File] {
			continue
		}
		seen[d.Pos.File] = true
		if info, err := os.Stat(d.Pos.File); err == nil && info.Mode().Perm()&0o004 != 0 {
			findings = append(findings, findingAt(d, Warning, "the file contains a password and is world-readable", "chmod o-r "+d.Pos.File))
		}
	}
	return findings
}
