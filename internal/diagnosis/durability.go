package diagnosis

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// fileFaultsText describes the files in faults ("name=reason,…") other than the one that is already
// reported, or returns "".
func fileFaultsText(subject, faults, reported string) string {
	var files []string
	for fault := range strings.SplitSeq(faults, ",") {
		if name, reason, ok := strings.Cut(fault, "="); ok && name != reported {
			files = append(files, name+" ("+reason+")")
		}
	}
	if files == nil {
		return ""
	}
	return subject + " has no up-to-date copy on disk of its " + human.List(files) + "."
}

const (
	fileFaultImpact = "A crash or power failure now could lose data or need an operator."
	fileFaultAdvice = "It rewrites the files automatically. If this persists, free disk space, and check its log file and directory permissions."
)

// checkFiles reports the files of a server or sentinel that are lost, or whose last write failed.
func (ck *checker) checkFiles(addr, subject, faults, reported string) {
	if text := fileFaultsText(subject, faults, reported); text != "" {
		ck.report(KindFileLost, addr, text).impact(fileFaultImpact).advise(fileFaultAdvice)
	}
}

// reportNoRoom reports a server whose disk has no room for more data.
func (ck *checker) reportNoRoom(kind Kind, s *topology.Server, subject string) *Finding {
	return ck.report(kind, s.Addr, "The disk of "+human.LowerFirst(subject)+" has no room for more data: "+human.Size(s.Info.DiskFree)+
		" are free, and its AOF has "+human.Size(s.Info.AOFSize)+".").
		impact("While too few servers have room, writes that add data fail with MISCONF.").
		advise("Free disk space, enlarge the disk, or delete keys. The server recovers automatically once a new AOF fits.")
}

// reportDamage reports a server that has started without its damaged files.
func (ck *checker) reportDamage(s *topology.Server, subject string) *Finding {
	f := ck.report(KindDamagedFiles, s.Addr, subject+" could not load "+s.Info.Damage+", which is damaged.").
		impact("It serves no keys and cannot be promoted until it has synchronized.")
	if s.Info.LinkError != "" && s.Info.Guard != GuardRefusing && !ck.f.Master.Down {
		f.cite(s.Info.LinkError)
	}
	if ck.hasIntactServer() {
		return f.advise("It synchronizes automatically from a confirmed master, and keeps the files. Its log file describes the damage. Check its disk.")
	}
	return f.advise("Start a server that has the data. If there is none, stop this one and repair its files with vedette check-aof, or move them away and restore a backup.")
}

func (ck *checker) hasIntactServer() bool {
	return slices.ContainsFunc(ck.f.Servers(), func(s *topology.Server) bool { return s.Up && s.Info.Damage == "" })
}

// checkDamagedFiles reports the files that a server has set aside or truncated.
func (ck *checker) checkDamagedFiles(s *topology.Server, subject string) {
	if kept := s.Info.DamagedFiles; kept != "" {
		ck.report(KindDamagedFiles, s.Addr, subject+" has replaced damaged data files by a full sync, and keeps them as "+kept+".").
			impact("While they exist, further damage keeps it from starting.").advise("Check its disk, and then delete them.").Health = Healthy
	} else if file := s.Info.TruncatedAOF; file != "" {
		ck.report(KindDamagedFiles, s.Addr, subject+" has started with a truncated AOF: the end of "+file+" was incomplete or damaged.").
			advise("A power failure or a full disk can cause that. Otherwise check its disk. Its log file has the offset.").Health = Healthy
	}
}

func (ck *checker) hasFileFault() bool {
	return ck.f.Master.Info.FileFaults != "" || slices.ContainsFunc(ck.f.Replicas, func(s topology.Server) bool { return s.Info.FileFaults != "" })
}

// checkDurability reports each setting that keeps no-loss mode from surviving a power failure. It is only
// a hint if that is deliberate: no server has had the guarantee, or the operator has accepted the setting.
func (ck *checker) checkDurability() {
	var settings []string
	addrs, lowered := map[string][]string{}, map[string]bool{}
	for _, s := range append([]topology.Server{ck.f.Master}, ck.f.Replicas...) {
		if setting := s.Info.VolatileSetting; setting != "" && !s.Down {
			if addrs[setting] == nil {
				settings = append(settings, setting)
			}
			addrs[setting], lowered[setting] = append(addrs[setting], s.Addr), lowered[setting] || s.Info.WasDurable
		}
	}
	for _, setting := range settings {
		name, _, _ := strings.Cut(setting, " ")
		f := ck.report(KindNotDurable, "", "No-loss mode runs with "+setting+" on "+human.List(addrs[setting])+".").
			impact("A power failure of all servers can lose acknowledged writes, and recovery needs an operator.")
		if name == "appendonly" && !slices.ContainsFunc(ck.f.Servers(), func(s *topology.Server) bool { return !s.Down && !s.Info.NoPersistence }) {
			f.impact("They have no save points either, so even a graceful restart of all servers loses all data.")
		}
		restore := repairs(ck.managementCommand("config set", name, desired.DurableValue(name)))
		if c := ck.f.Copies; c != nil && c.Consistency {
			f.impact("The sentinels do not let such a server continue alone.").advise("no-loss-prefer consistency requires", restore)
			continue
		}
		if !lowered[setting] || slices.Contains(ck.f.Config.Ignored, desired.Item{Kind: desired.KindSetting, Name: name}) {
			f.advise("To survive a power failure", restore).Health = Healthy
			continue
		}
		f.advise("If that is intended, accept it with vedette config ignore "+name+". Otherwise restore the guarantee", restore)
	}
}
