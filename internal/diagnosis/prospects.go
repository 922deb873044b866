package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Whether a master would be replaced if it died now can be said before it dies.
// First words of CKQUORUM's errors.
const (
	NoQuorum      = "NOQUORUM"
	NoGoodReplica = "NOGOODSLAVE"
	OnHold        = "PAUSED"
)

// prospects is about a master that is well.
func (j *judge) prospects() {
	f := j.f
	if f.Master.Down {
		if f.Next == "" && f.Running == nil {
			j.unfits()
		}
		return
	}
	if f.Running != nil {
		j.say("failover", "", "A failover of "+f.Name+" is running. "+j.running()).help("Wait for it.")
		return
	}
	copied := f.Undecided.Code == Forming && slices.ContainsFunc(f.Sentinels, func(s Sentinel) bool { return s.Self && s.Twin != "" })
	explained := copied || slices.ContainsFunc(j.found, func(f *Finding) bool { return f.Kind == "same-address" })
	if f.Undecided.Code != "" && !explained {
		j.undecided()
	} else if why := j.unusable(); f.short() && !explained && why != nil {
		why.so("If the master died now, nobody would replace it: " + f.shortText())
	}
	if f.onHold() {
		advice, commands := j.heldHelp()
		j.say(f.Held.Code, "", capital(j.heldText())+".").so("If the master died now, it would not be replaced.").help(advice, commands...).Code = OnHold
	}
	j.unfits()
}

// onHold reports whether an operator or a setting keeps failovers from starting.
func (f *Facts) onHold() bool {
	return f.Held.Code == Paused || f.Held.Code == Interval || f.Held.Code == Veto
}

// short reports whether too few sentinels can take part in a decision, though they may still have a leader.
func (f *Facts) short() bool { return len(f.Sentinels) > 0 && f.usable() < f.needed() }

func (f *Facts) needed() int { return max(f.Quorum, len(f.Sentinels)/2+1) }

func (f *Facts) shortText() string {
	return fmt.Sprintf("%d sentinels must take part, and %d can.", f.needed(), f.usable())
}

// unusable is what was found about the first sentinel that cannot take part; nil if nothing was.
func (j *judge) unusable() *Finding {
	for i := range j.f.Sentinels {
		if found := j.about(j.f.Sentinels[i].Addr); found != nil && !j.f.Sentinels[i].Usable() {
			return found
		}
	}
	return nil
}

// undecided is about sentinels that could not decide a failover now.
func (j *judge) undecided() {
	f := j.f
	var away []string
	for i := range f.Sentinels {
		if s := &f.Sentinels[i]; !s.Usable() && !s.Self {
			away = append(away, s.Addr)
		}
	}
	kind, cause := f.Undecided.Code, capital(j.undecidedText())
	if f.wantsMore() {
		kind = HighQuorum
	}
	if kind == NoMajority && len(away) > 0 && !f.Leaderless() { // in an election, who is away is not the reason
		cause = fmt.Sprintf("%d of the %d sentinels do not answer: %s.", len(away), len(f.Sentinels), list(away))
		for _, addr := range away {
			j.drop(addr)
		}
	}
	found := j.say(kind, "", cause).so("If the master died now, nobody would replace it.").help(j.undecidedHelp())
	if found.Code = NoQuorum; kind == HighQuorum && f.Undecided.Code == Forming {
		found.help("Start the others. If there are no more, tell each", j.tellEach(fmt.Sprintf("SENTINEL SET %s quorum %d", j.name(), len(f.Sentinels)/2+1))...)
	}
	if kind == Forming && f.Master.Trend.BadLogins >= loginsWarn { // sentinels find each other through the master
		found.Cause += " The master refuses somebody's password again and again: that of other sentinels, perhaps."
		host := cmp.Or(f.Master.badLoginFrom(), "HOST")
		addr := net.JoinHostPort(host, j.sentinelPort())
		if addr == f.Via { // another one on this machine, at a port that nobody knows
			addr = net.JoinHostPort(host, "PORT")
		}
		found.help("Give each of the others the right one", at(addr, "SENTINEL SET "+j.name()+" auth-pass PASSWORD"))
	}
}

