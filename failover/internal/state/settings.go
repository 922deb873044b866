package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Default per-master settings, as in Redis.
const (
	DefaultDownAfter       = 30 * time.Second
	DefaultFailoverTimeout = 180 * time.Second
	DefaultParallelSyncs   = 1
)

// Settings are the directives of one master. The zero value is not useful: start
// from [DefaultSettings].
type Settings struct {
	Quorum          int           `json:"quorum"`
	DownAfter       time.Duration `json:"down_after"`
	FailoverTimeout time.Duration `json:"failover_timeout"`
	ParallelSyncs   int           `json:"parallel_syncs"`

	// Scripts are local to each sentinel; see [Scripts].
	NotificationScript   string `json:"notification_script,omitempty"`
	ClientReconfigScript string `json:"client_reconfig_script,omitempty"`

	AuthUser string `json:"auth_user,omitempty"`
	AuthPass string `json:"auth_pass,omitempty"`

	// Renames maps a command, upper case, to the name it has on the data nodes.
	Renames map[string]string `json:"renames,omitempty"`

	// RebootDownAfter is how long a restarted master may take to reply PONG before it is down. 0
	// disables the check.
	RebootDownAfter time.Duration `json:"reboot_down_after,omitempty"`

	// CrashDownAfter replaces DownAfter for a node whose process has exited. 0 means
	// DownAfter.
	CrashDownAfter time.Duration `json:"crash_down_after,omitempty"`
	// FastDetection is [FastAuto] or [FastYes] if heartbeats may decide that the master is down. It then
	// waits for SilentDownAfter or DiskDownAfter; 0 means the default.
	FastDetection   string        `json:"fast_detection,omitempty"`
	SilentDownAfter time.Duration `json:"silent_down_after,omitempty"`
	DiskDownAfter   time.Duration `json:"disk_down_after,omitempty"`

	// FailoverMinInterval is the shortest time between a master change and the next automatic failover.
	// 0 is off.
	FailoverMinInterval time.Duration `json:"failover_min_interval,omitempty"`
	// PreFailoverScript may veto an automatic failover.
	PreFailoverScript string `json:"pre_failover_script,omitempty"`
	// EmptyMasterGuard fails over a master that restarts without its data.
	EmptyMasterGuard bool `json:"empty_master_guard,omitempty"`

	// PreferZones, ExcludeZones and OnlyZones are comma-separated lists that rank and restrict the
	// candidates for promotion.
	PreferZones  string `json:"prefer_zones,omitempty"`
	ExcludeZones string `json:"exclude_zones,omitempty"`
	OnlyZones    string `json:"only_zones,omitempty"`
	// DistantZones lists the zones of a second site. The site without the master is an asynchronous standby.
	DistantZones string `json:"distant_zones,omitempty"`
	// DistantActive is set while the master is in DistantZones. It is no directive, so no file can undo a site switch.
	DistantActive bool `json:"distant_active,omitempty"`
	// ConfirmColdStart is "yes", "no", or "" if it was never set. See [Settings.ConfirmsColdStart].
	ConfirmColdStart string `json:"confirm_cold_start,omitempty"`

	// NoLoss enables no-loss mode (synchronous replication). The following fields apply only in that
	// mode.
	NoLoss bool `json:"no_loss,omitempty"`
	// MinAckReplicas is how many replicas must have a write before it is acknowledged; 0 means the
	// default. See [Settings.Copies].
	MinAckReplicas int `json:"min_ack_replicas,omitempty"`
	// AckPatience is the timeout for a replica's acknowledgment; 0 means the default.
	AckPatience time.Duration `json:"ack_patience,omitempty"`
	// Reads is the read consistency mode; empty means [ReadsConfirm].
	Reads string `json:"no_loss_reads,omitempty"`
	// PreferAvailability keeps accepting writes when the in-sync set is too small, and promotes the
	// best replica when no member is left. Both can lose acknowledged writes.
	PreferAvailability bool `json:"prefer_availability,omitempty"`
	// PreferConsistency lets the in-sync set shrink to the master, but still promotes only members.
	PreferConsistency bool `json:"prefer_consistency,omitempty"`
	// OtherZone requires an in-sync replica outside the master's zone.
	OtherZone bool `json:"other_zone,omitempty"`
}

// Read consistency modes for no-loss mode.
const (
	ReadsConfirm = "confirm" // the replicas confirm each read
	ReadsLease   = "lease"   // the master relies on a lease from the replicas
	ReadsLocal   = "local"   // the master serves reads without consulting the replicas
)

