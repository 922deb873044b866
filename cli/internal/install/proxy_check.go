package install

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file checks the application bundle and its proxy against the running deployment.

func (in *proxyInstaller) checkPasswords(ctx context.Context) error {
	return in.keepAcceptedPasswords(ctx, clientBundle{in.a.Files, in.a.Access, in.etc, reference.LocalProxyUser, in.a.Rotated, reference.SentinelLocalProxy, reference.ServerLocalProxy})
}

// askForMaster returns the master's address and run ID.
func askForMaster(ctx context.Context, a admin.Access) (addr, runID string, err error) {
	d := admin.Open(a)
	defer d.Close()
	return bundle.AskForMaster(ctx, d)
}

// awaitService waits until a request through the proxy reaches the master.
func (in *proxyInstaller) awaitService(ctx context.Context) error {
	access, err := in.a.Access()
	if err != nil {
		return err
	}
	err = in.awaitStart(ctx, in.process(), func() (bool, error) {
		err := errors.Join(tryDial(ctx, "unix", in.socket()), tryDial(ctx, "tcp", in.process().Addr), in.checkSets(ctx))
		return err == nil, err
	})
	if err != nil {
		return err
	}
	var master string
	err = in.await(ctx, "the proxy to reach the master", func() (done bool, err error) {
		master, done, err = in.checkRoute(ctx, access)
		return done, err
	})
	if err != nil {
		return fmt.Errorf("%w\nThe files are installed, and the proxy keeps running", err)
	}
	in.say("The proxy %s reaches the master %s. Applications on this host connect to:", in.name, master)
	in.say("  redis://:PASSWORD@%s\n  unix://:PASSWORD@%s", in.process().Addr, in.socket())
	in.say("PASSWORD is in the deployment directory: %s.", reference.ServerDefault)
	return nil
}

func tryDial(ctx context.Context, network, addr string) error {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return fmt.Errorf("%s: %s", addr, client.Reason(err))
	}
	return conn.Close()
}

// checkRoute verifies that the sentinels accept the bundle's certificate, and that the server behind the
// proxy is the master that they name.
func (in *proxyInstaller) checkRoute(ctx context.Context, a admin.Access) (master string, done bool, err error) {
	master, runID, err := askForMaster(ctx, a)
	if bundle.IsWrongPassword(err) {
		return master, true, rejected(reference.LocalProxyUser, reference.SentinelLocalProxy)
	} else if err != nil {
		return master, false, err
	}
	if len(in.a.Sets) > 0 && in.a.Sets[0].Shards > 0 { // the socket leads to no particular shard
		err := bundle.Login(ctx, master, a.Node)
		return master, err == nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	// The password goes to the socket: any local user could be listening on the port.
	conn, err := client.Dial(ctx, "unix", in.socket(), client.Options{Username: a.Node.Username, Password: a.Node.Password, Hurry: true})
	if bundle.IsWrongPassword(err) {
		return master, true, rejected(reference.LocalProxyUser, reference.ServerLocalProxy)
	} else if err != nil {
		return master, false, fmt.Errorf("no reply from %s through the proxy: %s", master, client.Reason(err))
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "INFO", "server", "replication")
	if err != nil {
		return master, false, fmt.Errorf("INFO through the proxy: %s", client.Reason(err))
	}
	if fields := info.Map(v.Text()); fields["role"] != "master" || fields["run_id"] != runID {
		return master, false, fmt.Errorf("the proxy's server is not the master that the sentinels know at %s", master)
	}
	return master, true, nil
}
