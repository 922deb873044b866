package diagnosis

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

func TestRefusedRetriesAreEvidenceOfTheQuarantine(t *testing.T) {
	f := healthyFacts()
	f.Quarantine.Refusals = []quarantine.Refusal{{Entry: quarantine.Entry{ID: 3, Request: info.RunningRequest{Job: "keys"}}, Left: time.Minute}}
	f.Master.Info.ReportsSignals = true
	f.Master.Info.Signals = []info.Signal{{Name: quarantine.ErrorPrefix, Class: info.SignalRefusal, Count: 90, Persistent: true}}
	if found := Diagnose(f); len(found) != 1 || !found[0].Is(KindQuarantine) || found[0].Health != Healthy {
		t.Errorf("%+v", found)
	}
}