// Default settings for no-loss mode.
const (
	DefaultMinAckReplicas = 1
	DefaultAckPatience    = 500 * time.Millisecond
)

// Copies returns the required size of the in-sync set: the master plus min-ack-replicas.
func (s *Settings) Copies() int { return 1 + cmp.Or(s.MinAckReplicas, DefaultMinAckReplicas) }

// MinCopies returns the size below which the in-sync set must not shrink.
func (s *Settings) MinCopies() int {
	if s.PreferAvailability || s.PreferConsistency {
		return 1
	}
	return s.Copies()
}

// Patience returns the replica acknowledgment timeout, ack-patience-milliseconds.
func (s *Settings) Patience() time.Duration { return cmp.Or(s.AckPatience, DefaultAckPatience) }

// DefaultSettings returns the defaults of Redis Sentinel.
func DefaultSettings(quorum int) Settings {
	return Settings{
		Quorum:          quorum,
		DownAfter:       DefaultDownAfter,
		FailoverTimeout: DefaultFailoverTimeout,
		ParallelSyncs:   DefaultParallelSyncs,
	}
}

// Clone returns a copy that shares nothing with s.
func (s Settings) Clone() Settings {
	if s.Renames != nil {
		renames := make(map[string]string, len(s.Renames))
		maps.Copy(renames, s.Renames)
		s.Renames = renames
	}
	return s
}

// Edit is one option of SENTINEL SET: the name as in sentinel.conf and its value, or
// two for rename-command.
type Edit struct {
	Option string   `json:"option"`
	Values []string `json:"values"`
}

// Errors of [Settings.Set].
type (
	// UnknownOptionError names an option that does not exist or has the wrong number
	// of values.
	UnknownOptionError struct{ Option string }
	// InvalidValueError reports an invalid option value. For options that Redis lacks, Takes describes
	// the valid values.
	InvalidValueError struct{ Option, Value, Takes string }
)

func (e *UnknownOptionError) Error() string {
	return "unknown option or number of arguments for '" + e.Option + "'"
}

func (e *InvalidValueError) Error() string {
	return fmt.Sprintf("invalid argument '%s' for '%s'", e.Value, e.Option)
}

// option describes one per-master directive.
type option struct {
	name         string
	values       int
	set          func(s *Settings, v []string) bool
	get          func(s *Settings) string // nil if the option is not written as a single directive
	defaultValue string                   // result of get for the default settings
}

// options lists every per-master directive but monitor. Units are those of
// sentinel.conf: milliseconds.
var options = newOptions()

func newOptions() []option {
	return []option{
		timeOption("down-after-milliseconds", 1, DefaultDownAfter, func(s *Settings) *time.Duration { return &s.DownAfter }),
		timeOption("failover-timeout", 1, DefaultFailoverTimeout, func(s *Settings) *time.Duration { return &s.FailoverTimeout }),
		{"parallel-syncs", 1,
			func(s *Settings, v []string) bool { return setCount(&s.ParallelSyncs, v[0]) },
			func(s *Settings) string { return strconv.Itoa(s.ParallelSyncs) }, strconv.Itoa(DefaultParallelSyncs)},
		{"quorum", 1,
			func(s *Settings, v []string) bool { return setCount(&s.Quorum, v[0]) }, nil, ""}, // part of the monitor line
		textOption("notification-script", func(s *Settings) *string { return &s.NotificationScript }),
		textOption("client-reconfig-script", func(s *Settings) *string { return &s.ClientReconfigScript }),
		textOption("auth-user", func(s *Settings) *string { return &s.AuthUser }),
		textOption("auth-pass", func(s *Settings) *string { return &s.AuthPass }),
		{"rename-command", 2, setRename, nil, ""}, // one line per command; see Directives
		timeOption("master-reboot-down-after-period", 0, 0, func(s *Settings) *time.Duration { return &s.RebootDownAfter }),
		{"primary-reboot-down-after-period", 1,
			func(s *Settings, v []string) bool { return setMillis(&s.RebootDownAfter, v[0], 0) }, nil, ""}, // Valkey's alias
		timeOption("crash-down-after-milliseconds", 0, 0, func(s *Settings) *time.Duration { return &s.CrashDownAfter }),
		fastDetectionOption(),
		waitOption("silent-down-after-milliseconds", DefaultSilentDownAfter, func(s *Settings) *time.Duration { return &s.SilentDownAfter }),
		waitOption("disk-down-after-milliseconds", DefaultDiskDownAfter, func(s *Settings) *time.Duration { return &s.DiskDownAfter }),
		timeOption("failover-min-interval", 0, 0, func(s *Settings) *time.Duration { return &s.FailoverMinInterval }),
		textOption("pre-failover-script", func(s *Settings) *string { return &s.PreFailoverScript }),
		yesNoOption("empty-master-guard", func(s *Settings) *bool { return &s.EmptyMasterGuard }),
		zoneOption("prefer-zones", func(s *Settings) *string { return &s.PreferZones }),
		zoneOption("exclude-zones", func(s *Settings) *string { return &s.ExcludeZones }),
		zoneOption("only-zones", func(s *Settings) *string { return &s.OnlyZones }),
		zoneOption("distant-zones", func(s *Settings) *string { return &s.DistantZones }),
		coldStartOption(),
		{"min-ack-replicas", 1, setMinAckReplicas,
			func(s *Settings) string { return strconv.Itoa(s.Copies() - 1) }, strconv.Itoa(DefaultMinAckReplicas)},
		{"ack-patience-milliseconds", 1,
			func(s *Settings, v []string) bool { return setMillis(&s.AckPatience, v[0], 1) },
			func(s *Settings) string { return Milliseconds(s.Patience()) }, Milliseconds(DefaultAckPatience)},
		{"no-loss-reads", 1, setNoLossReads,
			func(s *Settings) string { return cmp.Or(s.Reads, ReadsConfirm) }, ReadsConfirm},
		{"no-loss-prefer", 1, setNoLossPrefer,
			func(s *Settings) string {
				if s.PreferAvailability {
					return preferAvailability
				}
				if s.PreferConsistency {
					return preferConsistency
				}
				return preferSafety
			}, preferSafety},
		yesNoOption("no-loss-other-zone", func(s *Settings) *bool { return &s.OtherZone }),
		yesNoOption("no-loss", func(s *Settings) *bool { return &s.NoLoss }),
	}
}

