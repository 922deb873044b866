package diagnosis

import (
	"fmt"
	"net"
	"strings"
	"time"
)

// silentLeast is how long a server may be silent without a finding: it is asked once a second.
const silentLeast = time.Second

// OtherProtocol is the [Server.Text] of a server that does not answer in Redis's protocol.
const OtherProtocol = "it does not speak Redis's protocol"

// reach says why a server does not answer, or not as it should; nil if it does. There is one
// finding at most: the rest would be its symptoms.
func (j *judge) reach(s *Server, who string) *Finding {
	if f := j.refusal(s, who); f != nil {
		return f
	}
	if s.Trouble == "loading" || s.Info.Loading && s.Up {
		f := j.say("loading", s.Addr, who+" is loading its data.").help("Wait until it is done.")
		if s.Info.LoadingLeft > 0 {
			f.so("That takes another " + Span(s.Info.LoadingLeft) + ".")
		}
		return f
	}
	if f := j.role(s, who); f != nil {
		return f
	}
	if s.Down || s.Silent >= silentLeast || s.Trouble == "silent" {
		return j.silence(s, who)
	}
	return nil
}

// refusal is about a server that is alive, and says no.
func (j *judge) refusal(s *Server, who string) *Finding {
	text := s.Text
	switch s.Trouble {
	case "refused":
		f := j.say("refused", s.Addr, who+" does not run: nobody listens at its address.").help("Start it.")
		return j.countsIn(f, s, "away")
	case "busy":
		kill := "SCRIPT KILL"
		if strings.Contains(text, "FUNCTION KILL") {
			kill = "FUNCTION KILL"
		}
		hard := "then only SHUTDOWN NOSAVE ends it"
		if s.Addr == j.f.Master.Addr {
			hard += ", and a replica takes over"
		}
		return j.say("busy", s.Addr, who+" is kept busy by a script, and answers nobody else.").
			help("End the script. If the answer is UNKILLABLE, it has written: "+hard, at(s.Addr, kill))
	case "denied":
		return j.denied(s, who)
	case "renamed_command":
		return j.say("renamed", s.Addr, who+" does not know the command PING or INFO: it has another name there.").
			help("Tell the sentinels its name", j.sentinel("SET %s rename-command PING NAME", j.name()))
	case "unresolved":
		return j.say("unresolved", s.Addr, who+" is away: its host name does not resolve.").
			help("Look at the name service, or at /etc/hosts of the sentinels' machines.")
	case "certificate":
		return j.certificate(s.Addr, who, text)
	case "disk_error":
		return j.disk(s, who)
	}
	switch {
	case s.Info.Sentinel:
		return j.otherProgram(s, who+" is a sentinel: there are no data at this port.")
	case text == OtherProtocol:
		return j.otherProgram(s, who+" is no data server: another program answers at this port.")
	case strings.Contains(text, "max number of clients"):
		return j.say("clients-full", s.Addr, who+" accepts no more connections: maxclients is reached.").
			help("End clients that are not needed. Then raise the limit", at(s.Addr, "CONFIG SET maxclients 10000"))
	case strings.HasPrefix(text, "DENIED"):
		return j.say("protected", s.Addr, who+" refuses other machines: protected-mode is on, and it has no password.").
			help("On its own machine", at("127.0.0.1:"+portOf(s.Addr), "CONFIG SET protected-mode no"))
	case strings.Contains(text, "TLS"):
		return j.say("tls", s.Addr, who+" cannot be spoken to: "+text+".").
			help("Both sides must use TLS, or none: tls-replication in sentinel.conf, and tls-port or port of the server.")
	case text != "":
		return j.say("error", s.Addr, fmt.Sprintf("%s answers with an error: %s.", who, strings.TrimRight(text, "."))).
			help("Look at its log, and whether the address is right.")
	}
	return nil
}

// otherProgram is about an address at which another program than a data server answers.
func (j *judge) otherProgram(s *Server, cause string) *Finding {
	f := j.say("wrong-port", s.Addr, cause)
	if s.Addr != j.f.Master.Addr {
		return f.help("Forget it", j.sentinel("RESET %s", j.name()))
	}
	return f.help("Watch the right one", j.rightAddress()...)
}

