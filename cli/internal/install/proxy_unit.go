package install

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
)

// This file gives the units of local proxies what this version needs. It edits their text, because operators
// add options and comments to them.

// A service that uses the network is ordered after network.target. A local proxy listens on loopback, so it
// can precede that target: it then starts before all such applications, and stops after them. It still stops
// before the network does, and can tell the sentinels that it leaves.
const (
	afterNetwork       = "\nAfter=network-online.target\nWants=network-online.target\n"
	beforeApplications = "\n# Start before the applications, and stop after them. After=network-online.target would be a cycle.\n" +
		"Before=network.target\nWants=network.target\nAfter=systemd-networkd.service NetworkManager.service networking.service\n"
)

// UpdateUnits updates the units of all local proxies. It restarts nothing.
func UpdateUnits(ctx context.Context, o Options) error {
	if err := o.checkRoot("updating units"); err != nil {
		return err
	}
	for _, name := range o.instances(service.Proxy) {
		if err := o.updateProxyUnit(service.Process{Role: service.Proxy, Instance: name}); err != nil {
			return err
		}
	}
	return o.reloadUnits(ctx)
}

func (o *Options) updateProxyUnit(p service.Process) error {
	path := o.unitPath(p)
	stat, err := os.Lstat(path)
	if err != nil || !stat.Mode().IsRegular() || !isOurUnit(path) {
		return nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	current, err := systemd.LoadUnit([]string{filepath.Dir(path)}, filepath.Base(path))
	if err != nil {
		return err
	}
	template, err := o.UnitTemplate(service.Proxy)
	if err != nil {
		return err
	}
	return o.put(path, []byte(updatedProxyUnit(string(text), current, template)), stat.Mode().Perm(), owner{-1, -1})
}

// updatedProxyUnit returns the new text of a unit. current is that unit with its drop-ins.
func updatedProxyUnit(text string, current, template systemd.Unit) string {
	// An operator's own ordering could form a cycle with ours, and another address may need the network.
	if slices.Equal(current.Values("Unit", "After"), []string{"network-online.target"}) && current.Values("Unit", "RequiresMountsFor") == nil &&
		!strings.Contains(current.Service()["ExecStart"], "-bind") {
		text = strings.Replace(text, afterNetwork, beforeApplications, 1)
	}
	const store = "FileDescriptorStoreMax"
	if current.Values("Service", store) == nil {
		text = strings.Replace(text, "\n[Service]\n", fmt.Sprintf("\n[Service]\n%s=%s\n", store, template.Service()[store]), 1)
	}
	return text
}
