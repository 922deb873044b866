package cli

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// This file holds the connection and authentication flags shared by the operator tools.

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
		&cli.StringFlag{Name: "data-user", Usage: "ACL `USER` for data servers, if different from --user"},
		&cli.StringFlag{Name: "data-password-file", Usage: "`FILE` containing the data servers' password, if different (or set $VEDETTE_DATA_PASSWORD)"},
	}
}

// interactiveTimeout applies to commands that have no --timeout flag.
const interactiveTimeout = 5 * time.Second

const defaultSentinel = "127.0.0.1:26379"

// credentialFlags returns the authentication and TLS flags.
func credentialFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "user", Usage: "ACL `USER` to authenticate as"},
		&cli.StringFlag{Name: "password-file", Usage: "`FILE` containing the password (or set $VEDETTE_PASSWORD or $REDISCLI_AUTH)"},
		&cli.BoolFlag{Name: "tls", DisableDefaultText: true, Usage: "connect with TLS; implied by --cacert, --cacertdir, --cert and --sni"},
		&cli.StringFlag{Name: "cacert", Usage: "CA certificate `FILE` for verifying servers"},
		&cli.StringFlag{Name: "cacertdir", Usage: "`DIRECTORY` of CA certificates, prepared with openssl rehash"},
		&cli.StringFlag{Name: "cert", Usage: "client certificate `FILE`, for mutual TLS"},
		&cli.StringFlag{Name: "key", Usage: "private key `FILE` for --cert"},
		&cli.StringFlag{Name: "sni", Usage: "server `NAME` for SNI and certificate verification"},
		&cli.BoolFlag{Name: "insecure", DisableDefaultText: true, Usage: "skip TLS certificate verification"},
	}
}

// parseAccess reads deploymentFlags.
func parseAccess(c *cli.Context) (a admin.Access, err error) {
	a.Sentinels, a.Master = slices.Clone(c.StringSlice("sentinel")), c.String("master")
	// Read the variable directly, because `vedette cli` and `vedette ping` do not bind it to
	// --sentinel.
	if text := os.Getenv("VEDETTE_SENTINELS"); len(a.Sentinels) == 0 && text != "" {
		a.Sentinels = strings.Split(text, ",")
	}
	if len(a.Sentinels) == 0 {
		a.Sentinels = []string{defaultSentinel}
	}
	for i, addr := range a.Sentinels {
		addr = strings.TrimSpace(addr)
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return a, usagef("--sentinel requires host:port, such as %s; got %q (see vedette %s --help)", defaultSentinel, addr, c.Command.Name)
		}
		a.Sentinels[i] = addr
	}
	if a.Sentinel, err = credentials(c); err != nil {
		return a, err
	}
	a.Node = a.Sentinel
	if c.IsSet("data-user") {
		a.Node.Username = c.String("data-user")
	}
	if a.Timeout = c.Duration("timeout"); a.Timeout == 0 {
		a.Timeout = interactiveTimeout
	}
	dataPassword, err := password(c.String("data-password-file"), "VEDETTE_DATA_PASSWORD")
	if dataPassword != "" {
		a.Node.Password = dataPassword
	}
	return a, err
}

// reloadCredentials makes every new connection read the password and certificate files again. If that
// fails, the connection uses what was read at the start.
func reloadCredentials(c *cli.Context, a *admin.Access) {
	for _, name := range []string{"password-file", "data-password-file", "cacert", "cert", "key"} {
		if stat, err := os.Stat(c.String(name)); err == nil && !stat.Mode().IsRegular() {
			return // a pipe can be read only once
		}
	}
	reload := func(choose func(admin.Access) client.Options) func(client.Options) client.Options {
		return func(o client.Options) client.Options {
			if current, err := parseAccess(c); err == nil {
				o.Password, o.TLS = choose(current).Password, choose(current).TLS
			}
			return o
		}
	}
	a.Sentinel.Reload = reload(func(a admin.Access) client.Options { return a.Sentinel })
	a.Node.Reload = reload(func(a admin.Access) client.Options { return a.Node })
}

// credentials reads credentialFlags. --pass takes precedence in commands that have it.
func credentials(c *cli.Context) (o client.Options, err error) {
	o = client.Options{Username: c.String("user"), Password: c.String("pass"), AuthOptional: true}
	if o.Password == "" {
		if o.Password, err = password(c.String("password-file"), "VEDETTE_PASSWORD", "REDISCLI_AUTH"); err != nil {
			return o, err
		}
	}
	if o.Username != "" && o.Password == "" && !c.Bool("askpass") {
		return o, usagef("--user requires a password: use --password-file FILE or set VEDETTE_PASSWORD")
	}
	o.TLS, err = tlsConfig(c)
	return o, err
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

// tlsConfig returns the client TLS configuration, or nil if no flag enables TLS.
func tlsConfig(c *cli.Context) (*tls.Config, error) {
	enabled := c.Bool("tls") || c.String("cacert")+c.String("cacertdir") != "" || c.String("cert") != "" || c.String("sni") != ""
	if !enabled {
		return nil, nil
	}
	return tlsconfig.ClientConfig(tlsconfig.ClientOptions{
		Files:      tlsconfig.Files{CACert: c.String("cacert"), CADir: c.String("cacertdir"), Cert: c.String("cert"), Key: c.String("key")},
		ServerName: c.String("sni"), Insecure: c.Bool("insecure"),
	})
}
