package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"reflect"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/cli/internal/daemon"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/proxy"
)

// proxyReloader gives a running proxy the current contents of its profile, and of the files that its settings
// name. What is invalid leaves the last valid values in effect.
type proxyReloader struct {
	log      zerolog.Logger
	settings atomic.Pointer[connSettings]
	access   atomic.Pointer[admin.Access] // the last logins that could be read
	usesTLS  bool                         // cannot change without a restart
	logged   string                       // why the profile is not in effect; only sentinels uses it
}

// connectProxy sets the options with which a proxy reaches one deployment. a is the result of settings.access.
// Certificates are reloaded until ctx is canceled.
func connectProxy(ctx context.Context, settings *connSettings, a admin.Access, o *proxy.Options) {
	r := &proxyReloader{log: o.Log, usesTLS: a.Sentinel.TLS != nil}
	settings.tlsCache = new(tlsconfig.ClientCache) // they are read for every dial
	r.settings.Store(settings)
	r.access.Store(&a)
	o.Sentinels, o.ReloadSentinels = a.Sentinels, r.sentinels
	o.Sentinel, o.ServerUser, o.ServerPassword = a.Sentinel, a.Node.Username, a.Node.Password
	if !settings.readsPipe() {
		o.Sentinel.Reload = func(o client.Options) client.Options { return withLogin(o, r.readAccess().Sentinel) }
		o.ServerReload = func(o client.Options) client.Options { return withLogin(o, r.readAccess().Node) }
	}
	daemon.SecureProxyUpstream(ctx, func() (*tls.Config, error) { return r.settings.Load().tlsConfig() }, o)
}

// withLogin copies only the user and the password, because the proxy's dialer performs the TLS handshake.
func withLogin(o, from client.Options) client.Options {
	o.Username, o.Password = from.Username, from.Password
	return o
}

func (r *proxyReloader) readAccess() *admin.Access {
	if a, err := r.settings.Load().access(); err == nil {
		r.access.Store(&a)
	}
	return r.access.Load()
}

// sentinels reloads the profile, and implements [proxy.Options.ReloadSentinels].
func (r *proxyReloader) sentinels() []string {
	if err := r.reloadProfile(); err == nil {
		r.logged = ""
	} else if err.Error() != r.logged {
		r.logged = err.Error()
		r.log.Warn().Err(err).Msg("Cannot apply the changed profile; keeping the previous one")
	}
	return r.settings.Load().sentinels()
}

// reloadProfile applies all of a changed profile, or nothing: the sentinels and passwords of one that names
// another master are not meant for this one.
func (r *proxyReloader) reloadProfile() error {
	current := r.settings.Load()
	next, err := current.withCurrentProfile()
	switch {
	case err != nil || reflect.DeepEqual(next.profile, current.profile):
		return err
	case len(next.profile.Sentinels) == 0 && len(current.profile.Sentinels) > 0:
		return errors.New("it lists no sentinels")
	case current.readsPipe() || next.readsPipe():
		return errors.New("a proxy that reads a password or certificate from a pipe needs a restart")
	}
	a, err := next.access()
	if err = cmp.Or(err, r.checkReloadable(current, next, &a)); err != nil {
		return err
	}
	r.settings.Store(next)
	r.log.Info().Str("profile", next.profile.Path).Msg("Reloaded the profile")
	return nil
}

// checkReloadable returns an error if a change needs a restart.
func (r *proxyReloader) checkReloadable(current, next *connSettings, after *admin.Access) error {
	switch {
	case next.value("master") != current.value("master"):
		return errors.New("changing the master name needs a restart of the proxy")
	case (after.Sentinel.TLS != nil) != r.usesTLS:
		return errors.New("turning TLS on or off needs a restart of the proxy")
	case (next.value("cert") == "") != (current.value("cert") == ""): // the start checks who may borrow it
		return errors.New("adding or removing the client certificate needs a restart of the proxy")
	}
	return nil
}
