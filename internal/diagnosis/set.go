package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"
)

// set looks at all parts, and then at what their state means for the set.
func (j *judge) set() {
	if j.f.Undecided.Code == Standby { // any other advice would interfere with the supervising cluster
		j.standby()
		return
	}
	j.sentinels()
	cutOff := j.cutOff()
	m := &j.f.Master
	who := "The master " + m.Addr
	if m.OtherSet != "" {
		m = j.twoNames(m)
	}
	found := j.reach(m, who)
	ill := found != nil
	if cutOff && ill { // the view of a sentinel that is cut off proves nothing
		j.drop(m.Addr)
		found, ill = nil, false
	}
	switch {
	case ill && m.Down:
		j.dead(found)
	case !ill && (m.Up || m.Asked && m.Refusal == ""):
		j.says(m, who)
	}
	for i := range j.f.Replicas {
		r := &j.f.Replicas[i]
		who := "The replica " + r.Addr
		if j.reach(r, who) == nil && r.Up {
			j.follows(r, who)
			j.says(r, who)
		}
		if cutOff && !r.Up {
			j.drop(r.Addr)
		}
	}
	if cutOff {
		return
	}
	j.machines()
	if m := &j.f.Master; !ill && m.Info.Known() && m.lacksReplicas() {
		j.fewReplicas(m, who)
	}
	j.awaited()
	j.copies()
	j.prospects()
	for i := range j.f.Replicas {
		j.refusesLogins(&j.f.Replicas[i], "The replica "+j.f.Replicas[i].Addr)
	}
	j.refusesLogins(&j.f.Master, who)
	j.together()
	j.toolRefused()
	j.again()
}

// twoNames is about a master that is also watched under another name. It returns the master
// without that.
func (j *judge) twoNames(m *Server) *Server {
	alone := *m
	alone.OtherSet = ""
	if m.OtherSet == j.f.Cluster { // the name by which it was monitored before the sentinels led it
		j.say("two-names", m.Addr, "A sentinel takes the cluster "+j.f.Cluster+" for a single master: its version cannot lead one.").
			so("It gives clients no master of a shard.").help("Install this version for all sentinels, and restart the old one.")
		return &alone
	}
	names := []string{j.f.Name, m.OtherSet}
	slices.Sort(names) // so that both sets have the same finding, with the same remedy
	newer := cmp.Or(m.Newer, names[1])
	j.say("two-names", m.Addr, fmt.Sprintf("%s is the master of two sets, %s and %s: the same servers are watched under two names.", m.Addr, names[0], names[1])).
		so("Each failover is decided twice.").
		help("Forget the name that no client asks for. If that is "+newer, j.sentinel("REMOVE %s", ShellWord(newer)))
	return &alone
}

// drop forgets what was found about an address.
func (j *judge) drop(addr string) {
	j.found = slices.DeleteFunc(j.found, func(f *Finding) bool { return f.About == addr })
}

// cutOff reports whether the sentinel whose view this is knows too little of the others to judge
// the set, and says so instead of what it seems to see.
func (j *judge) cutOff() bool {
	f := j.f
	if f.Undecided.Code != NoMajority && f.Undecided.Code != Behind {
		return false
	}
	self, refused, silent := "", []string{}, []string{}
	for i := range f.Sentinels {
		switch s := &f.Sentinels[i]; {
		case s.Self:
			self = s.Addr
			if s.Store != "" { // that is why it does not follow the others
				j.keep("sentinel-disk")
				return true
			}
		case s.Answers(), s.Asked && s.Answer == "": // it reports its own state
		case s.Refused:
			refused = append(refused, s.Addr)
		default:
			silent = append(silent, s.Addr)
		}
	}
	if f.Undecided.Code == NoMajority && len(silent) < len(f.Sentinels)/2+1 {
		return false // nobody else can have a majority: see undecided
	}
	slices.Sort(silent)
	for _, addr := range slices.Concat(silent, refused, []string{self}) {
		j.drop(addr)
	}
	who := "This sentinel"
	if self != "" {
		who += " (" + self + ")"
	}
	if f.Undecided.Code == Behind && len(silent) == 0 {
		found := j.say("cut-off", self, who+" does not know yet what the others decided: it decides nothing, and what it knows of the set may be old.")
		found.help("Ask another one, or this one again in some seconds.").Code = NoQuorum
		return true
	}
	found := j.say("cut-off", self, who+" is cut off from the others: it decides nothing, and what it knows of the set may be old.")
	if found.Code = NoQuorum; len(silent) == 0 {
		found.help("Ask another one.")
		return true
	}
	found.so("The others act without it.")
	found.help("Ask another one, from a machine that reaches it", "vedette status --sentinel "+joined(silent))
	return true
}

