package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel/parse"
	"github.com/vedette-ha/vedette/sentinel/quorum"
	"github.com/vedette-ha/vedette/sentinel/scripts"
)

// Phases in which directives are processed.
const (
	phaseGlobal = iota // directives that do not name a master
	phaseMonitor
	phasePerMaster // directives that name a master
	phaseCount
)

// sentinelDirective describes one "sentinel <name> ..." directive.
type sentinelDirective struct {
	name       string
	syntax     string // argument syntax, for error messages
	phase      int
	args       int // argument count
	legacyArgs int // argument count of an obsolete form, or 0
	// value returns the value to write, or "" for the default. It is nil for per-master directives; see
	// masterLines.
	value func(c *Config) string
	read  func(c *Conf, d conf.Directive, args []string) error
	// vedetteOnly marks directives that Redis Sentinel does not support.
	vedetteOnly bool
}

// sentinelDirectives returns the directive table.
var sentinelDirectives = sync.OnceValue(newSentinelDirectives)

func newSentinelDirectives() []sentinelDirective {
	specs := []sentinelDirective{
		{name: "myid", syntax: "<40 hexadecimal digits>", phase: phaseGlobal, args: 1, read: readMyID},
		{name: "current-epoch", syntax: "<epoch>", phase: phaseGlobal, args: 1, read: readCurrentEpoch},
		{name: "announce-ip", syntax: "<ip or host name>", phase: phaseGlobal, args: 1,
			value: func(c *Config) string { return c.AnnounceIP },
			read:  readAnnounceIP},
		{name: "announce-port", syntax: "<port>", phase: phaseGlobal, args: 1,
			value: func(c *Config) string { return nonZero(c.AnnouncePort) },
			read:  setNumber(func(c *Conf) *int { return &c.Config.AnnouncePort }, 0, 65535)},
		{name: "sentinel-user", syntax: "<user name>", phase: phaseGlobal, args: 1,
			value: func(c *Config) string { return c.SentinelUser },
			read:  setText(func(c *Conf) *string { return &c.Config.SentinelUser })},
		{name: "sentinel-pass", syntax: "<password>", phase: phaseGlobal, args: 1,
			value: func(c *Config) string {
				if !c.Elsewhere["sentinel-pass"].IsZero() {
					return ""
				}
				return c.SentinelPass
			},
			read: setText(func(c *Conf) *string { return &c.Config.SentinelPass })},
		{name: "deny-scripts-reconfig", syntax: "yes|no", phase: phaseGlobal, args: 1,
			value: func(c *Config) string { return yesIf(c.AllowScriptsReconfig, "no") },
			read: func(c *Conf, _ conf.Directive, args []string) error {
				deny, err := conf.ParseBool(args[0])
				c.Config.AllowScriptsReconfig = !deny
				return err
			}},
		{name: "resolve-hostnames", syntax: "yes|no", phase: phaseGlobal, args: 1,
			value: func(c *Config) string { return yesIf(c.ResolveHostnames, "yes") },
			read:  setBool(func(c *Conf) *bool { return &c.Config.ResolveHostnames })},
		{name: "announce-hostnames", syntax: "yes|no", phase: phaseGlobal, args: 1,
			value: func(c *Config) string { return yesIf(c.AnnounceHostnames, "yes") },
			read:  setBool(func(c *Conf) *bool { return &c.Config.AnnounceHostnames })},
		{name: "bootstrap-expect", syntax: "<sentinels>", phase: phaseGlobal, args: 1, vedetteOnly: true,
			value: func(c *Config) string { return nonZero(c.BootstrapExpect) },
			read:  setNumber(func(c *Conf) *int { return &c.Config.BootstrapExpect }, 1, quorum.PeersMax)},
		{name: "peer-cleanup-after", syntax: "<seconds>", phase: phaseGlobal, args: 1, vedetteOnly: true,
			value: func(c *Config) string {
				if c.PeerCleanupAfter < 0 {
					return "0"
				}
				return nonZero(int(c.PeerCleanupAfter / time.Second))
			},
			read: func(c *Conf, _ conf.Directive, args []string) error {
				n, err := strconv.ParseInt(args[0], 10, 32)
				if err != nil || n < 0 {
					return errors.New("expected a number of seconds, or 0 for never")
				}
				if c.Config.PeerCleanupAfter = time.Duration(n) * time.Second; n == 0 {
					c.Config.PeerCleanupAfter = -1
				}
				return nil
			}},
		{name: "raft-election-timeout", syntax: "<milliseconds>", phase: phaseGlobal, args: 1, vedetteOnly: true,
			value: func(c *Config) string { return nonZero(int(c.RaftElectionTimeout.Milliseconds())) },
			read:  func(c *Conf, _ conf.Directive, args []string) error { return c.Config.SetRaftElectionTimeout(args[0]) }},
		{name: "cluster-secret", syntax: "<secret>", phase: phaseGlobal, args: 1, vedetteOnly: true,
			value: func(c *Config) string {
				if !c.Elsewhere["cluster-secret"].IsZero() {
					return ""
				}
				return c.ClusterSecret
			},
			read: readClusterSecret},
		{name: "strict-discovery", syntax: "yes|no", phase: phaseGlobal, args: 1, vedetteOnly: true,
			value: func(c *Config) string { return yesIf(c.StrictDiscovery, "yes") },
			read:  setBool(func(c *Conf) *bool { return &c.Config.StrictDiscovery })},
		{name: "witness", syntax: "yes|no", phase: phaseGlobal, args: 1, vedetteOnly: true,
			value: func(c *Config) string { return yesIf(c.Witness, "yes") },
			read:  setBool(func(c *Conf) *bool { return &c.Config.Witness })},
		{name: "http-port", syntax: "<port>", phase: phaseGlobal, args: 1, vedetteOnly: true,
			value: func(c *Config) string { return nonZero(c.HTTPPort) },
			read:  setNumber(func(c *Conf) *int { return &c.Config.HTTPPort }, 0, 65535)},
		{name: "http-user", syntax: "<user name>", phase: phaseGlobal, args: 1, vedetteOnly: true,
			value: func(c *Config) string { return c.HTTPUser },
			read:  setText(func(c *Conf) *string { return &c.Config.HTTPUser })},
		{name: "http-password-file", syntax: "<path>", phase: phaseGlobal, args: 1, vedetteOnly: true,
			value: func(c *Config) string { return c.HTTPPasswordFile },
			read:  setText(func(c *Conf) *string { return &c.Config.HTTPPasswordFile })},
		{name: "proxy-port", syntax: "<name> <port>", phase: phasePerMaster, args: 2, vedetteOnly: true, read: readProxyPort},
		{name: "proxy-maxmemory", syntax: "<bytes>", phase: phaseGlobal, args: 1, vedetteOnly: true, read: readProxyMaxMemory},
		{name: "proxy-lend-certificate", syntax: "yes|no", phase: phaseGlobal, args: 1, vedetteOnly: true,
			read: setBool(func(c *Conf) *bool { return &c.Config.ProxyLendCertificate })},
		{name: "rewrite-config", syntax: "yes|no", phase: phaseGlobal, args: 1, vedetteOnly: true,
			read: setBool(func(c *Conf) *bool { return &c.RewriteConfig })},
		{name: "monitor", syntax: "<name> <ip> <port> <quorum>", phase: phaseMonitor, args: 4, read: readMonitor},
		{name: "config-epoch", syntax: "<name> <epoch>", phase: phasePerMaster, args: 2, read: readConfigEpoch},
		{name: "leader-epoch", syntax: "<name> <epoch>", phase: phasePerMaster, args: 2, read: readLeaderEpoch},
		{name: "known-replica", syntax: "<name> <ip> <port>", phase: phasePerMaster, args: 3, read: readKnownReplica},
		{name: "known-slave", syntax: "<name> <ip> <port>", phase: phasePerMaster, args: 3, read: readKnownReplica},
		{name: "known-sentinel", syntax: "<name> <ip> <port> <id>", phase: phasePerMaster, args: 4, legacyArgs: 3, read: readKnownSentinel},
	}
	specs = append(specs, passwordSourceDirectives()...)
	for _, option := range failover.Options() {
		if option == "quorum" { // set by the monitor directive
			continue
		}
		values := failover.OptionValues(option)
		specs = append(specs, sentinelDirective{
			name: option, syntax: "<name>" + strings.Repeat(" <value>", values), phase: phasePerMaster, args: values + 1,
			vedetteOnly: slices.Contains(vedetteOnlyOptions(), option),
			read:        func(c *Conf, d conf.Directive, args []string) error { return readSetting(c, d, option, args) },
		})
	}
	return specs
}

