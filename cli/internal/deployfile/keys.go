package deployfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Checks validate what only the processes' own parsers know. Each may be nil.
type Checks struct {
	MasterOption func(name, value string) error
	User         func(name string, rules []string) error
	Backup       func(*bundle.BackupSpec) error
}

type parser struct {
	File
	checks Checks
	root   *yaml.Node
}

// Parse reads and validates a file. An error names its line.
func Parse(text []byte, checks Checks) (*File, error) {
	root, err := parseYAML(text)
	if err != nil {
		return nil, err
	}
	p := &parser{File{Set: Set{Settings: map[string]string{}, Users: map[string]string{}}}, checks, root.Content[0]}
	if err := p.file().read(p.root); err != nil {
		return nil, err
	}
	return &p.File, nil
}

// pastedSpace matches a no-break space outside comments, which YAML takes for a letter.
var pastedSpace = regexp.MustCompile(`(?m)^[^#\n]*\x{a0}`)

func parseYAML(text []byte) (*yaml.Node, error) {
	if i := pastedSpace.FindIndex(text); i != nil {
		return nil, &Error{1 + bytes.Count(text[:i[1]], []byte("\n")), errors.New("it has a no-break space, as pasted text may; replace that with a plain space")}
	}
	var root, second yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(text))
	err := d.Decode(&root)
	if errors.Is(err, io.EOF) {
		return nil, errors.New("the file is empty; it needs at least: hosts: [HOST, HOST, HOST]")
	}
	for err == nil {
		if err = d.Decode(&second); err == nil && !isEmpty(second.Content[0]) {
			return nil, at(&second, errors.New("a second document begins here; a file describes one deployment"))
		}
	}
	if errors.Is(err, io.EOF) {
		return &root, nil
	}
	reason := strings.TrimPrefix(err.Error(), "yaml: ")
	if strings.HasPrefix(reason, "found ") || strings.HasPrefix(reason, "did not ") { // the library omits the first line's number
		reason = "line 1: " + reason
	}
	return nil, fmt.Errorf("%s (indent with spaces, save as UTF-8, and quote a value that begins with a symbol)", reason)
}

// Schema returns the JSON Schema of the file.
func Schema() []byte {
	schema := new(parser).file().schema
	schema["$schema"], schema["title"], schema["type"], schema["required"] = "http://json-schema.org/draft-07/schema#", Name, "object", []string{"hosts"}
	text, _ := json.MarshalIndent(schema, "", "  ") // it consists of maps, lists and scalars
	return append(text, '\n')
}

func (p *parser) file() shape {
	return record(
		field{"hosts", "The hosts that run the data servers and the sentinels, as HOST or HOST@ZONE", p.members(false)},
		field{"witnesses", "The hosts that run only a sentinel", p.members(true)},
		field{"sentinels", "How many hosts run a sentinel, including the witnesses. Default: all", number(&p.Sentinels, "a number of sentinels", 3, bundle.MaxCopies)},
		field{"applications", "The hosts that run a local proxy", p.applications()},
		field{"sets", "The replica sets and sharded clusters, by name", p.sets()},
		field{"deleted-lines", "revert gives a deleted setting or user the state of a fresh installation. Default: keep", choice(&p.RevertsDeleted, "keep", "revert")},
		field{"operators", "The age or ssh public keys for which the hosts keep the deployment directory", list(scalar(p.addOperator))},
		field{"data-directory", "Where the hosts keep their data. Default: " + bundle.ServerDir, dataDirectory(&p.DataDirectory)},
		field{"binary", "Path of the binary that all hosts must run", text(&p.Binary).then(p.checkSoftware)},
		field{"package", "Path of the Debian package or RPM that all hosts must run", text(&p.Package).then(p.checkSoftware)},
		field{"ssh", "Overrides your ssh configuration", record(
			field{"user", "root, or a user with sudo that needs no password", text(&p.SSH.User).then(func() error { return checkDestination(p.SSH.User) })},
			field{"port", "The port of sshd", port(&p.SSH.Port, 1)},
			field{"config", "Path of an ssh configuration file", text(&p.SSH.Config)})},
		field{"ports", "They cannot change after the installation", record(
			field{"server", "Default: 6379", port(&p.Ports.Server, 1024)}, field{"sentinel", "Default: 26379", port(&p.Ports.Sentinel, 1024)},
			field{"proxy", "Default: 6380", port(&p.Ports.Proxy, 1024)}, field{"dashboard", "Default: 8379", port(&p.Ports.Dashboard, 1024)})},
		field{"certificates", "Changing this renews them", record(
			field{"valid-for", "Their lifetime, such as 90d or 1y. Default: 730d", scalar(p.setLifetime)},
			field{"names", "Additional names of the hosts, such as a load balancer's", list(scalar(p.addName))})},
		field{"directory", "Path of the deployment directory, which holds the secrets. Default: " + DefaultDirectory, text(&p.Directory)},
	).then(p.checkWhole)
}

