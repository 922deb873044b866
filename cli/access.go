package cli

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// This file holds the connection and authentication flags shared by the operator tools. A flag takes
// precedence over its environment variable, and a variable over the connection profile.

// deploymentFlags returns the flags that select a deployment and authenticate with it.
func deploymentFlags() []cli.Flag {
	flags := append(sentinelFlags([]string{"VEDETTE_SENTINELS"}, []string{"VEDETTE_MASTER"}), credentialFlags()...)
	return append(flags, &cli.DurationFlag{Name: "timeout", Value: time.Second, EnvVars: []string{"VEDETTE_TIMEOUT"}, Usage: "`TIME` to wait for each server's reply"})
}

// sentinelFlags returns the flags that select the sentinels and the master. The arguments name the
// environment variables that supply their defaults.
func sentinelFlags(sentinels, master []string) []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "sentinel", EnvVars: sentinels,
			Usage: "sentinel addresses, as `HOST:PORT,...`; one is enough to discover the rest (default: " + defaultSentinel + ")"},
		&cli.StringFlag{Name: "master", EnvVars: master, Usage: "master `NAME`; optional if only one is monitored"},
	}
}

// interactiveTimeout applies to commands that have no --timeout flag.
const interactiveTimeout = 5 * time.Second

const defaultSentinel = "127.0.0.1:26379"

// credentialFlags returns the authentication and TLS flags.
func credentialFlags() []cli.Flag {
	return []cli.Flag{
		profileFlag(),
		&cli.StringFlag{Name: "user", Usage: "ACL `USER` to authenticate as"},
		&cli.StringFlag{Name: "password-file", Usage: "`FILE` containing the password (or set $VEDETTE_PASSWORD or $REDISCLI_AUTH)"},
		&cli.StringFlag{Name: "data-user", Usage: "ACL `USER` for data servers, if different from --user"},
		&cli.StringFlag{Name: "data-password-file", Usage: "`FILE` containing the data servers' password, if different (or set $VEDETTE_DATA_PASSWORD)"},
		&cli.BoolFlag{Name: "tls", DisableDefaultText: true, Usage: "connect with TLS; implied by --cacert, --cacertdir, --cert and --sni"},
		&cli.StringFlag{Name: "cacert", Usage: "CA certificate `FILE` for verifying servers"},
		&cli.StringFlag{Name: "cacertdir", Usage: "`DIRECTORY` of CA certificates, prepared with openssl rehash"},
		&cli.StringFlag{Name: "cert", Usage: "client certificate `FILE`, for mutual TLS"},
		&cli.StringFlag{Name: "key", Usage: "private key `FILE` for --cert"},
		&cli.StringFlag{Name: "sni", Usage: "server `NAME` for SNI and certificate verification"},
		&cli.BoolFlag{Name: "insecure", DisableDefaultText: true, Usage: "skip TLS certificate verification"},
	}
}

func profileFlag() cli.Flag {
	return &cli.StringFlag{Name: "profile", Usage: "connection profile `FILE`, or none (or set $VEDETTE_PROFILE; default: ~/.config/vedette/profile or " + profile.SystemPath + ")"}
}

// connSettings resolves the connection options of one command.
type connSettings struct {
	c           *cli.Context
	profile     profile.Profile        // zero if none applies
	profileOnly bool                   // ignore flags and variables
	direct      bool                   // the command addresses one server, so --user and --password-file are meant for it
	tlsCache    *tlsconfig.ClientCache // may be nil
}

// parseAccess reads deploymentFlags. nodes are data servers that the command addresses directly.
func parseAccess(c *cli.Context, nodes ...string) (admin.Access, error) {
	s, err := deploymentSettings(c, nodes...)
	if err != nil {
		return admin.Access{}, err
	}
	return s.access()
}

func deploymentSettings(c *cli.Context, nodes ...string) (*connSettings, error) {
	p, source, err := findProfile(c)
	if err == nil && source == fromDefault && p.Path == "" && len(nodes)+len(givenSentinels(c)) == 0 {
		p, err = checkoutProfile()
	}
	s := &connSettings{c: c, profile: p}
	if source == fromDefault {
		s.restrictTo(givenSentinels(c))
	}
	if source != fromFlag {
		s.restrictTo(nodes)
	}
	return s, err
}

// givenSentinels returns the addresses in --sentinel or its variable. It reads the variable directly,
// because not every command binds it to the flag.
func givenSentinels(c *cli.Context) []string {
	var addrs []string
	if takesValue(c.Command, "sentinel") { // in vedette check, --sentinel is a switch
		addrs = slices.Clone(c.StringSlice("sentinel"))
	}
	if text := os.Getenv("VEDETTE_SENTINELS"); len(addrs) == 0 && text != "" {
		addrs = strings.Split(text, ",")
	}
	for i := range addrs {
		addrs[i] = strings.TrimSpace(addrs[i])
	}
	return addrs
}