// vedetteOnlyOptions returns the per-master settings that Redis Sentinel does not support.
func vedetteOnlyOptions() []string {
	return []string{"crash-down-after-milliseconds", "failover-min-interval", "pre-failover-script", "empty-master-guard",
		"fast-detection", "silent-down-after-milliseconds", "disk-down-after-milliseconds",
		"no-loss", "min-ack-replicas", "ack-patience-milliseconds", "no-loss-reads", "no-loss-prefer", "no-loss-other-zone",
		"prefer-zones", "exclude-zones", "only-zones", "distant-zones", "confirm-cold-start"}
}

// DirectiveNames returns the names of all "sentinel <name>" directives.
func DirectiveNames() []string {
	var names []string
	for _, spec := range sentinelDirectives() {
		names = append(names, spec.name)
	}
	return names
}

// lookupDirective returns the table entry for d and checks its argument count.
func lookupDirective(d conf.Directive) (sentinelDirective, error) {
	if len(d.Args) == 0 {
		return sentinelDirective{}, d.Errorf("sentinel must be followed by a directive, such as monitor")
	}
	for _, spec := range sentinelDirectives() {
		if !strings.EqualFold(spec.name, d.Args[0]) {
			continue
		}
		n := len(d.Args) - 1
		switch {
		case n == spec.args || n == spec.legacyArgs && n > 0:
		case slices.Contains([]string{"auth-pass", "sentinel-pass", "cluster-secret"}, spec.name):
			return spec, d.Errorf("%s; usage: sentinel %s %s", passwords.ArityMessage(n-spec.args+1), spec.name, spec.syntax)
		default:
			return spec, d.Errorf("wrong number of arguments; usage: sentinel %s %s", spec.name, spec.syntax)
		}
		return spec, nil
	}
	if near := conf.Nearest(d.Args[0], DirectiveNames()); near != "" {
		return sentinelDirective{}, d.Errorf("Unrecognized sentinel configuration statement %s; did you mean %s?", d.Args[0], near)
	}
	return sentinelDirective{}, d.Errorf("Unrecognized sentinel configuration statement %s", d.Args[0])
}