func timeOption(name string, minimum int64, defaultValue time.Duration, field func(s *Settings) *time.Duration) option {
	return option{name, 1,
		func(s *Settings, v []string) bool { return setMillis(field(s), v[0], minimum) },
		func(s *Settings) string { return Milliseconds(*field(s)) }, Milliseconds(defaultValue)}
}

func textOption(name string, field func(s *Settings) *string) option {
	return option{name, 1,
		func(s *Settings, v []string) bool { *field(s) = v[0]; return true },
		func(s *Settings) string { return *field(s) }, ""}
}

func yesNoOption(name string, field func(s *Settings) *bool) option {
	return option{name, 1,
		func(s *Settings, v []string) bool { return setYesNo(field(s), v[0]) },
		func(s *Settings) string {
			if *field(s) {
				return "yes"
			}
			return "no"
		}, "no"}
}

// Values of no-loss-prefer.
const (
	preferSafety       = "safety"
	preferConsistency  = "consistency"
	preferAvailability = "availability"
)

func setMinAckReplicas(s *Settings, v []string) bool {
	n := 0
	if !setCount(&n, v[0]) || n >= maxInSync {
		return false
	}
	s.MinAckReplicas = n
	return true
}

func setNoLossReads(s *Settings, v []string) bool {
	switch how := strings.ToLower(v[0]); how {
	case ReadsConfirm:
		s.Reads = ""
	case ReadsLease, ReadsLocal:
		s.Reads = how
	default:
		return false
	}
	return true
}

func setNoLossPrefer(s *Settings, v []string) bool {
	s.PreferAvailability = strings.EqualFold(v[0], preferAvailability)
	s.PreferConsistency = strings.EqualFold(v[0], preferConsistency)
	return s.PreferAvailability || s.PreferConsistency || strings.EqualFold(v[0], preferSafety)
}

// validValues describes the valid values of a no-loss, detection or zone option. It returns "" for other options,
// which use the error texts of Redis.
func validValues(option string) string {
	switch strings.ToLower(option) {
	case "no-loss", "no-loss-other-zone", ColdStartOption:
		return "yes or no"
	case "prefer-zones", "exclude-zones", "only-zones", "distant-zones":
		return "zone names separated by commas, or an empty string"
	case "min-ack-replicas":
		return fmt.Sprintf("a number of replicas from 1 to %d", maxInSync-1)
	case "ack-patience-milliseconds":
		return "a time in milliseconds, at least 1"
	case "fast-detection":
		return "no, auto or yes"
	case "silent-down-after-milliseconds", "disk-down-after-milliseconds":
		return fmt.Sprintf("a time in milliseconds, at least %d", minFastMillis)
	case "no-loss-reads":
		return "confirm, lease or local"
	case "no-loss-prefer":
		return "safety, consistency or availability"
	}
	return ""
}