// rightAddress returns the commands to watch a set at another address.
func (j *judge) rightAddress() []string {
	return []string{j.sentinel("REMOVE %s", j.whole()), j.sentinel("MONITOR %s HOST 6379 %d", j.whole(), j.f.Quorum)}
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

func (j *judge) denied(s *Server, who string) *Finding {
	if strings.HasPrefix(s.Text, "NOPERM") {
		f := j.say("permission", s.Addr, fmt.Sprintf("%s denies the sentinels' user a right: %s.", who, strings.TrimRight(s.Text, ".")))
		if user, command := missingRight(s.Text); command != "" {
			return f.help("Give it that right", at(s.Addr, "ACL SETUSER "+ShellWord(user)+" "+ShellWord("+"+command)))
		}
		return f.help("Its ACL LOG names the command", at(s.Addr, "ACL LOG 1"))
	}
	cause := who + " refuses the sentinels' password or user."
	if strings.HasPrefix(s.Text, "NOAUTH") {
		cause = who + " wants a password, and the sentinels send none."
	}
	return j.say("password", s.Addr, cause).
		help("Each sentinel that says so must be told", j.tellEach("SENTINEL SET "+j.name()+" auth-pass PASSWORD")...)
}

// missingRight reads the user and the command from an error of a server; before Redis 7.2 it has no name
// of the user.
func missingRight(text string) (user, command string) {
	who, what, _ := strings.Cut(text, " has no permissions to run the '")
	command, _, _ = strings.Cut(what, "'")
	if _, name, ok := strings.Cut(who, "User "); ok {
		return name, command
	}
	return "USER", command
}

// tellEach is a command for each sentinel that may have to hear it: sentinels that have not formed
// a cluster do not pass settings on.
func (j *judge) tellEach(command string) (commands []string) {
	if j.f.Undecided.Code == Forming {
		for i := range j.f.Sentinels {
			if s := &j.f.Sentinels[i]; s.Addr != "" {
				commands = append(commands, at(s.Addr, command))
			}
		}
	}
	if len(commands) == 0 {
		commands = []string{j.sentinel("%s", strings.TrimPrefix(command, "SENTINEL "))}
	}
	return commands
}

// certificate is about a TLS certificate that one side does not accept; text says which.
func (j *judge) certificate(addr, who, text string) *Finding {
	if text == "" {
		text = "a TLS certificate is not accepted"
	}
	f := j.say("certificate", addr, who+" cannot be spoken to: "+text+".")
	if strings.Contains(text, "of this side") {
		return f.help("Replace the files that tls-cert-file and tls-key-file of the sentinels name. No restart is needed.")
	}
	return f.help("Replace the files that its tls-cert-file and tls-key-file name. No restart is needed.")
}

// role is about a server that answers, but is the wrong server or has the wrong role.
func (j *judge) role(s *Server, who string) *Finding {
	switch {
	case s.OtherSet != "":
		return j.say("other-set", s.Addr, fmt.Sprintf("%s is the master of another set, %s. It is left alone.", who, s.OtherSet)).
			help("To take it back, "+j.follow(s.Addr)+". If it is to stay there, forget it here", j.sentinel("RESET %s", j.name()))
	case s.Trouble == "stranger":
		return j.say("stranger", s.Addr, who+" is gone: a server that is not of this set answers at its address, and is left alone.").
			help("If it belongs here, "+j.follow(s.Addr)+". If not, forget it", j.sentinel("RESET %s", j.name()))
	case s.Raised > 0:
		return j.say("raised", s.Addr, fmt.Sprintf("%s was made a master by hand. It becomes a replica again in %s, and what only it has is lost.", who, Span(s.Raised))).
			help("To make it the master of the set", j.tool("failover", "--to", s.Addr))
	case s.Trouble == "empty":
		return j.say("empty", s.Addr, who+" came back without its data.").help("Start any server that still has the data. " + j.keepMasterAdvice())
	case s.Trouble == "stale":
		return j.say("stale", s.Addr, who+" restarted with older data than the set had.").help("Start any server that has newer data. " + j.keepMasterAdvice())
	case s.Trouble == "wrong_role" && s.Info.SaveFailed == "nodes.conf": // it cannot change its role for good
		return j.disk(s, who)
	case s.Trouble == "wrong_role":
		role := strings.Replace(s.Role, "slave", "replica", 1)
		if role == "" {
			role = "server of another role"
		}
		return j.say("role", s.Addr, who+" says that it is a "+role+".").help("The sentinels put that right by themselves.")
	}
	return nil
}

// silence is about a server that says nothing.
func (j *judge) silence(s *Server, who string) *Finding {
	since := ""
	if s.Silent >= silentLeast {
		since = " for " + Span(s.Silent)
	}
	f := j.say("silent", s.Addr, who+" has not answered"+since+".")
	if since == "" {
		f.Cause = who + " does not answer."
	}
	return j.countsIn(f, s, "silent").help("Look at its machine and its network.")
}

// countsIn adds when a server that does not answer counts as down, and what comes then.
func (j *judge) countsIn(f *Finding, s *Server, as string) *Finding {
	if s.Down || s.CountsIn <= 0 {
		return f
	}
	then := "."
	if s.Addr == j.f.Master.Addr && j.f.Next != "" && j.f.Undecided.Code == "" && j.f.Held.Code == "" {
		then = ". Then, if enough sentinels agree, " + j.f.Next + " takes its place."
	}
	return f.so("If it stays " + as + ", it counts as down in " + Span(s.CountsIn) + then)
}

// disk is about files that a server cannot write.
func (j *judge) disk(s *Server, who string) *Finding {
	what := s.Info.SaveFailed
	if what == "" {
		what = "files"
	}
	f := j.say("disk", s.Addr, who+" cannot write its "+what+": its disk is full, or fails.")
	roomy := s.Info.DiskFree > 2*s.Info.Memory
	if roomy {
		f.Cause = who + " cannot write its " + what + ", though there is room on its disk."
	}
	byItself := what == "append-only file" || what == "nodes.conf"
	switch {
	case what == "nodes.conf":
		f.so("Until it can, it takes no part in a failover, and no slots.")
	case s.Addr == j.f.Master.Addr:
		f.so("It may refuse writes with MISCONF.")
	}
	switch {
	case byItself && roomy:
		return f.help("Its log says why: rights of its folder, perhaps. It goes on by itself.")
	case byItself:
		return f.help("Make room there: it goes on by itself.")
	case roomy:
		return f.help("Have it try again. If that fails, too, its log says why: rights of its folder, perhaps", at(s.Addr, "BGSAVE"))
	}
	return f.help("Make room there. Then have it try again", at(s.Addr, "BGSAVE"))
}