func (s *connSettings) sentinels() []string {
	if s.profileOnly && len(s.profile.Sentinels) > 0 {
		return s.profile.Sentinels
	}
	for _, addrs := range [][]string{givenSentinels(s.c), s.profile.Sentinels} {
		if len(addrs) > 0 {
			return addrs
		}
	}
	return []string{defaultSentinel}
}

// access reads the password and certificate files.
func (s *connSettings) access() (a admin.Access, err error) {
	a.Sentinels, a.Master = s.sentinels(), s.value("master")
	if s.c.IsSet("master") {
		a.Master = s.c.String("master") // may be empty, to select all masters
	}
	for _, addr := range a.Sentinels {
		if !isHostPort(addr) {
			return a, usagef("--sentinel requires host:port, such as %s; got %q (see vedette %s --help)", defaultSentinel, addr, s.c.Command.Name)
		}
	}
	a.Timeout = cmp.Or(s.c.Duration("timeout"), interactiveTimeout)
	if a.Sentinel, err = s.options(profile.Sentinel); err != nil {
		return a, err
	}
	a.Node = a.Sentinel
	a.Listed = func(addr string) bool { return s.profile.RoleOf(addr) == profile.Server }
	return a, s.overrideForData(&a.Node)
}

// value returns an option from its flag, its variable or the profile.
func (s *connSettings) value(name string) string {
	return cmp.Or(s.given(name), s.profile.Values[name])
}

// given returns an option from its flag or its variable.
func (s *connSettings) given(name string) string {
	return cmp.Or(s.flag(name), s.variable(name))
}

func (s *connSettings) flag(name string) string {
	if s.profileOnly || !s.c.IsSet(name) {
		return ""
	}
	return s.c.String(name)
}

func (s *connSettings) variable(name string) string {
	for _, o := range profile.Options() {
		if o.Name == name && !s.profileOnly {
			return os.Getenv(o.Variable)
		}
	}
	return ""
}

// login returns the user and the password for the sentinels or, with the prefix "data-", for the data
// servers. The profile's password is never sent for another user than the profile's.
func (s *connSettings) login(prefix string) (user, pass string, err error) {
	user = s.value(prefix + "user")
	file := s.given(prefix + "password-file")
	if variable := "VEDETTE_" + strings.ToUpper(strings.ReplaceAll(prefix, "-", "_")) + "PASSWORD"; !s.profileOnly {
		pass, err = password(file, variable)
	}
	if pass == "" && err == nil && cmp.Or(user, "default") == cmp.Or(s.profile.Values[prefix+"user"], "default") {
		pass, err = password(s.profile.Values[prefix+"password-file"])
	}
	return user, pass, err
}

// options returns the credentials and TLS configuration for a sentinel or a data server.
func (s *connSettings) options(role profile.Role) (o client.Options, err error) {
	o.AuthOptional, o.Dial = true, routeOf(s.c, s.profile)
	if o.TLS, err = s.tlsConfig(); err != nil {
		return o, err
	}
	if o.Password = s.redisCLIPassword(); o.Password != "" || s.flag("askpass") == "true" {
		o.Username = s.given("user") // as in redis-cli, the password alone means the default user
		return o, nil
	}
	if o.Username, o.Password, err = s.login(""); err != nil {
		return o, err
	}
	if o.Password == "" && !s.profileOnly {
		o.Password, _ = password("", "REDISCLI_AUTH")
	}
	if role == profile.Server {
		err = s.overrideForData(&o)
	}
	if err == nil && o.Username != "" && o.Password == "" {
		err = usagef("--user requires a password: use --password-file FILE or set VEDETTE_PASSWORD")
	}
	return o, err
}

// redisCLIPassword returns --pass or, in the commands that imitate redis-cli, REDISCLI_AUTH.
func (s *connSettings) redisCLIPassword() string {
	if s.direct && takesValue(s.c.Command, "socket") && s.flag("pass")+s.flag("password-file") == "" {
		return passwords.Normalize(os.Getenv("REDISCLI_AUTH"))
	}
	return s.flag("pass")
}

// overrideForData replaces the user and the password in o with those for data servers, where these are
// set.
func (s *connSettings) overrideForData(o *client.Options) error {
	if s.direct && s.flag("user")+s.flag("password-file") != "" && s.flag("data-user")+s.flag("data-password-file") == "" {
		if s.flag("user") == "" {
			o.Username = cmp.Or(s.value("data-user"), o.Username)
		}
		return nil
	}
	user, pass, err := s.login("data-")
	if user != "" || s.c.IsSet("data-user") {
		o.Username = user
	}
	o.Password = cmp.Or(pass, o.Password)
	return err
}

