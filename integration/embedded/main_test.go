package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server"
)

// A Go program can embed both a server and a sentinel.
func TestEmbedServerAndSentinel(t *testing.T) {
	var out strings.Builder
	if err := run(t.Context(), t.TempDir(), &out); err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile(`127\.0\.0\.1 \d+`).ReplaceAllString(out.String(), "ADDRESS")
	if want := `SET greeting hello: +OK
GET greeting: hello
CONFIG GET maxmemory-policy: maxmemory-policy allkeys-lru
SENTINEL GET-MASTER-ADDR-BY-NAME main: ADDRESS
`; got != want {
		t.Errorf("got\n%s, want\n%s", got, want)
	}
}

// The exported configuration names must remain available. This is mainly a compile-time check.
func TestExportedConfigNames(t *testing.T) {
	c := server.Config{
		Users:                    []server.ConfigUser{{Name: "default"}},
		SavePoints:               []server.SavePoint{{Seconds: 60, Changes: 1}},
		ClientOutputBufferLimits: [3]server.OutputLimit{{Hard: 1}},
		ReplicaOf:                server.Endpoint{Host: "127.0.0.1", Port: 6379},
		TLS:                      server.TLSConfig{},
	}
	for _, field := range []struct{ got, want any }{
		{c.Supervised, server.SupervisedNo}, {c.LogLevel, server.LogDebug}, {c.OOMScoreAdj, server.OOMNo},
		{c.ShutdownOnSIGINT, server.ShutdownOn(0)}, {c.EnableDebugCommand, server.ActionNo},
		{c.MaxMemoryPolicy, server.NoEviction}, {c.SanitizeDumpPayload, server.SanitizeNo},
		{c.AppendFsync, server.FsyncNo}, {c.ReplDisklessLoad, server.DisklessLoadDisabled},
		{c.PropagationErrorBehavior, server.PropagationIgnore}, {c.TLS.AuthClients, server.TLSAuthYes},
	} {
		if field.got != field.want {
			t.Errorf("%T is %v, want %v", field.got, field.got, field.want)
		}
	}
	if _, err := server.LoadConfig("", nil); err != nil {
		t.Error(err)
	}
	if title, ok := server.ExpandTitle("{port}", map[string]string{"port": "1"}); !ok || title != "1" {
		t.Errorf("%q, %v", title, ok)
	}
	if len(server.Directives()) == 0 {
		t.Error("there are no directives")
	}
}