func (p *parser) checkSoftware() error {
	if p.Binary != "" && p.Package != "" {
		return errors.New("give either binary or package")
	}
	return nil
}

func (p *parser) setLifetime(s string) error {
	period, err := conf.ParsePeriod(s)
	if err != nil {
		period, err = conf.ParsePeriod(s + "d")
	}
	p.ValidForDays = int(period / conf.Day)
	if err != nil || period%conf.Day != 0 {
		return fmt.Errorf("expected a number of days, such as 730d, or 6mo or 1y; got %q", s)
	}
	return nil
}

func (p *parser) addOperator(s string) error {
	key, err := operators.ParseKey(s)
	if err == nil && key.In(p.Operators) {
		err = fmt.Errorf("the key of %v is listed twice", key)
	}
	p.Operators = append(p.Operators, key)
	return err
}

// plainPath matches an absolute path that needs no quoting in a unit or a shell.
var plainPath = regexp.MustCompile(`^(/[A-Za-z0-9_+][A-Za-z0-9_.+-]*)+$`)

func dataDirectory(to *string) shape {
	return scalar(func(s string) error {
		switch *to = path.Clean(s); {
		case !plainPath.MatchString(*to):
			return fmt.Errorf("expected an absolute path of letters, digits and _ . + -, such as /data/vedette; got %q", s)
		case strings.HasPrefix(*to, bundle.ServerDir+"/"), strings.HasPrefix(bundle.ServerDir, *to+"/"), strings.HasPrefix(*to, bundle.SentinelDir):
			return fmt.Errorf("%s overlaps %s or %s", *to, bundle.ServerDir, bundle.SentinelDir)
		}
		return nil
	})
}

// CheckContainerAddress returns an error unless a local proxy may listen on an address for its host's containers.
func CheckContainerAddress(s string) error {
	ip, err := netip.ParseAddr(s)
	isBindable := ip.IsGlobalUnicast() || (ip.IsLinkLocalUnicast() && ip.Is4()) // IPv6 would need a zone
	if err != nil || ip.Zone() != "" || !isBindable {
		return fmt.Errorf("expected the IP address of the containers' bridge, such as 172.17.0.1; got %q", s)
	}
	return nil
}

// checkMetricsPorts returns an error if the HTTP port of a data server has another use.
func (p *parser) checkMetricsPorts(spec *bundle.Spec) error {
	used := spec.HostPorts(false)
	for _, i := range spec.Instances() {
		set, _ := p.Anchored(spec.Master).Named(i.Set)
		switch port := set.MetricsPortOf(i); {
		case port > 65535, slices.Contains(used, port):
			return fmt.Errorf("the metrics-port of %s gives %s the port %d, which is not available", i.Set, i.Monitored(), port)
		case port != 0:
			used = append(used, port)
		}
	}
	return nil
}

func (p *parser) addName(s string) error {
	p.Names = append(p.Names, strings.ToLower(s))
	_, err := bundle.ParseHost(s)
	return err
}

func (p *parser) checkWhole() error {
	if err := p.checkSentinels(); err != nil {
		return at(deepest(p.root, "sentinels"), err)
	}
	spec := p.Spec()
	for _, set := range p.Anchored(spec.Master).Sets() {
		quorum, _ := strconv.Atoi(set.Settings["quorum"])
		if sentinels := len(spec.GoalOf(bundle.Sentinel)); quorum > sentinels {
			return at(deepest(p.root, "sets", set.Name, "settings", "quorum"), fmt.Errorf("%d sentinels cannot reach a quorum of %d", sentinels, quorum))
		}
		if err := cmp.Or(checkSites(p.Hosts, &set), p.checkSentinelSites(&set)); err != nil {
			return at(deepest(p.root, "sets", set.Name, "settings", "distant-zones"), fmt.Errorf("the set %s: distant-zones %w", set.Name, err))
		}
		if err := p.checkCopies(&set); err != nil {
			return at(deepest(p.root, "sets", set.Name, "copies"), fmt.Errorf("the set %s: copies %w", set.Name, err))
		}
	}
	if err := spec.Validate(); err != nil {
		return errors.New(strings.Replace(err.Error(), "a --witness, which runs", "listed under witnesses, and then runs", 1))
	}
	return p.checkMetricsPorts(&spec)
}

