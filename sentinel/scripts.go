package sentinel

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/scripts"
)

// localScripts returns the scripts configured in sentinel.conf, by master name.
func localScripts(file *failover.Agreed) map[string]failover.Scripts {
	own := map[string]failover.Scripts{}
	for i := range file.Masters {
		own[file.Masters[i].Name] = file.Masters[i].Settings.Scripts()
	}
	return own
}

// checkMissingScripts fails startup if a newly added directive names a script that cannot be run. A
// directive that was already present at the last read or rewrite only causes a warning, to keep the
// sentinel available: the script was deleted since, or an older version replicated the path from a
// peer.
func (s *Sentinel) checkMissingScripts(missing []MissingScript, known [][]string) error {
	for _, m := range missing {
		if !slices.ContainsFunc(known, func(d []string) bool { return slices.Equal(d, m.Directive) }) {
			return m.Err
		}
		s.log.Warn().Err(m.Err).Msg("a script cannot be run on this host")
	}
	return nil
}

func (s *Sentinel) logScriptError(path, reason string) {
	s.log.Error().Str("script", path).Str("why", reason).Msg("a script cannot be run")
}

// checkLocalScripts validates the scripts at startup, so that a broken one is reported before it is
// needed.
func (s *Sentinel) checkLocalScripts(own map[string]failover.Scripts) {
	seen := map[string]bool{"": true}
	for _, x := range own {
		for _, path := range []string{x.Notification, x.ClientReconfig, x.PreFailover} {
			if reason := scripts.Trouble(path); !seen[path] && reason != "" {
				s.logScriptError(path, reason)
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
				Str("master", a.Master).Msg("pre-failover-script cannot be run; continuing with the failover")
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