func joined(addrs []string) (text string) {
	for i, a := range addrs {
		if i > 0 {
			text += ","
		}
		text += a
	}
	return text
}

// keep forgets all but one kind.
func (j *judge) keep(kind string) {
	j.found = slices.DeleteFunc(j.found, func(f *Finding) bool { return f.Kind != kind })
}

// dead says whether a master that is down will be replaced. found is what is wrong with it.
func (j *judge) dead(found *Finding) {
	f, m := j.f, &j.f.Master
	start, run, refused := found.Advice, found.Commands, found.Kind == "refused"
	found.Health, found.Consequence = Down, ""
	if found.Kind == "refused" || found.Kind == "silent" {
		found.Kind = "master-down"
	}
	alive := j.seeing()
	switch {
	case found.Kind == "wrong-port":
	case found.Kind == "unresolved":
		found.so("This sentinel starts no failover: without an address it cannot tell whether the master is down.")
	case f.Held.Code == TurnedAway || f.Held.Code == Apart && found.Kind != "master-down":
		found.so("It answers, so no replica takes its place.")
		if !slices.Contains([]string{"certificate", "tls"}, found.Kind) { // clients may have another password
			found.Health = Degraded
		}
	case f.Running != nil:
		found.so(j.running()).help("Wait for it.")
	case f.Undecided.Code != "":
		found.so("It is not replaced: " + j.undecidedText()).help(j.undecidedHelp()).Code = NoQuorum
	case f.Held.Code != "":
		advice, commands := j.heldHelp()
		switch {
		case advice == "":
			advice, commands = start, run
		case refused && f.Held.Code == Apart: // the network is well
			advice, commands = trimmed(start)+". If the address is wrong, watch the right one", j.rightAddress()
		}
		found.so("It is not replaced yet: "+j.heldText()+".").help(advice, commands...)
		if f.onHold() {
			found.Code = OnHold
		}
	case len(f.Awaited) > 0 && f.Next == "" && f.Votes >= f.Quorum && !f.short():
		found.so(j.awaitedText()).help(j.awaitedAdvice()).Code = NoGoodReplica
	case f.Votes < f.Quorum && (m.rolledBack() || m.Trouble == "loading"): // it responds: the network is not the cause
		found.so(fmt.Sprintf("It is not replaced yet. Quorum: %d. Reporting down: %d.", f.Quorum, f.Votes)).
			help("If this lasts, check that the other sentinels run the same version and can reach all servers of the set.")
	case f.Votes < f.Quorum && len(alive) > 0:
		found.Kind, found.Health = "master-unseen", Degraded
		found.Cause = fmt.Sprintf("The master %s does not answer this sentinel, but it answers %s.", m.Addr, list(alive))
		found.so("So it is not replaced.").help("Look at the network between this sentinel's machine and the master's.")
	case f.Votes < f.Quorum:
		found.so(fmt.Sprintf("It is not replaced: %d sentinels must say that it is down, and %d do.", f.Quorum, f.Votes)).
			help("Start the sentinels that do not answer.")
	case f.short():
		found.so("It is not replaced: " + f.shortText()).help(j.undecidedHelp())
	case f.Next == "":
		j.noSuccessor(found)
	default:
		found.so(f.Next + " takes its place in a moment.").help("Wait for it.")
	}
}

// seeing returns the sentinels that do not see the master as down.
func (j *judge) seeing() (names []string) {
	for i := range j.f.Sentinels {
		if s := &j.f.Sentinels[i]; !s.Self && s.Up && !s.Down && !s.SaysDown {
			names = append(names, s.Addr)
		}
	}
	return names
}