// destination matches what ssh cannot take for an option, and no ProxyCommand for shell syntax.
var destination = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.:@/-]*$`)

func checkDestination(s string) error {
	if !destination.MatchString(s) {
		return fmt.Errorf("%q is not a user or a destination for ssh", s)
	}
	return nil
}

// host reads a name, or a record with the key host, into h.
func host(h *Host, more ...field) shape {
	name := scalar(func(s string) error {
		parsed, err := bundle.ParseHost(s)
		h.Name, h.Zone = parsed.Name, cmp.Or(parsed.Zone, h.Zone)
		return err
	})
	long := record(append([]field{{"host", "Its name or IP address", name},
		{"ssh", "Its destination for ssh, such as admin@203.0.113.7; or false, if you install its bundles yourself", scalar(func(s string) error {
			if enabled, isBool := parseBool(s); isBool {
				h.Manual = !enabled
				return nil
			}
			h.SSH = s
			return checkDestination(s)
		})}}, more...)...)
	long.schema["required"] = []string{"host"}
	return shape{object{"anyOf": []any{object{"type": "string"}, long.schema}}, func(n *yaml.Node) error {
		if *h = (Host{}); n.Kind != yaml.MappingNode {
			return name.store(n)
		}
		if err := long.store(n); err != nil || h.Name != "" {
			return err
		}
		return errors.New("the key host is missing")
	}}
}

const sshUserHint = "what follows @ is a zone, and the user for ssh belongs in ssh: {user: NAME}"

func addHost(hosts *[]Host, h Host) error {
	switch {
	case h.Name == "root" && h.Zone != "":
		return errors.New(sshUserHint)
	case !slices.ContainsFunc(*hosts, func(other Host) bool { return other.Name == h.Name }):
		*hosts = append(*hosts, h)
		return nil
	case h.Zone != "":
		return fmt.Errorf("the host %s is listed twice; %s", h.Name, sshUserHint)
	}
	return fmt.Errorf("the host %s is listed twice", h.Name)
}

func checkNoZone(h *Host) error {
	if h.Zone != "" {
		return errors.New("only hosts and witnesses have a zone; " + sshUserHint)
	}
	return nil
}

func (p *parser) members(witness bool) shape {
	var h Host
	return list(host(&h, field{"zone", "Its availability zone", text(&h.Zone).then(func() error { _, err := bundle.ParseHost("host@" + h.Zone); return err })},
		field{"nat", "Its address reaches it through NAT", boolean(&h.NAT)},
		field{"data-directory", "Overrides the key at the top level", dataDirectory(&h.DataDirectory)},
	).then(func() error { h.Witness = witness; return addHost(&p.Hosts, h) }))
}

func (p *parser) applications() shape {
	var h Host
	return list(host(&h, field{"port", "The loopback port of its proxy. Default: 6379", port(&h.Port, 1024)},
		field{"container-address", "A further address of its proxy, for containers, such as 172.17.0.1", list(scalar(func(s string) error {
			h.Containers = strings.TrimPrefix(h.Containers+","+s, ",")
			return CheckContainerAddress(s)
		}))}).
		then(func() error { return cmp.Or(checkNoZone(&h), addHost(&p.Applications, h)) }))
}

func (p *parser) sets() shape {
	return mapping(object{"additionalProperties": p.set(new(Set)).schema}, func(name string) (shape, error) {
		set := &p.Set
		if p.Set.Name != "" {
			if slices.Contains([]string{"settings", "users", "backup", "kind", "shards", "copies", "port"}, name) {
				return shape{}, fmt.Errorf("indent %s below the name of the set", name)
			}
			p.Others = append(p.Others, Set{Settings: map[string]string{}, Users: map[string]string{}})
			set = &p.Others[len(p.Others)-1]
		}
		set.Name = name
		return p.set(set), bundle.CheckProxyName(name)
	})
}

func (p *parser) set(set *Set) shape {
	return record(
		field{"kind", "A cache replicates asynchronously, evicts keys and has no AOF. Default: durable", choice(&set.Cache, "durable", "cache")},
		field{"shards", "Makes the set a Redis Cluster. Changing the number reshards it online", number(&set.Shards, "a number of shards", 1, bundle.MaxShards)},
		field{"copies", "How many hosts have the set's data, or that of each shard. Default: all", number(&set.Copies, "a number of copies", 2, bundle.MaxCopies)},
		field{"port", "Its port on the local proxies. Default: 6379 for the first set, then 6381 and up", port(&set.Port, 1024)},
		field{"shard-ports", "On the local proxies, shard N has this port plus N. Default: 7000, then 7100 and up", port(&set.ShardPorts, 1024)},
		field{"server-port", "The port of its data servers, plus N for shard N. Default: 16381 and up; with shards, 17000 and up", port(&set.ServerPort, 1024)},
		field{"metrics-port", "The HTTP port of its data servers, plus N for shard N. Default: none", port(&set.MetricsPort, 1024)},
		field{"settings", "Directives of the data servers, and options of SENTINEL SET", p.settings(set)},
		field{"users", "ACL rules by user name, without passwords", p.users(set)},
		field{"backup", "Continuous backups", p.backup(set)},
	).then(func() error {
		switch {
		case set.Shards == 0 && set.ShardPorts != 0:
			return errors.New("shard-ports requires shards")
		case set.Shards > 0 && cmp.Or(set.Settings["databases"], "1") != "1":
			return errors.New("a sharded set has only database 0")
		case set.Cache && strings.EqualFold(set.Settings["no-loss"], "yes"):
			return errors.New("a cache replicates asynchronously; for no-loss mode with eviction, omit kind and set maxmemory-policy")
		}
		return nil
	})
}

func (p *parser) settings(set *Set) shape {
	names := object{}
	for _, name := range settingNames() {
		names[name] = true
	}
	return mapping(object{"properties": names, "additionalProperties": words(nil).schema}, func(key string) (shape, error) {
		name := desired.CanonicalName(key)
		if _, repeated := set.Settings[name]; repeated {
			return shape{}, fmt.Errorf("%s is given twice", name)
		}
		return words(func(value string) error {
			// Tools that rewrite YAML turn yes into true.
			if on, isBool := parseBool(value); isBool && p.checkSetting(name, value) != nil {
				value = map[bool]string{true: "yes", false: "no"}[on]
			}
			if respelled := respellSizes(value); p.checkSetting(name, value) != nil && p.checkSetting(name, respelled) == nil {
				value = respelled
			}
			set.Settings[name] = value
			return p.checkSetting(name, value)
		}), nil
	})
}

func (p *parser) checkSetting(name, value string) error {
	if desired.IsMasterOption(name) && p.checks.MasterOption != nil {
		return p.checks.MasterOption(name, value)
	}
	return CheckSetting(name, value)
}

func (p *parser) users(set *Set) shape {
	return mapping(object{"additionalProperties": list(scalar(nil)).schema}, func(name string) (shape, error) {
		var rules []string
		return list(scalar(func(s string) error { rules = append(rules, strings.Fields(s)...); return nil })).then(func() error {
			set.Users[name] = strings.Join(rules, " ")
			if err := CheckUser(name, rules); err != nil || p.checks.User == nil {
				return err
			}
			return p.checks.User(name, rules)
		}), nil
	})
}

func (p *parser) backup(set *Set) shape {
	b := &Backup{Encrypted: true, Options: map[string]string{}}
	option := func(name, description string) field {
		return field{name, description, scalar(func(s string) error {
			b.Options[name] = strings.TrimSpace(b.Options[name] + " " + respellPeriod(s))
			if s == "" {
				return errors.New("the value is empty")
			}
			return nil
		})}
	}
	flag := func(name, description string) field {
		var on bool
		return field{name, description, boolean(&on).then(func() error {
			if on {
				b.Options[name] = "true"
			}
			return nil
		})}
	}
	return record(
		field{"host", "The host that takes the backups", host(&b.Host).then(func() error { return checkNoZone(&b.Host) })},
		field{"to", "s3://bucket/prefix, or a directory of that host", text(&b.To)},
		field{"encrypt", "Default: true", boolean(&b.Encrypted)},
		field{"encrypt-to", "Further age public keys", list(option("encrypt-to", "").shape)},
		option("every", "The period between full backups"), option("keep", "The period that stays restorable, such as 14d or 6mo"),
		option("keep-last", "The least number of backups"), option("keep-daily", "The daily backups to keep"),
		option("keep-weekly", "The weekly backups to keep"), option("keep-monthly", "The monthly backups to keep"),
		flag("no-stream", "Do not archive the writes between backups"),
		option("wait", "See vedette backup run --help"), option("timeout", "See vedette backup run --help"),
		option("s3-endpoint", "URL of an S3-compatible service"), option("s3-region", "The region of the bucket"),
		option("s3-addressing", "How URLs name the bucket"), option("s3-sse", "Server-side encryption"), option("s3-sse-kms-key-id", "The KMS key"),
		flag("s3-instance-metadata", "Get the credentials from the cloud's instance metadata service"),
	).then(func() error { return p.setBackup(set, b) })
}

func (p *parser) setBackup(set *Set, b *Backup) error {
	switch {
	case b.To == "":
		return errors.New("the backup needs a location, such as to: s3://bucket/prefix")
	case !b.Spec().IsDirectory():
		b.To = strings.TrimRight(b.To, "/")
	case len(b.Spec().Store) > 0:
		return errors.New("the S3 options apply only to a location that starts with s3://")
	default:
		b.To = path.Clean(b.To)
	}
	set.Backup = b
	if err := b.Spec().Validate(); err != nil || p.checks.Backup == nil {
		return err
	}
	return p.checks.Backup(b.Spec())
}
