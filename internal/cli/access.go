package cli

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// How the tools reach a deployment: options that all of them take.

// deploymentFlags say which deployment is meant, and how to talk to it.
func deploymentFlags() []cli.Flag {
	flags := append(setFlags([]string{"VEDETTE_SENTINELS"}, []string{"VEDETTE_MASTER"}), credentialFlags()...)
	return append(flags, &cli.DurationFlag{Name: "timeout", Value: time.Second, EnvVars: []string{"VEDETTE_TIMEOUT"}, Usage: "`TIME` that one server may take to answer"})
}

// setFlags name the sentinels and the master; what is not given may be in variables.
func setFlags(sentinels, master []string) []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "sentinel", EnvVars: sentinels,
			Usage: "`HOST:PORT,...` of sentinels; one is enough to find the others (default: " + defaultSentinel + ")"},
		&cli.StringFlag{Name: "master", EnvVars: master, Usage: "`NAME` of the master; not needed if there is only one"},
		&cli.StringFlag{Name: "data-user", Usage: "`USER` for data servers, if it is another one"},
		&cli.StringFlag{Name: "data-password-file", Usage: "`FILE` with the password for data servers, if it is another one; or $VEDETTE_DATA_PASSWORD"},
	}
}

// promptPatience is the timeout of commands without such an option: a person is waiting for the result.
const promptPatience = 5 * time.Second

const defaultSentinel = "127.0.0.1:26379"

// credentialFlags are the options for the user, the password and the certificates.
func credentialFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "user", Usage: "`USER` to log in as"},
		&cli.StringFlag{Name: "password-file", Usage: "`FILE` with the password; or $VEDETTE_PASSWORD, or $REDISCLI_AUTH"},
		&cli.BoolFlag{Name: "tls", DisableDefaultText: true, Usage: "connect over TLS; the options below imply it"},
		&cli.StringFlag{Name: "cacert", Usage: "`FILE` with the authority that signed the servers' certificates"},
		&cli.StringFlag{Name: "cacertdir", Usage: "`FOLDER` of authorities, with the links of openssl rehash"},
		&cli.StringFlag{Name: "cert", Usage: "`FILE` with our certificate, if servers ask for one"},
		&cli.StringFlag{Name: "key", Usage: "`FILE` with its key"},
		&cli.StringFlag{Name: "sni", Usage: "`NAME` that must be in the servers' certificate"},
		&cli.BoolFlag{Name: "insecure", DisableDefaultText: true, Usage: "with TLS, accept any certificate"},
	}
}

// access reads deploymentFlags.
func access(c *cli.Context) (a admin.Access, err error) {
	a.Sentinels, a.Master = c.StringSlice("sentinel"), c.String("master")
	if text := os.Getenv("VEDETTE_SENTINELS"); len(a.Sentinels) == 0 && text != "" { // cli and ping look at it only here
		a.Sentinels = strings.Split(text, ",")
	}
	if len(a.Sentinels) == 0 {
		a.Sentinels = []string{defaultSentinel}
	}
	for i, addr := range a.Sentinels {
		addr = strings.TrimSpace(addr)
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return a, usagef("--sentinel takes host:port, such as %s; %q is none (see vedette %s --help)", defaultSentinel, addr, c.Command.Name)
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
		a.Timeout = promptPatience
	}
	own, err := password(c.String("data-password-file"), "VEDETTE_DATA_PASSWORD")
	if own != "" {
		a.Node.Password = own
	}
	return a, err
}

// credentials reads credentialFlags. What --pass says, where there is one, comes first.
func credentials(c *cli.Context) (o client.Options, err error) {
	o = client.Options{Username: c.String("user"), Password: c.String("pass"), AuthOptional: true}
	if o.Password == "" {
		if o.Password, err = password(c.String("password-file"), "VEDETTE_PASSWORD", "REDISCLI_AUTH"); err != nil {
			return o, err
		}
	}
	if o.Username != "" && o.Password == "" && !c.Bool("askpass") {
		return o, usagef("--user needs a password: --password-file FILE, or the variable VEDETTE_PASSWORD")
	}
	o.TLS, err = tlsConfig(c)
	return o, err
}

// password reads a file, which may be a pipe, or else the first variable that is set. Arguments would show it to ps.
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

// tlsConfig is nil unless TLS is asked for.
func tlsConfig(c *cli.Context) (*tls.Config, error) {
	asked := c.Bool("tls") || c.String("cacert")+c.String("cacertdir") != "" || c.String("cert") != "" || c.String("sni") != ""
	if !asked {
		return nil, nil
	}
	return tlsconfig.ClientConfig(tlsconfig.ClientOptions{
		Files:      tlsconfig.Files{CACert: c.String("cacert"), CADir: c.String("cacertdir"), Cert: c.String("cert"), Key: c.String("key")},
		ServerName: c.String("sni"), Insecure: c.Bool("insecure"),
	})
}
