package plan

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// This file converts sentinel.conf in both directions. It keeps comments and the order of lines.

// words returns the words of a line, with the directive's name in lower case. It is nil for a comment.
func words(line string) []string {
	w, err := conf.SplitArgs(line)
	if err != nil || len(w) == 0 || strings.HasPrefix(strings.TrimSpace(line), "#") {
		return nil
	}
	w[0] = strings.ToLower(w[0])
	if w[0] == "sentinel" && len(w) > 1 {
		w = append([]string{"sentinel " + strings.ToLower(w[1])}, w[2:]...)
	}
	return w
}

func format(w ...string) string {
	line := w[0]
	for _, arg := range w[1:] {
		line += " " + conf.QuoteIfNeeded(arg)
	}
	return line + "\n"
}

// edit replaces each directive of text with the result of replace.
func edit(text string, replace func(line string, w []string) string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n") + "\n"
		if w := words(line); w != nil {
			line = replace(line, w)
		}
		b.WriteString(line)
	}
	return b.String()
}

// isProcessDirective reports whether a directive belongs to the way in which a unit runs the sentinel.
func isProcessDirective(name string) bool {
	return slices.Contains([]string{"dir", "logfile", "pidfile", "daemonize", "supervised"}, name)
}

func endsWithPath(name string) bool {
	return slices.Contains([]string{"include", "aclfile", "unixsocket", "tls-cert-file", "tls-key-file", "tls-client-cert-file", "tls-client-key-file",
		"tls-ca-cert-file", "tls-ca-cert-dir", "tls-dh-params-file", "sentinel notification-script", "sentinel client-reconfig-script"}, name)
}

// ToVedette converts the configuration of a Redis Sentinel whose working directory is dir. The result has the same ID,
// addresses, users and files, but keeps its state in StateDir and logs to the journal.
func ToVedette(text, dir string) string {
	text = edit(text, func(line string, w []string) string {
		last := &w[len(w)-1]
		switch {
		case isProcessDirective(w[0]):
			return ""
		case endsWithPath(w[0]) && len(w) > 1 && *last != "" && !filepath.IsAbs(*last):
			*last = filepath.Join(dir, *last)
			return format(w...)
		}
		return line
	})
	// These come last, so that they override included files.
	return text + format("dir", StateDir) + format("logfile", "") + format("pidfile", "")
}

// isRedisDirective reports whether Redis Sentinel accepts a directive that Vedette's does.
func isRedisDirective(name string) bool {
	option, isSentinel := strings.CutPrefix(name, "sentinel ")
	if !isSentinel {
		return !slices.Contains([]string{"requirepass-file", "requirepass-env", "proxy-protocol-from", "availability-zone", "tls-auth-clients-user"}, name)
	}
	return slices.Contains(strings.Fields(`monitor down-after-milliseconds failover-timeout parallel-syncs notification-script
		client-reconfig-script auth-pass auth-user current-epoch myid config-epoch leader-epoch known-replica known-slave known-sentinel
		rename-command announce-ip announce-port deny-scripts-reconfig sentinel-user sentinel-pass resolve-hostnames announce-hostnames
		master-reboot-down-after-period`), option)
}

// isIndispensable reports whether clients or peers would be locked out without a directive that only Vedette has.
func isIndispensable(name string) bool {
	return strings.HasSuffix(strings.TrimSuffix(strings.TrimSuffix(name, "-file"), "-env"), "pass") ||
		name == "sentinel proxy-port" || name == "proxy-protocol-from" || name == "tls-auth-clients-user"
}

// ToRedis converts the configuration of a Vedette sentinel back. original is the Redis Sentinel's file, from which
// only the process directives return. dropped names the directives that Redis Sentinel does not have.
func ToRedis(text, original string) (result string, dropped []string, err error) {
	had := map[string]bool{} // Valkey has some directives that Redis lacks
	process := ""
	for line := range strings.Lines(original) {
		if w := words(line); w != nil {
			had[w[0]] = true
			if isProcessDirective(w[0]) {
				process += format(w...)
			}
		}
	}
	result = edit(text, func(line string, w []string) string {
		switch name := w[0]; {
		case isProcessDirective(name):
		case isRedisDirective(name) || had[name]:
			return line
		case isIndispensable(name):
			err = fmt.Errorf("Redis Sentinel has no %s, and clients or sentinels depend on it; replace that line in %s, and restart %s", name, ConfPath, SentinelUnit)
		case !slices.Contains(dropped, name):
			dropped = append(dropped, name)
		}
		return ""
	})
	return result + process, dropped, err
}

// Epochs returns the config epoch of each master in a sentinel's configuration.
func Epochs(text string) map[string]uint64 {
	epochs := map[string]uint64{}
	for line := range strings.Lines(text) {
		if w := words(line); len(w) == 3 && w[0] == "sentinel config-epoch" {
			epochs[w[1]], _ = strconv.ParseUint(w[2], 10, 64)
		}
	}
	return epochs
}

