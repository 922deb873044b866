package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// The bystander writes more bytes and more often than the producer, but adds nothing.
func TestRunawayProducerIsNamed(t *testing.T) {
	value := strings.Repeat("v", 50<<10)
	for _, policy := range []config.MaxMemoryPolicy{config.NoEviction, config.AllKeysLRU} {
		for _, reconnects := range []bool{false, true} {
			withVirtualServer(t, fairDataset(policy), func(t *testing.T, v *virtualServer) {
				w, bystander := v.namedClient("producer"), v.namedClient("bystander")
				for i := range 400 {
					w.call("RPUSH", fmt.Sprint("jobs", i/4), value)
					bystander.call("SET", "k", value)
					bystander.call("SET", "k", value)
					if reconnects {
						w.conn.Close()
						w = v.namedClient("producer")
					}
					if i == 100 {
						time.Sleep(2 * time.Second)
						if bystander.infoInt("vedette_signals") > 0 {
							t.Errorf("far from maxmemory: %s", bystander.info("vedette_signal_0"))
						}
					}
				}
				time.Sleep(2 * time.Second)
				if policy == config.NoEviction {
					time.Sleep(2 * time.Minute)
				}
				bystander.wantCulprit("client-data", "producer")
				bystander.wantSignalText("name=client-data,", "command=rpush")
			})
		}
	}
}

func (w *wireClient) wantSignalText(prefix, text string) {
	w.t.Helper()
	var all []string
	for i := range w.infoInt("vedette_signals") {
		line := w.info(fmt.Sprint("vedette_signal_", i))
		if strings.HasPrefix(line, prefix) && strings.Contains(line, text) {
			return
		}
		all = append(all, line)
	}
	w.t.Errorf("no signal %s has %q: %q", prefix, text, all)
}
