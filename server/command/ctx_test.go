package command

import (
	"bytes"
	"testing"
)

// effectObserver calls observe whenever a command propagates something.
type effectObserver struct {
	Host
	observe func()
}

func (o effectObserver) Effect(int, ...[]byte) { o.observe() }

// Heartbeats read the arguments of a running command, so one that propagates other arguments must edit a copy.
func TestPropagationDoesNotChangeTheArguments(t *testing.T) {
	w := newCommandHarness(t)
	w.ctx.Opt.StreamNodeEntries = 1
	for _, line := range []string{
		"XADD s * f v",
		"XADD s MAXLEN ~ 5 * f v",
		"XTRIM s MAXLEN ~ 1",
		"TS.ADD t * 1",
	} {
		var during []byte
		w.ctx.Host = effectObserver{w, func() { during = bytes.Join(w.ctx.Args, []byte(" ")) }}
		reply := w.run(line)
		if string(during) != line {
			t.Errorf("%s (reply %q) has the arguments %q while it propagates", line, reply, during)
		}
	}
}
