package cli

import (
	"cmp"
	"context"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/proxy"
)

// proxyMigrationTarget reads --migrate-to, and returns nil without it. own has the proxy's other options.
func proxyMigrationTarget(ctx context.Context, c *cli.Context, own *proxy.Options) (*proxy.Options, error) {
	path := c.String("migrate-to")
	if path == "" {
		return nil, nil
	}
	p, err := profile.Load(path)
	switch {
	case err != nil:
		return nil, err
	case len(p.Sentinels) == 0:
		return nil, usagef("the profile of --migrate-to lists no sentinels")
	case p.Values["cert"] != "" && !c.Bool("lend-certificate") && (own.UnixSocket != "" || c.String("tls-ca-cert-file") == ""):
		return nil, usagef("any client could reach the target with the certificate of --migrate-to; require client certificates, or allow it with --lend-certificate")
	}
	settings := &connSettings{c: c, profile: p, profileOnly: true}
	a, err := settings.access()
	if err != nil {
		return nil, err
	}
	o := &proxy.Options{Master: cmp.Or(p.Values["master"], own.Master), Log: own.Log}
	connectProxy(ctx, settings, a, o)
	return o, nil
}
