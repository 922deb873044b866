package daemon

import (
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/proxy"
)

func TestProxyClientsFitTheFileLimit(t *testing.T) {
	if n := limitProxyClients(&proxy.Options{MaxClients: 1000, ReadPort: 1, Log: zerolog.Nop()}, proxyReservedFiles+400); n != 100 {
		t.Errorf("maxclients = %d", n)
	}
}
