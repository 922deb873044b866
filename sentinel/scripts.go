package sentinel

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/scripts"
)

// ownScripts are those that sentinel.conf names, by master.
func ownScripts(file *failover.Agreed) map[string]failover.Scripts {
	own := map[string]failover.Scripts{}
	for i := range file.Masters {
		own[file.Masters[i].Name] = file.Masters[i].Settings.Scripts()
	}
	return own
}

// checkMissing returns an error if an operator has written a script into the file that cannot be run. If the
// line is known, from when the file was last read or written, it is only logged: the script was deleted since,
// or came from another sentinel in a version that shared scripts. This sentinel is needed all the same.
func (s *Sentinel) checkMissing(missing []MissingScript, known [][]string) error {
	for _, m := range missing {
		if !slices.ContainsFunc(known, func(d []string) bool { return slices.Equal(d, m.Directive) }) {
			return m.Err
		}
		s.log.Warn().Err(m.Err).Msg("a script cannot be run on this machine")
	}
	return nil
}

// explainScript logs why a script cannot be run.
func (s *Sentinel) explainScript(path, why string) {
	s.log.Error().Str("script", path).Str("why", why).Msg("a script cannot be run")
}

// checkOwnScripts looks at the scripts of this sentinel when it starts, so that a broken one
// is known before it is needed.
func (s *Sentinel) checkOwnScripts(own map[string]failover.Scripts) {
	seen := map[string]bool{"": true}
	for _, x := range own {
		for _, path := range []string{x.Notification, x.ClientReconfig, x.PreFailover} {
			if why := scripts.Trouble(path); !seen[path] && why != "" {
				s.explainScript(path, why)
			}
			seen[path] = true
		}
	}
}

// runCheck runs the pre-failover script. If it cannot be run, that is logged and the failover is allowed.
func (lp *loop) runCheck(a failover.RunCheck) {
	done := failover.CheckDone{Token: a.Token, Allowed: true}
	if !lp.s.background(lp.ctx, func(ctx context.Context) {
		err := scripts.Ask(ctx, a.Path, a.Args, func(allowed bool, text string) { done.Allowed, done.Text = allowed, text })
		if err != nil {
			lp.s.log.Error().Str("script", a.Path).Str("why", cmp.Or(scripts.Trouble(a.Path), err.Error())).
				Str("master", a.Master).Msg("pre-failover-script cannot be run, the failover goes on")
		}
		_ = lp.s.do(ctx, func(lp *loop) {
			done.At = time.Now()
			lp.step(done)
		})
	}) {
		done.At = time.Now()
		lp.step(done)
	}
}