// Refresh updates a sentinel's configuration with the failovers that it has missed. A newer file stays as it is.
func Refresh(text, name string, set Set) string {
	host, port, err := net.SplitHostPort(set.Master)
	if err != nil || set.Epoch <= Epochs(text)[name] {
		return text
	}
	monitored, current := false, set.Epoch
	refreshed := edit(text, func(line string, w []string) string {
		switch {
		case len(w) == 2 && w[0] == "sentinel current-epoch":
			epoch, _ := strconv.ParseUint(w[1], 10, 64)
			current = max(current, epoch)
			return ""
		case len(w) < 3 || w[1] != name:
		case len(w) == 5 && w[0] == "sentinel monitor":
			monitored = true
			return format(w[0], name, host, port, w[4])
		case slices.Contains([]string{"sentinel config-epoch", "sentinel known-replica", "sentinel known-slave"}, w[0]):
			return ""
		case w[0] == "sentinel leader-epoch":
			epoch, _ := strconv.ParseUint(w[2], 10, 64)
			current = max(current, epoch)
			return ""
		}
		return line
	})
	if !monitored {
		return text
	}
	for _, r := range set.Replicas {
		if host, port, err := net.SplitHostPort(r.Addr); err == nil {
			refreshed += format("sentinel known-replica", name, host, port)
		}
	}
	// With this leader-epoch, the sentinel never votes in an epoch that has passed.
	return refreshed + fmt.Sprintf("sentinel config-epoch %s %d\nsentinel leader-epoch %[1]s %[3]d\nsentinel current-epoch %[3]d\n", conf.QuoteIfNeeded(name), set.Epoch, current)
}

// Parks reports whether a data server's directives make it start parked.
func Parks(ds []conf.Directive) bool {
	for _, d := range slices.Backward(ds) {
		if d.Name == "replicaof" || d.Name == "slaveof" {
			return len(d.Args) == 2 && d.Args[1] == "0"
		}
	}
	return false
}

// Login is how the tools reach a deployment.
type Login struct {
	Sentinels []string `json:",omitempty"`
	Sentinel  Credentials
	Data      Credentials
	TLS       map[string]string `json:",omitempty"` // by the directives of a connection profile
}

// Credentials are the arguments of AUTH.
type Credentials struct{ User, Password string }

// Over returns l, completed by base.
func (l Login) Over(base Login) Login {
	if len(l.Sentinels) == 0 {
		l.Sentinels = base.Sentinels
	}
	if len(l.TLS) == 0 {
		l.TLS = base.TLS
	}
	return Login{l.Sentinels, cmp.Or(l.Sentinel, base.Sentinel), cmp.Or(l.Data, base.Data), l.TLS}
}

// Settings is what a sentinel's configuration says about reaching its deployment.
type Settings struct {
	ID, Dir     string
	Login       Login             // the first of its sentinels is this one
	Peers       map[string]string // IDs, by address
	Masters     map[string]MasterSettings
	KeyPassword bool // the TLS key is encrypted
}

// MasterSettings are those of one replica set.
type MasterSettings struct {
	Login          Credentials
	Renamed        map[string]string // by the command's name in upper case
	DetectsCrashes bool              // crash-down-after-milliseconds is set
}

// ReadSettings interprets a sentinel's directives.
func ReadSettings(ds []conf.Directive) Settings {
	s := Settings{Peers: map[string]string{}, Masters: map[string]MasterSettings{}}
	first, bind := map[string]string{}, []string{"*"}
	var peers []string
	for _, d := range ds {
		switch w := words(format(append([]string{d.Name}, d.Args...)...)); {
		case len(w) < 2:
		case w[0] == "bind":
			bind = w[1:]
		case len(w) == 2:
			first[w[0]] = w[1]
		case len(w) == 5 && w[0] == "sentinel known-sentinel":
			addr := net.JoinHostPort(w[2], w[3])
			if s.Peers[addr] == "" {
				peers = append(peers, addr)
			}
			s.Peers[addr] = w[4]
		case strings.HasPrefix(w[0], "sentinel "):
			s.readMaster(w)
		}
	}
	s.ID, s.Dir = first["sentinel myid"], first["dir"]
	port := cmp.Or(first["port"], "26379")
	if strings.EqualFold(first["tls-replication"], "yes") {
		port = cmp.Or(first["tls-port"], port)
		s.readTLS(first)
	}
	s.Login.Sentinels = append([]string{net.JoinHostPort(localHost(bind), port)}, peers...)
	s.Login.Sentinel.Password = first["requirepass"]
	if first["requirepass"] == "" && first["sentinel sentinel-pass"] != "" {
		s.Login.Sentinel = Credentials{first["sentinel sentinel-user"], first["sentinel sentinel-pass"]}
	}
	return s
}

func (s *Settings) readMaster(w []string) {
	m := s.Masters[w[1]]
	switch w[0] {
	case "sentinel auth-user":
		m.Login.User = w[2]
	case "sentinel auth-pass":
		m.Login.Password = w[2]
	case "sentinel crash-down-after-milliseconds":
		m.DetectsCrashes = true
	case "sentinel rename-command":
		if m.Renamed == nil {
			m.Renamed = map[string]string{}
		}
		m.Renamed[strings.ToUpper(w[2])] = w[len(w)-1]
	}
	s.Masters[w[1]] = m
}

func (s *Settings) readTLS(values map[string]string) {
	prefix := "tls-client-"
	if values[prefix+"cert-file"] == "" {
		prefix = "tls-"
	}
	s.KeyPassword = values[prefix+"key-file-pass"] != ""
	s.Login.TLS = map[string]string{"tls": "yes"}
	for option, directive := range map[string]string{"cacert": "tls-ca-cert-file", "cacertdir": "tls-ca-cert-dir", "cert": prefix + "cert-file", "key": prefix + "key-file"} {
		if path := values[directive]; filepath.IsAbs(path) {
			s.Login.TLS[option] = path
		} else if path != "" {
			s.Login.TLS[option] = filepath.Join(s.Dir, path)
		}
	}
}

// localHost returns an address of the bind directive, if possible a loopback one.
func localHost(bind []string) string {
	for _, host := range bind {
		if slices.Contains([]string{"*", "0.0.0.0", "127.0.0.1"}, strings.TrimPrefix(host, "-")) {
			return "127.0.0.1"
		}
	}
	if host := strings.TrimPrefix(bind[0], "-"); host != "::*" && host != "::" {
		return host
	}
	return "::1"
}
