package cli

import "testing"

// Options that a form of a command would ignore are rejected before anything is observed or changed.
func TestOptionsOverRedis(t *testing.T) {
	s := newInitSite(t)
	for command, want := range map[string]string{
		"install --over-redis host.tar":                 "takes no bundle",
		"install --over-redis --root h":                 "cannot be combined",
		"install --over-redis --proxy":                  "cannot be combined",
		"install --over-redis --only proxy":             "must be sentinel or server",
		"install --over-redis --unit=":                  "is empty",
		"install host.tar --root h --dry-run":           "applies only to --over-redis",
		"install host.tar --root h --password-file p":   "applies only to --over-redis and --proxy",
		"install --proxy --root h":                      "requires --sentinel",
		"install --proxy --root h --port 80":            "between 1024 and 65535",
		"install --proxy --root h --update-units":       "takes neither",
		"uninstall --all-hosts --force":                 "cannot be combined",
		"failover --before-stop 6379":                   "requires host:port",
		"failover --before-stop 127.0.0.1:1 --takeover": "cannot be combined",
	} {
		s.expect(1, command, want)
	}
}
