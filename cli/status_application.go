package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/topology"
)

// useProxyProfile selects the profile of the local proxy, if this is an application host and nothing else says
// where the sentinels are.
func useProxyProfile(c *cli.Context) error {
	proxies, _ := filepath.Glob(bundle.ProxyConfigDir + "/*") // the patterns are valid
	backups, _ := filepath.Glob(bundle.BackupConfigDir + "/*")
	p, source, err := findProfile(c)
	switch {
	case err != nil || p.Path != "" || source != fromDefault || len(givenSentinels(c)) > 0 || c.IsSet("cluster"):
		return err
	case len(proxies) > 0:
		if path := filepath.Join(proxies[0], bundle.ProfileFile); unix.Access(path, unix.R_OK) == nil {
			return c.Set("profile", path)
		}
		return errors.New("on an application host, vedette status uses the login of the local proxy: run it with sudo")
	case len(backups) > 0:
		return errors.New("a backup host has no login for vedette status: run it on a data host, or pass --profile")
	}
	return nil
}

// inspectAsProxy returns the findings that a sentinel shows to the login of a local proxy.
func inspectAsProxy(ctx context.Context, d *admin.Deployment) *admin.Snapshot {
	p := &admin.Snapshot{At: time.Now(), Masters: []admin.Master{}, Sentinels: []admin.Sentinel{}, Warnings: []admin.Warning{}}
	var failed []topology.Sentinel
	for _, addr := range d.Access().Sentinels {
		cards := []diagnosis.Card{}
		reply, err := d.Sentinel(ctx, addr, "SENTINEL", "PROXY", d.Access().Master, "FINDINGS")
		if err = cmp.Or(err, json.Unmarshal(reply.Bytes(), &cards)); err != nil {
			failed = append(failed, topology.Sentinel{Addr: addr, Answer: strings.Replace(client.Reason(err), "ERR Invalid proxy heartbeat", "its version reports only to operators", 1)})
		} else if p.Folded = cards; len(cards) == 0 || cards[0].Health != admin.Partitioned {
			break
		}
	}
	if len(failed) == len(d.Access().Sentinels) {
		p.Folded = diagnosis.Fold(diagnosis.DiagnoseNoView(failed, "", nil))
	}
	for i := range p.Folded {
		c := &p.Folded[i]
		if strings.HasPrefix(c.Command, "vedette ") { // it needs an operator's login
			c.Remedy, c.Command, c.Commands = fmt.Sprintf("%s `%s`, on a data host.", c.Remedy, c.Command), "", nil
		}
		c.Command = withoutSSHToSelf(c.Command)
		p.Health, p.Warnings = max(p.Health, c.Health), append(append(p.Warnings, c.Finding), c.Effects...)
	}
	return p
}
