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