// Options returns the names Set accepts.
func Options() []string {
	var names []string
	for _, o := range options {
		names = append(names, o.name)
	}
	return names
}

// OptionValues returns the number of values an option takes, or 0 if it is unknown. Names are
// case-insensitive.
func OptionValues(name string) int {
	for _, o := range options {
		if strings.EqualFold(o.name, name) {
			return o.values
		}
	}
	return 0
}

// Set applies one option as SENTINEL SET and sentinel.conf spell it. On error
// (*UnknownOptionError, *InvalidValueError) s is unchanged.
func (s *Settings) Set(e Edit) error {
	for _, o := range options {
		if !strings.EqualFold(o.name, e.Option) {
			continue
		}
		if len(e.Values) != o.values {
			break
		}
		if !o.set(s, e.Values) {
			return &InvalidValueError{Option: e.Option, Value: wrongValue(e.Values), Takes: validValues(e.Option)}
		}
		return nil
	}
	return &UnknownOptionError{Option: e.Option}
}

// wrongValue returns the value to quote in an error: an empty one if present, otherwise the last.
func wrongValue(values []string) string {
	if slices.Contains(values, "") {
		return ""
	}
	return values[len(values)-1]
}

// Directives returns the non-default settings to write to sentinel.conf, in table order, followed by
// the sorted renames.
func (s *Settings) Directives() []Edit {
	var edits []Edit
	for _, o := range options {
		if o.get == nil {
			continue
		}
		if v := o.get(s); v != o.defaultValue {
			edits = append(edits, Edit{Option: o.name, Values: []string{v}})
		}
	}
	for _, name := range sortedKeys(s.Renames) {
		edits = append(edits, Edit{Option: "rename-command", Values: []string{name, s.Renames[name]}})
	}
	return edits
}

// Value returns the current value of the option of e, as sentinel.conf writes it.
func (s *Settings) Value(e Edit) string {
	switch e.Option {
	case "quorum":
		return strconv.Itoa(s.Quorum)
	case "rename-command":
		return s.Renames[strings.ToUpper(e.Values[0])]
	}
	for _, o := range options {
		if o.name == e.Option && o.get != nil {
			return o.get(s)
		}
	}
	return ""
}

// Matches reports whether s already has the value that e sets.
func (s *Settings) Matches(e Edit) bool { return s.Value(e) == e.Values[len(e.Values)-1] }

// Defaults returns the default of every single-valued directive.
func Defaults() (edits []Edit) {
	for _, o := range options {
		if o.get != nil {
			edits = append(edits, Edit{Option: o.name, Values: []string{o.defaultValue}})
		}
	}
	return edits
}

// Command applies rename-command to an uppercase command name.
func (s *Settings) Command(name string) string {
	if renamed, ok := s.Renames[name]; ok {
		return renamed
	}
	return name
}

// CommandsSent returns the commands that sentinels send to data nodes, and rename-command may rename.
func CommandsSent() []string {
	return []string{"ACL", "AUTH", "CLIENT", "CONFIG", "EXEC", "FAILOVER", "FUNCTION", "INFO", "MULTI", "NOLOSS", "PING", "PUBLISH", "SCRIPT",
		"SLAVEOF", "SUBSCRIBE"}
}

func setRename(s *Settings, v []string) bool {
	if v[0] == "" || v[1] == "" {
		return false
	}
	*s = s.Clone()
	name := strings.ToUpper(v[0])
	if strings.EqualFold(v[0], v[1]) {
		delete(s.Renames, name)
		return true
	}
	if s.Renames == nil {
		s.Renames = map[string]string{}
	}
	s.Renames[name] = v[1]
	return true
}

// maxMillis caps a duration setting at 100 years, to keep sums of settings from overflowing.
const maxMillis = 100 * 365 * 24 * 3600 * 1000

func setMillis(d *time.Duration, text string, minimum int64) bool {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < minimum || n > maxMillis {
		return false
	}
	*d = time.Duration(n) * time.Millisecond
	return true
}

func setYesNo(b *bool, text string) bool {
	*b = strings.EqualFold(text, "yes")
	return *b || strings.EqualFold(text, "no")
}

func setCount(c *int, text string) bool {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return false
	}
	*c = int(n)
	return true
}

func sortedKeys(m map[string]string) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// Milliseconds formats a duration for a directive or a command.
func Milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
