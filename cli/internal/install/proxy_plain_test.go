package install

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/vedettetest"
)

func TestPlainProxyNamesTheOptionsForARejectedLogin(t *testing.T) {
	set := vedettetest.StartSet(t, vedettetest.SetOptions{})
	access := admin.Access{Sentinels: set.SentinelAddrs(), Node: client.Options{Username: "unknown", Password: "wrong"}, Timeout: hang.Timeout}
	err := RunPlainProxy(t.Context(), access, nil, Options{})
	if err == nil || !strings.Contains(err.Error(), "--data-password-file") || strings.Contains(err.Error(), "does not reply") {
		t.Errorf("got %v", err)
	}
}