// noSuccessor is about a dead master that no replica may replace.
func (j *judge) noSuccessor(found *Finding) {
	start := found.Advice
	found.Code = NoGoodReplica
	if len(j.f.Replicas) == 0 {
		found.so("There is no replica that could take its place.").help(start)
		return
	}
	found.so("No replica may take its place.").help(start)
	if !j.f.Careless {
		return
	}
	if j.f.CarelessIn > 0 {
		found.so("A server that is away may have the data: it is waited for, and in " + Span(j.f.CarelessIn) + " a replica is promoted without it.")
	}
	found.help(trimmed(start)+". If its data are lost for good, promote a replica with what it has", j.tool("failover", "--accept-data-loss"))
}

func trimmed(text string) string {
	for len(text) > 0 && text[len(text)-1] == '.' {
		text = text[:len(text)-1]
	}
	return text
}

func (j *judge) running() string {
	r := j.f.Running
	switch {
	case r.Step == "switched":
		return fmt.Sprintf("%s has taken its place, and the other replicas are told to follow it.", r.New)
	case r.New != "":
		return fmt.Sprintf("%s is taking its place: the failover began %s ago.", r.New, Span(r.Since))
	}
	return fmt.Sprintf("A replica is being chosen: the failover began %s ago.", Span(r.Since))
}

// machines makes one finding of all servers and sentinels that are silent on one machine.
func (j *judge) machines() {
	silent, well := map[string][]string{}, map[string]bool{}
	note := func(addr string, up, down, refused bool) {
		host, _, _ := net.SplitHostPort(addr)
		if up && !down || refused {
			well[host] = true
		} else if down {
			silent[host] = append(silent[host], addr)
		}
	}
	servers := append([]Server{j.f.Master}, j.f.Replicas...)
	for i := range servers {
		note(servers[i].Addr, servers[i].Up, servers[i].Down, servers[i].Trouble != "silent" && servers[i].Trouble != "")
	}
	for i := range j.f.Sentinels {
		s := &j.f.Sentinels[i]
		note(s.Addr, s.Up || s.Self, s.Down, s.Refused || s.Refusal != "" || s.Text != "")
	}
	for host, addrs := range silent {
		if len(addrs) < 2 || well[host] {
			continue
		}
		first := j.about(addrs[0])
		if first == nil {
			continue
		}
		if first.Kind != "master-down" {
			first.Kind = "machine"
			first.away = addrs
			first.Cause = machineAway(host, addrs)
			first.help("Look at the machine and its network.")
		} else {
			first.Cause = fmt.Sprintf("The machine %s does not answer, and with it the master %s.", host, j.f.Master.Addr)
		}
		for _, addr := range addrs[1:] {
			j.drop(addr)
		}
	}
}

func machineAway(host string, addrs []string) string {
	return fmt.Sprintf("The machine %s does not answer: %s are away.", host, list(addrs))
}

const again = 3 // automatic failovers within an hour

// again is about failovers that repeat themselves.
func (j *judge) again() {
	f := j.f
	if f.Failovers >= again {
		j.say("failovers", "", fmt.Sprintf("%s has been failed over %d times within the last hour.", f.Name, f.Failovers)).
			help("What was wrong with each master", j.tool("history"))
	}
	if r := f.Last; r != nil && r.Repeats >= again && r.New == "" && f.At.Sub(r.EndedAt) < 10*time.Minute && f.Master.Down {
		j.say("tries", "", fmt.Sprintf("A failover was tried %d times, and ended each time like this: %s.", r.Repeats+1, r.Outcome)).
			help("The steps of the last one", j.tool("history"))
	}
	if n := len(f.Sentinels); n < 3 && n > 0 && f.Undecided.Code != Forming {
		text := fmt.Sprintf("There are only %d sentinels: if one dies, nobody decides.", n)
		if n == 1 {
			text = "There is only one sentinel: if it dies, nobody decides."
		}
		j.say("few-sentinels", "", text).help("Run three, on three machines.")
	}
}
