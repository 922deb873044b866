package apply

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/reference/ca"
)

// scriptTimeout limits a script that waits for nothing.
const scriptTimeout = 2 * time.Minute

// survey describes a host. With checks, it also measures its disk and tries its connections to the members.
func (e *executor) survey(ctx context.Context, h deployfile.Host, checks bool) (s plan.Survey, err error) {
	args := []string{e.dir.Spec.ID, "", "", ""}
	if i := slices.IndexFunc(e.File.Hosts, func(member deployfile.Host) bool { return member.Name == h.Name }); i >= 0 {
		args[3] = e.File.DataDirectoryOf(e.File.Hosts[i])
	}
	if e.Upgrade && e.Software.Format == "" {
		args[1] = "digest"
	}
	if checks {
		spec, _, _ := plan.Target(&e.Goal, &plan.State{Spec: e.dir.Spec, Record: e.state.Record})
		args[2] = "checks"
		for _, member := range e.File.Hosts {
			had := goalPorts(&e.dir.Spec, member.Name)
			for _, port := range goalPorts(&spec, member.Name) {
				isNew := !slices.Contains(had, port)
				if e.isMember(h) || !spec.IsBusPort(port) {
					args = append(args, fmt.Sprint(map[bool]string{true: "+"}[isNew], member.Name, "/", port))
				}
			}
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, scriptTimeout, errors.New("the host did not reply in time"))
	defer cancel()
	s = plan.Survey{Bundles: map[plan.Role]plan.Installed{}, Units: map[string]plan.Unit{}, Unreachable: map[string]string{}}
	began := time.Now()
	err = e.host(h).Survey(ctx, func(line string) { readFact(&s, e.dir.Spec.ID, line, began, time.Now()) }, args...)
	if err == nil && s.Machine == "" {
		err = errors.New("ssh logs in, but does not run commands")
	}
	return s, err
}

// goalPorts returns the ports of a host's data servers and sentinel, once all copies have moved.
func goalPorts(spec *bundle.Spec, host string) (ports []int) {
	for _, i := range spec.Instances() {
		if slices.Contains(spec.GoalOf(i.Process()), host) {
			ports = append(ports, i.Ports()...)
		}
	}
	if slices.Contains(spec.GoalOf(bundle.Sentinel), host) {
		ports = append(ports, spec.Ports.Sentinel)
	}
	return ports
}

func (e *executor) isMember(h deployfile.Host) bool {
	return slices.ContainsFunc(e.File.Hosts, func(member deployfile.Host) bool { return member.Name == h.Name && !member.Witness })
}

// readFact adds a line of survey.sh to s. The host wrote it between the two times. Other lines may come from a
// login script.
func readFact(s *plan.Survey, id, line string, earliest, latest time.Time) {
	key, value, _ := strings.Cut(line, " ")
	first, rest, _ := strings.Cut(value, " ")
	if text := map[string]*string{"machine": &s.Machine, "binary": &s.Binary, "version": &s.Version, "digest": &s.Digest, "rebuild": &s.Rebuild,
		"copy-digest": &s.CopyDigest, "data-directory": &s.DataDirectory, "data-obstacle": &s.DataObstacle}[key]; text != nil {
		*text = value
	}
	if flag := map[string]*bool{"systemd": &s.Systemd, "configured": &s.Configured, "foreign": &s.Foreign, "data": &s.HasData}[line]; flag != nil {
		*flag = true
	}
	switch key {
	case "clock":
		at := time.Unix(0, info.Int(value, latest.UnixNano()))
		s.Skew = max(at.Sub(latest), 0) + min(at.Sub(earliest), 0)
	case "arch":
		s.Arch = goArch(value)
	case "format":
		s.Formats = append(s.Formats, plan.PackageFormat(value))
	case "package":
		if _, status, _ := strings.Cut(rest, " "); status != "config-files" && status != "not-installed" {
			s.PackageFormat = plan.PackageFormat(first)
			s.Package = strings.TrimSuffix(rest, " installed") // after an interrupted installation, it equals no version
		}
	case "unit":
		fields := info.Map(strings.NewReplacer(" ", "\r\n", "=", ":").Replace(rest))
		hold, _ := time.ParseDuration(fields["Hold"])
		s.Units[first] = plan.Unit{Hold: hold, Running: info.Int(fields["MainPID"], 0) > 0, Enabled: fields["UnitFileState"] == "enabled", Stale: fields["Stale"],
			Containers: fields["Containers"], Port: int(info.Int(fields["Port"], 0))}
	case "bundle":
		name, encoded, _ := strings.Cut(rest, " ")
		b := plan.Installed{Name: name}
		der, _ := base64.StdEncoding.DecodeString(encoded) // an installation may have stopped before the certificate
		if c, err := x509.ParseCertificate(der); err == nil {
			b.Serial, b.Expires = ca.BundleSerial(c), c.NotAfter
		}
		s.Bundles[plan.Role(first)] = b
	case "stamp":
		_ = json.Unmarshal([]byte(value), &s.Stamp) // it is empty before the first change
	case "copy":
		var header operators.Header
		if json.Unmarshal([]byte(value), &header) == nil && header.Deployment == id {
			s.Copy = header.Number
		}
	case "systemd-version":
		s.SystemdVersion = int(info.Int(value, 0))
	case "data-size":
		s.DataSize = info.Int(value, 0) << 10
	case "disk":
		s.Disk = info.Int(value, 0) << 10
	case "memory":
		s.Memory = info.Int(value, 0) << 10
	case "memory-limit": // it follows the memory
		s.Memory = min(s.Memory, info.Int(value, s.Memory))
	case "fsync":
		seconds, _ := strconv.ParseFloat(value, 64)
		s.Fsync = time.Duration(seconds * float64(time.Second))
	case "listening":
		port, _ := strconv.ParseUint(value, 16, 16)
		s.Listening = append(s.Listening, int(port))
	case "connect":
		if host, port, _ := strings.Cut(first, "/"); rest != "Connection refused" { // it may not be installed yet
			s.Unreachable[host] = "port " + port + ": " + rest
		}
	}
}
