package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/proxy"
)

// The proxy's new connections use the current password files, and leave TLS to its dialer.
func TestProxyRereadsPasswordFiles(t *testing.T) {
	sentinelFile, dataFile := filepath.Join(t.TempDir(), "sentinel"), filepath.Join(t.TempDir(), "data")
	write := func(version string) {
		for _, file := range []string{sentinelFile, dataFile} {
			if err := os.WriteFile(file, []byte(version+filepath.Base(file)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	write("old ")
	var o proxy.Options
	app := cli.App{Flags: proxyFlags(), HideHelp: true, Action: func(c *cli.Context) (err error) {
		o, _, err = prepareProxy(t.Context(), &connSettings{c: c}, zerolog.Nop())
		return err
	}}
	if err := app.Run([]string{"proxy", "--master", "m", "--tls", "--password-file", sentinelFile, "--data-password-file", dataFile}); err != nil {
		t.Fatal(err)
	}
	write("new ")
	for want, reload := range map[string]func(client.Options) client.Options{"new sentinel": o.Sentinel.Reload, "new data": o.ServerReload} {
		if got := reload(client.Options{}); got.Password != want || got.TLS != nil {
			t.Errorf("got the password %q and TLS %t, want %q without TLS", got.Password, got.TLS != nil, want)
		}
	}
}

// A changed profile is applied as a whole, or the log says once why it is not.
func TestProxyReloadsItsProfile(t *testing.T) {
	const valid, kept = "master m\nsentinel b:1\nuser bob\npassword-file second\n", "[a:1] ann one"
	for _, tt := range []struct{ flags, profile, want, logged string }{
		{"", valid, "[b:1] bob two", "Reloaded"},
		{" --sentinel c:1", valid, "[c:1] bob two", "Reloaded"},
		{" --master m", valid + "master other", "[b:1] bob two", "Reloaded"},
		{" --tls", valid, "[b:1] bob two", "Reloaded"},
		{"", valid + "master other", kept, "master name needs a restart"},
		{"", valid + "tls yes", kept, "TLS on or off needs a restart"},
		{"", valid + "tls no\ncert first", kept, "certificate needs a restart"},
		{"", valid + "password-file gone", kept, "read the password"},
		{"", valid + "sentinal c:1", kept, "did you mean"},
		{"", "", kept, "lists no sentinels"},
	} {
		t.Chdir(t.TempDir())
		writeFiles(t, ".", "first", "one", "second", "two", "profile", "master m\nsentinel a:1\nuser ann\npassword-file first\n")
		wantReason(t, tt.profile, withContext(t, "proxy --profile profile"+tt.flags, func(c *cli.Context) error {
			var log strings.Builder
			settings, err := deploymentSettings(c)
			if err != nil {
				return err
			}
			o, _, err := prepareProxy(t.Context(), settings, zerolog.New(&log))
			if err != nil {
				return err
			}
			o.ServerReload(client.Options{}) // a running proxy has dialed
			writeFiles(t, ".", "profile", tt.profile)
			o.ReloadSentinels()
			login := o.ServerReload(client.Options{})
			if got := fmt.Sprint(o.ReloadSentinels(), " ", login.Username, " ", login.Password); got != tt.want || strings.Count(log.String(), tt.logged) != 1 {
				return fmt.Errorf("got %s and the log %s, want %s and %q", got, &log, tt.want, tt.logged)
			}
			return nil
		}), "")
	}
}