// credentials reads credentialFlags for a command that connects to the data servers at addrs.
func credentials(c *cli.Context, addrs ...string) (client.Options, error) {
	p, source, err := findProfile(c)
	if err != nil {
		return client.Options{}, err
	}
	s := &connSettings{c: c, profile: p, direct: true}
	if source != fromFlag {
		s.restrictTo(addrs)
	}
	return s.options(profile.Server)
}

// credentialsFor is like credentials for one address, which may also be a sentinel's. With strict, even
// a profile selected with --profile applies only to its own deployment.
func credentialsFor(c *cli.Context, addr string, strict bool) (client.Options, error) {
	s, err := settingsFor(c, addr, strict)
	if err != nil {
		return client.Options{}, err
	}
	return s.options(s.roleOf(addr))
}

func settingsFor(c *cli.Context, addr string, strict bool) (*connSettings, error) {
	p, source, err := findProfile(c)
	if err != nil {
		return nil, err
	}
	s := &connSettings{c: c, profile: p, direct: true}
	if source != fromFlag || strict {
		s.restrictTo([]string{addr})
	}
	return s, nil
}

// roleOf returns the role that the profile gives addr. Otherwise addr is taken for a sentinel if it has
// a sentinel's port, or if a SENTINEL command is sent to it.
func (s *connSettings) roleOf(addr string) profile.Role {
	if role := s.profile.RoleOf(addr); role != profile.Unlisted {
		return role
	}
	_, port, _ := net.SplitHostPort(addr)
	samePort := func(sentinel string) bool { return strings.HasSuffix(sentinel, ":"+port) }
	if slices.ContainsFunc(s.sentinels(), samePort) || strings.EqualFold(s.c.Args().First(), "sentinel") {
		return profile.Sentinel
	}
	return profile.Server
}

// withCurrentProfile returns a copy of s for which the profile has been read again, unless that is a pipe.
func (s *connSettings) withCurrentProfile() (_ *connSettings, err error) {
	next := *s
	if path := cmp.Or(s.profile.Link, s.profile.Path); path != "" && !fscheck.IsPipe(path) {
		next.profile, err = profile.Load(path)
	}
	return &next, err
}

// readsPipe reports whether a password or certificate comes from a pipe, which can be read only once.
func (s *connSettings) readsPipe() bool {
	return slices.ContainsFunc(profile.Options(), func(o profile.Option) bool { return o.IsPath && fscheck.IsPipe(s.value(o.Name)) })
}

// reloadCredentials makes every new connection read the password and certificate files again. If that
// fails, the connection uses what was read at the start.
func (s *connSettings) reloadCredentials(a *admin.Access) {
	if s.readsPipe() {
		return
	}
	reload := func(choose func(admin.Access) client.Options) func(client.Options) client.Options {
		return func(o client.Options) client.Options {
			if current, err := s.access(); err == nil {
				o.Password, o.TLS = choose(current).Password, choose(current).TLS
			}
			return o
		}
	}
	a.Sentinel.Reload = reload(func(a admin.Access) client.Options { return a.Sentinel })
	a.Node.Reload = reload(func(a admin.Access) client.Options { return a.Node })
}

// password reads a password from file, which may be a pipe, or else from the first environment variable
// that is set. Unlike an argument, neither is visible in ps.
func password(file string, variables ...string) (string, error) {
	if file == "" {
		for _, name := range variables {
			if v := passwords.Normalize(os.Getenv(name)); v != "" {
				return v, nil
			}
		}
		return "", nil
	}
	pass, err := passwords.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	return pass, nil
}

// tlsConfig returns the client TLS configuration, or nil for plaintext. A TLS file or name implies TLS,
// unless tls is turned off with at least the same precedence.
func (s *connSettings) tlsConfig() (*tls.Config, error) {
	for _, from := range []func(string) string{s.flag, s.variable, func(name string) string { return s.profile.Values[name] }} {
		switch text := from("tls"); strings.ToLower(text) {
		case "no", "false", "off", "0":
			return nil, nil
		case "":
			if from("cacert")+from("cacertdir")+from("cert")+from("sni") == "" {
				continue
			}
		case "yes", "true", "on", "1":
		default:
			return nil, usagef("VEDETTE_TLS must be yes or no; got %q", text)
		}
		return s.tlsCache.Config(tlsconfig.ClientOptions{
			Files:      tlsconfig.Files{CACert: s.value("cacert"), CADir: s.value("cacertdir"), Cert: s.value("cert"), Key: s.value("key")},
			ServerName: s.value("sni"), Insecure: s.flag("insecure") == "true",
		})
	}
	return nil, nil
}