func nonZero(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}

func yesIf(set bool, word string) string {
	if !set {
		return ""
	}
	return word
}

type confReader = func(c *Conf, d conf.Directive, args []string) error

func readAnnounceIP(c *Conf, _ conf.Directive, args []string) error {
	if args[0] != "" && !parse.IsHost(args[0]) {
		return errors.New("announce-ip must not contain control characters, spaces or commas")
	}
	c.Config.AnnounceIP = args[0]
	return nil
}

func setText(field func(c *Conf) *string) confReader {
	return func(c *Conf, _ conf.Directive, args []string) error {
		*field(c) = args[0]
		return nil
	}
}

func setBool(field func(c *Conf) *bool) confReader {
	return func(c *Conf, _ conf.Directive, args []string) error {
		on, err := conf.ParseBool(args[0])
		*field(c) = on
		return err
	}
}

func setNumber(field func(c *Conf) *int, lo, hi int) confReader {
	return func(c *Conf, d conf.Directive, args []string) error {
		n, err := strconv.Atoi(args[0])
		if err != nil || n < lo || n > hi {
			return fmt.Errorf("%s must be a number from %d to %d", strings.ToLower(d.Args[0]), lo, hi)
		}
		*field(c) = n
		return nil
	}
}

func readMyID(c *Conf, _ conf.Directive, args []string) error {
	if !quorum.IsSentinelID(args[0]) {
		return errors.New("Malformed Sentinel id in myid option: expected 40 hexadecimal digits")
	}
	c.Config.MyID = args[0]
	return nil
}

func readClusterSecret(c *Conf, d conf.Directive, args []string) error {
	if c.Config.ClusterSecret = args[0]; !IsClusterSecret(args[0]) {
		return &conf.Error{Pos: d.Pos, Text: "sentinel cluster-secret ...", Err: quorum.ErrShortSecret} // keep the secret out of the log
	}
	return nil
}

// IsClusterSecret reports whether s is a valid cluster-secret: empty, or at least the minimum length.
func IsClusterSecret(s string) bool { return s == "" || len(s) >= quorum.SecretLeast }

