package bundle

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference"
)

// This file holds the application bundle, which configures a local proxy on any number of hosts.

// Files of the application bundle, besides ProfileFile, CAFile and the proxy's two passwords.
const (
	ApplicationManifestFile = "application.json"
	ProxyCertFile           = "tls/proxy.pem" // the certificate and its key
)

// Places on an application host. Each proxy has a name, so that the host can serve several deployments.
const (
	ProxyConfigDir = "/etc/vedette-proxy" // has a directory for each name
	// ProxySocketDir is not below /run, because only systemd would recreate it after a reboot.
	ProxySocketDir = "/var/lib/vedette-proxy"
	// ProxyPort is the default port of a local proxy, as it is of Redis clients.
	ProxyPort = 6379
)

// ProxySocket returns the path of a local proxy's Unix socket.
func ProxySocket(name string) string { return ProxySocketDir + "/" + name + ".sock" }

// CheckProxyName returns an error unless name can be part of a path and of a unit's name.
func CheckProxyName(name string) error {
	if !label.MatchString(name) {
		return fmt.Errorf("the name %q may contain only letters, digits and . _ -", name)
	}
	return nil
}

// ApplicationManifest is the content of ApplicationManifestFile. Its fields are those of [Spec].
type ApplicationManifest struct {
	Format  int    `json:"format"`
	ID      string `json:"id"`
	Serial  int    `json:"serial"`
	Master  string `json:"master"`
	Rebuild string `json:"rebuild,omitempty"`
	// Rotated means that a rotation in progress has replaced the bundle's passwords.
	Rotated bool `json:"rotated,omitempty"`
	// Sets has the names and layouts of all sets, unless there is just one, without shards.
	Sets []Set `json:"sets,omitempty"`
}

func (s *Spec) applicationManifest() ApplicationManifest {
	version := format
	if !s.IsPlain() {
		version = setsFormat
	}
	return ApplicationManifest{Format: version, ID: s.ID, Serial: s.Serial, Master: s.Master, Rebuild: s.Rebuild, Rotated: s.Rotation.Delivers(reference.ServerLocalProxy)}
}

// ParseApplicationManifest parses and validates an ApplicationManifestFile.
func ParseApplicationManifest(text []byte) (m ApplicationManifest, err error) {
	if err := json.Unmarshal(text, &m); err != nil {
		return m, err
	}
	if err := checkFormat(m.Format); err != nil {
		return m, err
	}
	for _, set := range m.Sets {
		err = cmp.Or(err, CheckProxyName(set.Name))
	}
	return m, cmp.Or(err, CheckProxyName(m.Master))
}

// Application is the content of the application bundle. It grants access to no data.
type Application struct {
	ApplicationManifest
	Files Archive // has exactly the names of applicationFiles
}

func applicationFiles() []string {
	return []string{ApplicationManifestFile, ProfileFile, CAFile, ProxyCertFile, string(reference.ServerLocalProxy), string(reference.SentinelLocalProxy)}
}

// IsApplication reports whether a claims to be the application bundle.
func (a Archive) IsApplication() bool { return len(a[ApplicationManifestFile]) > 0 }

// Application returns the application bundle that a holds.
func (a Archive) Application() (app *Application, err error) {
	if err := a.expect(applicationFiles()); err != nil {
		return nil, err
	}
	app = &Application{Files: a}
	if app.ApplicationManifest, err = ParseApplicationManifest(a[ApplicationManifestFile]); err != nil {
		return nil, fmt.Errorf("%s: %w", ApplicationManifestFile, err)
	}
	return app, nil
}

// Access returns the proxy's access to the deployment.
func (a *Application) Access() (admin.Access, error) {
	return a.Files.access(ProxyCertFile, reference.LocalProxyUser, reference.SentinelLocalProxy, reference.ServerLocalProxy)
}

// access returns the access of a bundle that has a client certificate and one user.
func (a Archive) access(certFile, user string, sentinelPassword, serverPassword reference.Secret) (admin.Access, error) {
	p, err := profile.Parse(ProfileFile, string(a[ProfileFile]))
	if err != nil {
		return admin.Access{}, err
	}
	secure, err := clientTLS(a[CAFile], a[certFile], "")
	login := func(password reference.Secret) client.Options {
		return client.Options{TLS: secure, Username: user, Password: passwords.Normalize(string(a[string(password)]))}
	}
	return admin.Access{Sentinels: p.Sentinels, Master: p.Values["master"], Timeout: requestTimeout,
		Sentinel: login(sentinelPassword), Node: login(serverPassword)}, err
}

// SentinelsOf returns the sentinels in the text of a ProfileFile, or nil if it is invalid.
func SentinelsOf(text []byte) []string {
	p, err := profile.Parse(ProfileFile, string(text))
	if err != nil {
		return nil
	}
	return p.Sentinels
}

// application renders the application bundle, with a new certificate.
func (d *Directory) application(now time.Time) (*Application, error) {
	s := &d.Spec
	cert, key, err := d.issue(reference.LocalProxyUser, nil, now)
	if err != nil {
		return nil, err
	}
	a := &Application{s.applicationManifest(), Archive{
		ProfileFile: s.profileText("", reference.LocalProxyUser, reference.SentinelLocalProxy, reference.ServerLocalProxy, ProxyCertFile, ProxyCertFile),
		CAFile:      d.trustedPEM(), ProxyCertFile: slices.Concat(cert, key),
	}}
	for _, name := range []reference.Secret{reference.ServerLocalProxy, reference.SentinelLocalProxy} {
		a.Files[string(name)] = []byte(d.Secrets[name] + "\n")
	}
	for _, set := range s.Sets() {
		if len(s.Others)+set.Shards > 0 {
			a.Sets = append(a.Sets, Set{Name: set.Name, Layout: set.Layout})
		}
	}
	a.Files[ApplicationManifestFile], err = json.MarshalIndent(a.ApplicationManifest, "", "  ")
	return a, err
}
