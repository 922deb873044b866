package sentinel

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMeterFollowsTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m meter
		for range 300 {
			m.add(5)
			time.Sleep(10 * time.Millisecond)
		}
		if total, rate := m.read(); total != 1500 || rate != 500 {
			t.Errorf("under load: total %d, %v per second", total, rate)
		}
		time.Sleep(2 * time.Second)
		if total, rate := m.read(); total != 1500 || rate != 0 {
			t.Errorf("idle: total %d, %v per second", total, rate)
		}
	})
}