func readEpoch(text string) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return 0, fmt.Errorf("Invalid epoch %s: expected a non-negative integer", text)
	}
	return n, nil
}

func readCurrentEpoch(c *Conf, _ conf.Directive, args []string) error {
	n, err := readEpoch(args[0])
	c.Config.Initial.Epoch = max(c.Config.Initial.Epoch, n)
	return err
}

func readMonitor(c *Conf, d conf.Directive, args []string) error {
	quorum, err := strconv.Atoi(args[3])
	if err != nil || quorum < 1 {
		return errors.New("Quorum must be 1 or greater.")
	}
	addr, err := c.parseAddr(args[1], args[2])
	if err != nil {
		return err
	}
	if first, duplicate := c.monitors[args[0]]; duplicate {
		return fmt.Errorf("Duplicate master name %s: already defined on line %d", args[0], first.Pos.Line)
	}
	c.monitors[args[0]] = d
	r := c.Config.Initial.Apply(0, failover.Command{Body: failover.Monitor{
		Name: args[0], Addr: addr, Settings: failover.DefaultSettings(quorum),
	}})
	if !r.OK() {
		return fmt.Errorf("invalid %s; usage: sentinel monitor <name> <ip> <port> <quorum>, "+
			"with no spaces or commas in the arguments", r.Text)
	}
	return nil
}

func readSetting(c *Conf, d conf.Directive, option string, args []string) error {
	m, err := c.master(d, args[0])
	if err != nil {
		return err
	}
	if strings.HasSuffix(option, "-script") && !scripts.Executable(c.inDir(args[1])) {
		c.Config.MissingScripts = append(c.Config.MissingScripts, MissingScript{
			Directive: append([]string{option}, args...),
			Err:       d.Errorf("%s script seems non existing or non executable: %s", scripts.Kind(option), args[1]),
		})
	}
	if _, duplicate := m.Settings.Renames[strings.ToUpper(args[1])]; duplicate && option == "rename-command" {
		return errors.New("Same command renamed multiple times with rename-command.")
	}
	err = m.Settings.Set(failover.Edit{Option: option, Values: args[1:]})
	var bad *failover.InvalidValueError
	if errors.As(err, &bad) && bad.Takes != "" {
		return fmt.Errorf("invalid %s value %q; expected %s", option, bad.Value, bad.Takes)
	}
	if bad != nil {
		return fmt.Errorf("invalid %s value %q; usage: sentinel %s <name> <value>, where durations and counts must be positive",
			option, bad.Value, option)
	}
	return err
}

func readConfigEpoch(c *Conf, d conf.Directive, args []string) error {
	m, err := c.master(d, args[0])
	if err != nil {
		return err
	}
	if m.ConfigEpoch, err = readEpoch(args[1]); err == nil {
		c.Config.Initial.Epoch = max(c.Config.Initial.Epoch, m.ConfigEpoch)
	}
	return err
}

// readLeaderEpoch raises the current epoch to that of the last vote, so that no later failover reuses
// it.
func readLeaderEpoch(c *Conf, d conf.Directive, args []string) error {
	if _, err := c.master(d, args[0]); err != nil {
		return err
	}
	n, err := readEpoch(args[1])
	c.Config.Initial.Epoch = max(c.Config.Initial.Epoch, n)
	return err
}

func readKnownReplica(c *Conf, d conf.Directive, args []string) error {
	m, err := c.master(d, args[0])
	if err != nil {
		return err
	}
	addr, err := c.parseAddr(args[1], args[2])
	if err != nil {
		return err
	}
	c.Config.Initial.Apply(0, failover.Command{Body: failover.LearnReplica{Name: m.Name, Addr: addr}})
	return nil
}

func readKnownSentinel(c *Conf, d conf.Directive, args []string) error {
	if _, err := c.master(d, args[0]); err != nil {
		return err
	}
	addr, err := c.parseAddr(args[1], args[2])
	if err != nil {
		return err
	}
	if len(args) == 3 { // the Redis 2.8.0 form has no ID; rely on hello messages instead
		return nil
	}
	if !quorum.IsSentinelID(args[3]) {
		return fmt.Errorf("Invalid sentinel ID %s: expected 40 hexadecimal digits", args[3])
	}
	c.addKnownSentinel(KnownSentinel{ID: args[3], Addr: addr, Masters: []string{args[0]}})
	return nil
}
