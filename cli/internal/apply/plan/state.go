package plan

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// Goal is what the operator asks for.
type Goal struct {
	File *deployfile.File // anchored to the directory's first set
	// Software is what a host without Vedette gets and, with Upgrade, every other host too.
	Software Software
	Upgrade  bool
	Version  string // of this program, which knows the reference deployment of its own release

	Renew        bool // issue new certificates
	NewBackupKey bool // later backups are encrypted for a new key
	NewS3Keys    bool // the backup bundle gets other credentials
	Rotation     Rotation
	Overwrite    bool // replace values that were set outside the file
	Spread       bool // even out the masters
	SkipChecks   bool // failed checks of a host are only notes

	Uninstall, Purge bool

	Consent
	Operator operators.Key // who runs the plan, if the file or the directory has operators
}

// PackageFormat is the file extension of a package, without the dot. It is "" for a bare binary.
type PackageFormat string

// The formats that apply installs.
const (
	Deb PackageFormat = "deb"
	RPM PackageFormat = "rpm"
)

// Name returns what messages call Vedette's package of this format.
func (f PackageFormat) Name() string {
	if f == RPM {
		return "the RPM"
	}
	return "the Debian package"
}

// Software is a binary or a package on the operator's machine.
type Software struct {
	Path, Version, Arch string
	Digest              string // SHA-256 of the file
	Format              PackageFormat
	Foreign             bool // this machine cannot run it, so Version is unknown until a host has
	Running             bool // it is this program, and not named in the file
}

// State is one observation of the deployment directory, the hosts and the running processes.
type State struct {
	Now             time.Time
	Path            string // of the directory
	New             bool   // the directory has yet to be created
	Spec            bundle.Spec
	Record          Record
	Seeded          bool      // the bundles hold the data of a rebuild
	ClientsReissued bool      // direct clients have certificates from the CA that a rotation introduces
	ClientsExpire   time.Time // when their certificates expire
	Copy            Copy
	// Prunable has, by set, the number of backups that only the file's retention would delete. It lacks the sets for
	// which that is unknown, or for which [ChangesRetention] is false.
	Prunable map[string]int

	Hosts map[string]Host
	Live  *Live // nil unless the sentinels name a master that responds
}

// SomeBackups stands in [State.Prunable] for a location that has backups, which cannot be counted.
const SomeBackups = -1

// Copy describes the last copy of the directory that was stored for the operators, or fetched.
type Copy struct {
	Number   int
	Outdated bool // another command has changed the directory since
}

// Live is what the running processes report. Hosts appear by name.
type Live struct {
	Master   string          // of the first instance
	Formed   bool            // the sentinels have a Raft leader, and the master has replicas
	Listed   []string        // the hosts of which the sentinels know a process
	Voters   map[string]bool // those whose sentinel the Raft leader counts, and whether it responds
	Up       map[string]int  // how many of a host's processes they reach
	Zones    map[string]string
	Proxies  []string // addresses of the local proxies
	Findings []string // those that make the deployment unhealthy

	Sets      map[string]LiveSet             // by name; lacks those whose master does not respond
	Instances map[bundle.Instance]ReplicaSet // those that the sentinels monitor
}

// ReplicaSet is the state of one instance on all hosts.
type ReplicaSet struct {
	Master   string   // empty if the sentinels do not list it; its servers may still report Slots and Keys
	Hosts    []string // of the master and the replicas
	Eligible []string // those to which apply may move the master

	Responds     bool // the master has reported the rest
	Slots        int
	Keys, Memory int64
	Limits       []int64         // the maxmemory of each server that responds
	Usage        []desired.Usage // likewise
	LastDatabase int             // the highest that has keys, if databases is among the Settings

	Forgotten []string                     // the hosts whose node the rest of its cluster does not know
	Settings  map[string]map[string]string // by host, the values of [State.Watched]
}

// LiveSet is the configuration of a set.
type LiveSet struct {
	// Values holds the settings and users. One that is equivalent to the file's or the record's has that spelling.
	Values map[desired.Item]string
	Chosen []desired.Item // the items that an operator has set, and that the file could hold

	Defaults     map[string]string // of the sentinels' options
	DerivedLimit int64             // the maxmemory that the sentinels would give a new, unshared set
}

// Role is what a bundle makes of a host.
type Role string

// The roles. One host may have all of them.
const (
	Member Role = "host" // runs data servers, a sentinel or both
	Proxy  Role = service.Proxy
	Backup Role = service.Backup
)

// BackupOf returns the role that backs up a further set.
func BackupOf(set string) Role { return Backup + "-" + Role(set) }