func capital(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// undecidedText says why; the sentence begins with a small letter.
func (j *judge) undecidedText() string {
	f := j.f
	switch f.Undecided.Code {
	case Tilt:
		return "this sentinel was held up and does not trust its own clock and view: it decides nothing for another " + Span(f.Undecided.For) + "."
	case Behind:
		return "this sentinel has not heard from the others since it started: it decides nothing, and what it says may be old."
	case Forming:
		if f.wantsMore() {
			return fmt.Sprintf("the quorum is %d, and there are only %d sentinels: they have not formed a cluster yet.", f.Quorum, len(f.Sentinels))
		}
		if f.Undecided.Text != "" {
			return "the sentinels have not formed a cluster yet: this one waits " + f.Undecided.Text + "."
		}
		return "the sentinels have not formed a cluster yet."
	case Outvoted:
		return "as many Redis Sentinels watch it as sentinels of Vedette: they decide, and this sentinel follows them."
	case HighQuorum:
		return fmt.Sprintf("the quorum is %d, but there are only %d sentinels.", f.Quorum, len(f.Sentinels))
	}
	if f.Leaderless() {
		return "the sentinels have no leader at the moment."
	}
	return fmt.Sprintf("only %d of %d sentinels can take part, which is no majority.", f.usable(), len(f.Sentinels))
}

// roomless are the sentinels that cannot write to their disks.
func (f *Facts) roomless() (addrs []string) {
	for i := range f.Sentinels {
		if s := &f.Sentinels[i]; s.Store != "" {
			addrs = append(addrs, s.Addr)
		}
	}
	return addrs
}

func (f *Facts) usable() (n int) {
	for i := range f.Sentinels {
		if f.Sentinels[i].Usable() {
			n++
		}
	}
	return n
}

// wantsMore reports whether the sentinels have not formed a cluster because the quorum is higher than
// their number. One that knows no other has not found them yet.
func (f *Facts) wantsMore() bool {
	return f.Undecided.Code == Forming && len(f.Sentinels) > 1 && f.Quorum > len(f.Sentinels)
}

// Leaderless reports whether enough sentinels are there, and are about to choose a leader.
func (f *Facts) Leaderless() bool {
	return f.Undecided.Code == NoMajority && f.usable() >= max(len(f.Sentinels)/2+1, f.Quorum)
}

func (j *judge) undecidedHelp() (advice string, command string) {
	f := j.f
	switch f.Undecided.Code {
	case Tilt:
		return "Look at the load of its machine.", ""
	case Forming:
		return "All must watch the same master, reach the same servers, and reach each other's ports.", ""
	case HighQuorum:
		return "Ask for a majority", j.sentinel("SET %s quorum %d", j.name(), len(f.Sentinels)/2+1)
	case Outvoted:
		return "Stop the Redis Sentinels, or go on with them.", ""
	}
	if f.Leaderless() {
		return "Ask again in some seconds.", ""
	}
	if full := f.roomless(); len(full) > 0 {
		return fmt.Sprintf("Make room on the disks of %s, or repair them.", list(full)), ""
	}
	if f.Master.Down {
		return "Start the sentinels that do not answer. Only if they are lost for good, and run nowhere", j.tool("failover", "--takeover")
	}
	return "Start the sentinels that do not answer.", ""
}

func (j *judge) heldText() string {
	h := &j.f.Held
	rest := ""
	if h.For > 0 {
		rest = " for another " + Span(h.For)
	}
	switch h.Code {
	case Paused:
		if rest == "" {
			rest = " until somebody ends that"
		}
		return "automatic failovers of " + j.f.Name + " are paused" + rest
	case Interval:
		return "failover-min-interval keeps the next failover of " + j.f.Name + " back" + rest
	case Veto:
		return "the pre-failover-script of " + j.f.Name + " says no: " + strings.TrimRight(h.Text, ".")
	case Asking:
		return "the pre-failover-script was asked, and has not answered"
	case Retry:
		return "the last attempt failed, and the next one begins in " + Span(h.For)
	case Apart:
		return "this sentinel has reached nobody of the set since it started"
	}
	return "it is alive, and the mistake may be in the sentinels' settings"
}

func (j *judge) heldHelp() (string, []string) {
	switch j.f.Held.Code {
	case Paused:
		if j.f.Master.rolledBack() {
			return j.keepMasterAdvice() + " To keep the newer data of a replica", []string{j.tool("resume")}
		}
		return "To allow them again", []string{j.tool("resume")}
	case Interval:
		return "To fail over all the same", []string{j.tool("failover", "--force")}
	case Veto:
		return "Look at what the script asks for. To fail over all the same", []string{j.tool("failover", "--force")}
	case Apart:
		return "Look at the network between this sentinel's machine and the servers'.", nil
	}
	return "", nil
}

// unfits is about replicas that could not take over.
func (j *judge) unfits() {
	f := j.f
	if found := j.about(f.Master.Addr); found != nil && found.Kind == "wrong-port" && len(f.Replicas) == 0 {
		found.Code = NoGoodReplica // it is not a data server
		return
	}
	if len(f.Replicas) == 0 && !f.Master.Down {
		j.say("no-replica", "", "The master "+f.Master.Addr+" has no replica that could take its place.").
			help("Make another server one: " + j.follow("HOST:PORT")).Code = NoGoodReplica
		return
	}
	var first *Finding
	for i := range f.Replicas {
		r := &f.Replicas[i]
		found := j.about(r.Addr)
		if found == nil && r.Unfit != "" {
			found = j.unfit(r)
		}
		if f.Next == "" && found != nil {
			found.Code = NoGoodReplica
			if first == nil && !f.Master.Down {
				first = found
				found.so("If the master died now, no replica could take its place.")
			}
		}
	}
	if f.Next == "" && first == nil && !f.Master.Down {
		j.say("no-replica", "", "No replica could take the master's place now.").help("Ask again in some seconds.").Code = NoGoodReplica
	}
}

// unfit is about a replica that answers but could not take over.
func (j *judge) unfit(r *Server) *Finding {
	switch r.Unfit {
	case "known by another address", "the master itself", "info too old", "no valid ping reply", "disconnected", "no Vedette":
		if j.f.Next != "" {
			return nil // the next INFO will tell, or it may stay as it is
		}
	}
	f := j.say("unfit", r.Addr, "The replica "+r.Addr+" could not take over: "+r.WhyUnfit()+".")
	switch r.Unfit {
	case "priority 0":
		return f.help("If that is not meant", at(r.Addr, "CONFIG SET replica-priority 100"))
	case "follows another history":
		return f.help("Have it begin anew", j.anew(r.Addr)...)
	case "lacks answered writes":
		return f.help("Wait until it has caught up.")
	case UnfitBehind, UnfitNoNewer:
		return f.help("It catches up once it replicates from a master with the newest data.")
	case UnfitUnverified:
		return f.help("Start the other servers of the set: data recovered from disk must be compared with a second copy.")
	case "empty, as the master is":
		return f.help("Restore a backup.")
	case "no Vedette":
		return f.help("Add a Vedette as a replica.")
	}
	return f.help("Its log may say more.")
}

// WhyUnfit says why a replica could not be promoted; empty if it could.
func (s *Server) WhyUnfit() string {
	switch s.Unfit {
	case "s_down", "disconnected", "no valid ping reply", "info too old":
		return s.away()
	case "priority 0":
		return "its replica-priority is 0"
	case "never in sync":
		if s.Syncing {
			return "it is receiving the master's data"
		}
		return "it never had the master's data"
	case "master link down too long":
		return "it lost the master " + Span(s.LinkDown) + " ago, and lacks what was written since"
	case "lacks answered writes":
		return "it is not among the copies that hold every answered write"
	case UnfitBehind:
		return "it lacks writes that another server is known to have"
	case UnfitDiverged:
		return "it has diverged from its master"
	case UnfitNoNewer:
		return "its data is no newer than the master's"
	case UnfitUnverified:
		return "it restarted, and its data has not been verified"
	case "obeys other sentinels":
		return "it is in no-loss operation by the word of other sentinels"
	case "follows another history":
		return "its data come from another master"
	case "empty, as the master is":
		return "it is as empty as the master"
	case "no Vedette":
		return "it is no Vedette, and sentinels that lead a cluster promote no other server"
	case "does not obey the sentinels":
		return "it does not obey the sentinels yet"
	}
	return s.Unfit
}

// away says in a few words why a server does not answer.
func (s *Server) away() string {
	words := map[string]string{
		"refused": "it does not run", "loading": "it is loading its data", "busy": "a script keeps it busy",
		"disk_error": "it cannot write to its disk", "denied": "it refuses the sentinels' password or user",
		"renamed_command": "it does not know PING or INFO", "unresolved": "its host name does not resolve",
		"wrong_role": "it has another role than it should", "empty": "it came back without its data",
		"stale":    "it restarted with older data",
		"stranger": "a server of another set answers at its address",
	}[s.Trouble]
	switch {
	case s.Trouble == "certificate" && s.Text != "":
		return s.Text
	case words != "":
		return words
	}
	return "it does not answer"
}
