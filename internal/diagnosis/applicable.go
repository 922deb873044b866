package diagnosis

import (
	"cmp"
	"slices"
	"strings"
)

// Checks write their advice for the reference deployment. This file removes what does not exist in a deployment of
// Redis servers, or under Redis Sentinel, so that no check has to remember that.

// needsVedetteServers lists the files, units, tools and directives that only Vedette servers have.
func needsVedetteServers() []string {
	return []string{"rescue file", "dump.rdb.", "vedette-server", "vedette.yaml", "vedette init", "vedette apply", "vedette restart",
		"vedette quarantine", "vedette check-aof", "availability-zone", "fair-client-limits", "authentication-timeout"}
}

// needsVedetteSentinels lists the tools and subcommands that Redis Sentinel does not support.
func needsVedetteSentinels() []string {
	return []string{"vedette config", "vedette user", "vedette rotate-password", "vedette history", "vedette acknowledge", "vedette resume",
		"--accept-data-loss", "ACCEPT-DATA", "SENTINEL RAFT"}
}

// unavailable reports whether text names anything that the deployment does not have.
func (sh shell) unavailable(text string) bool {
	named := func(term string) bool { return strings.Contains(text, term) }
	if sh.f.OverRedis && slices.ContainsFunc(needsVedetteServers(), named) {
		return true
	}
	onlyRedisSentinels := sh.f.RedisSentinels() > 0 && !sh.f.Mixed()
	return onlyRedisSentinels && slices.ContainsFunc(needsVedetteSentinels(), named)
}

// applicable returns r without the sentences that advise something unavailable. The last sentence introduces the
// commands or steps, so they are removed together.
func (sh shell) applicable(r remedy) remedy {
	lines := slices.Clone(r.steps)
	for _, c := range r.commands {
		lines = append(lines, c.line)
	}
	if !sh.unavailable(r.text) && !slices.ContainsFunc(lines, sh.unavailable) {
		return r
	}
	sentences := strings.SplitAfter(r.text, ". ")
	last := len(sentences) - 1
	if len(lines) > 0 && (sh.unavailable(sentences[last]) || slices.ContainsFunc(lines, sh.unavailable)) {
		r.commands, r.steps, sentences = nil, nil, sentences[:last]
	}
	kept := strings.TrimSpace(strings.Join(slices.DeleteFunc(sentences, sh.unavailable), ""))
	r.text = cmp.Or(kept, "Correct this in the configuration of the servers or sentinels.")
	return r
}

// throughApply names vedette apply in the advice to change a setting or a user, if it manages the deployment. It
// corrects neither secrets nor a server that differs from its master.
func (sh shell) throughApply(f *Finding, r remedy) remedy {
	lines := strings.Join(r.steps, "\n")
	for _, c := range r.commands {
		lines += "\n" + c.line
	}
	changes := strings.Contains(lines, "vedette config set ") || strings.Contains(lines, "vedette user set ")
	if changes && len(sh.f.Config.Roster.Processes) > 0 && !f.Is(KindDrift) && !strings.Contains(lines, "--value-file") {
		r.text = strings.TrimRight(r.text, ".:") + " (in vedette.yaml with vedette apply, or directly)"
	}
	return r
}