// Split returns one of the three roles, and the set of a result of [BackupOf].
func (r Role) Split() (kind Role, set string) {
	before, set, _ := strings.Cut(string(r), "-")
	return Role(before), set
}

// Kind returns the first result of Split.
func (r Role) Kind() Role { kind, _ := r.Split(); return kind }

// Placement is a role on a host.
type Placement struct {
	Role Role `json:"role"`
	deployfile.Host
}

// Processes returns the names of p's processes, in the order of their restart. A member that spec no longer lists
// may have any.
func (p Placement) Processes(spec *bundle.Spec) []string {
	if p.Role != Member {
		return []string{string(p.Role)}
	}
	hasLeft := !slices.Contains(spec.HostNames(), p.Name)
	return slices.DeleteFunc(spec.Processes(), func(process string) bool {
		if hasLeft {
			return p.Witness && process != bundle.Sentinel
		}
		return !spec.Runs(p.Name, process)
	})
}

// In reports whether list has p's role on p's host.
func (p Placement) In(list []Placement) bool { return slices.ContainsFunc(list, p.Is) }

// Is reports whether p and q have the same role and host.
func (p Placement) Is(q Placement) bool { return p.Role == q.Role && p.Name == q.Name }

// Placements returns what a file asks for, members first.
func Placements(f *deployfile.File) (list []Placement) {
	for _, h := range f.Hosts {
		list = append(list, Placement{Member, h})
	}
	for _, h := range f.Applications {
		h.Port = cmp.Or(h.Port, f.Set.Port)
		list = append(list, Placement{Proxy, h})
	}
	if b := f.Set.Backup; b != nil && b.Host.Name != "" {
		list = append(list, Placement{Backup, b.Host})
	}
	for _, set := range f.Others {
		if set.Backup != nil && set.Backup.Host.Name != "" {
			list = append(list, Placement{BackupOf(set.Name), set.Backup.Host})
		}
	}
	return list
}

// Host is what is known about one host.
type Host struct {
	// Responding counts the data servers and sentinels that accept the directory's login under this name, and
	// Serial is the oldest bundle that they have loaded. Both are known without ssh.
	Responding, Serial int
	Filtered           string // why the operator's machine cannot connect to it, if not for a closed port
	Rejection          string // why one of its processes would not start with the goal's software, if that was tried

	Err string // why ssh failed. The rest is then zero
	Survey
}

// Survey is what a host reports through ssh.
type Survey struct {
	Machine                 string // equal for two names of one machine
	Arch                    string // as in GOARCH
	Systemd                 bool
	SystemdVersion          int
	Binary, Version, Digest string // Binary is the path that the units run, or ""

	Formats       []PackageFormat // that it can install
	PackageFormat PackageFormat   // of the package that owns Binary, or ""
	Package       string          // the version of that package

	Bundles    map[Role]Installed // of this deployment
	Units      map[string]Unit    // by the name of the process; has those that vedette install has written
	Configured bool               // it has a configuration file of a data server or a sentinel
	HasData    bool               // their directories are not empty
	Foreign    bool               // it is a member of another deployment
	Rebuild    string             // [bundle.Spec.Rebuild] of its member bundle
	Stamp      Stamp
	Copy       int    // the number of its copy of the directory, or 0
	CopyDigest string // of that file, even if it is damaged or of another deployment

	DataDirectory string // that is mounted on the usual one, or ""
	DataObstacle  string // why the file's cannot be
	DataSize      int64  // of the data servers' files

	Skew, Fsync  time.Duration // Skew is the least by which its clock is ahead of the operator's
	Memory, Disk int64         // total bytes, and those that are free in the file's data directory
	Listening    []int
	Unreachable  map[string]string // why it cannot connect to a member
}

// CanInstall reports whether the host has the package manager for a format. A bare binary needs none.
func (s Survey) CanInstall(f PackageFormat) bool { return f == "" || slices.Contains(s.Formats, f) }

// Installed describes an installed bundle.
type Installed struct {
	Name    string // the member that it was issued for, or the name of a proxy or a backup
	Serial  int    // of the certificate, which is installed last
	Expires time.Time
}

// Unit is the state of a systemd unit.
type Unit struct {
	Running, Enabled bool
	// Stale is the version of a process whose binary has been replaced since it started.
	Stale      string
	Port       int           // of a local proxy
	Hold       time.Duration // its --hold-timeout, if it has that option
	Containers string        // its [deployfile.Host.Containers]
}

// PrefersConsistency reports whether the master of some set may continue without any replica.
func (s *State) PrefersConsistency() bool {
	return slices.ContainsFunc(s.Spec.Sets(), func(set bundle.Set) bool {
		prefer, _ := s.liveValue(set.Name, setting("no-loss-prefer"))
		return prefer == "consistency"
	})
}
