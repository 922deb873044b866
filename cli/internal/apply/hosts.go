package apply

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/cli/internal/ssh"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file has the steps that run on a host. Each script can be interrupted at any line, and run again.

func (e *executor) sshTo(h deployfile.Host) ssh.Host {
	return ssh.Host{Destination: cmp.Or(h.SSH, h.Name), User: e.File.SSH.User, Port: e.File.SSH.Port, Config: e.File.SSH.Config}
}

// script runs a script on h, and shows what it is waiting for. It gives up after e.Wait without output.
func (e *executor) script(ctx context.Context, h deployfile.Host, in io.Reader, script string, args ...string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := max(e.Wait, scriptTimeout)
	silence := time.AfterFunc(limit, func() { cancel(fmt.Errorf("no progress for %v (see --wait)", limit)) })
	defer silence.Stop()
	return e.sshTo(h).Run(ctx, in, func(line string) {
		if silence.Reset(limit); strings.HasPrefix(line, "Waiting") || strings.HasPrefix(line, "maxmemory is") && e.File.Set.Settings["maxmemory"] == "" {
			e.detail(line)
		}
	}, script, args...)
}

// send is like script, with a file as the input.
func (e *executor) send(ctx context.Context, h deployfile.Host, path, script string, args ...string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return e.script(ctx, h, f, script, args...)
}

// receive stores its input as $new, beside $1, and verifies it against the digest in $2.
const receive = `mkdir -p "${1%/*}"; new=$(mktemp "$1.XXXXXX"); trap 'rm -f "$new"' EXIT; trap 'exit 1' HUP PIPE TERM; cat >"$new"
[ "$(sha256sum <"$new")" = "$2  -" ] || { echo "the file was damaged in transit" >&2; exit 1; }
chmod 755 "$new"
`

const defaultBinary = "/usr/local/bin/vedette"

func (e *executor) deliver(ctx context.Context, on plan.Placement) error {
	h, s := e.state.Hosts[on.Name], e.Software
	if s.Package { // the units of a host that had a binary keep their path
		return e.send(ctx, on.Host, s.Path, receive+`dpkg --install "$new"; [ "$3" != "$4" ] || ln -sf /usr/bin/vedette "$4"`, "/var/tmp/vedette", s.Digest, h.Binary, defaultBinary)
	}
	// The copy to go back to must be of a binary that has worked.
	proven := len(h.Units) > 0
	for _, u := range h.Units {
		proven = proven && u.Running && u.Stale == ""
	}
	return e.send(ctx, on.Host, s.Path, receive+`"$new" version; sync "$new"; ! $3 || ln -f "$1" "$1.old"; mv "$new" "$1"`,
		cmp.Or(h.Binary, defaultBinary), s.Digest, strconv.FormatBool(proven && h.Binary != ""))
}

// wayBack says how to undo an upgrade that has failed at a step, or returns "".
func (e *executor) wayBack(step plan.Step) string {
	h := e.state.Hosts[step.Host]
	if step.Action != plan.Restart && (!e.Upgrade || step.Action != plan.Start) {
		return ""
	}
	text := "\nThe upgrade has stopped at " + step.Host + ". To go back, name the previous "
	if h.Package != "" {
		text += "package in the file, and run vedette apply."
	} else {
		text += fmt.Sprintf("binary in the file, and run vedette apply. That host has a copy in %s.old.", h.Binary)
	}
	return text + " If a new process runs there but is unhealthy, stop it first."
}

// install runs vedette install with the bundle of on.
func (e *executor) install(ctx context.Context, on plan.Placement, flags ...string) error {
	kind, set := on.Role.Split()
	path := map[plan.Role]string{plan.Member: e.dir.BundlePath(on.Name), plan.Proxy: e.dir.ApplicationBundlePath(), plan.Backup: e.dir.BackupBundlePath(cmp.Or(set, e.dir.Spec.Master))}[kind]
	if !e.dir.IsCurrent(path) {
		if err := e.dir.Save(time.Now(), false); err != nil {
			return err
		}
	}
	if on.NAT {
		flags = append(flags, "--nat")
	}
	if on.Port != 0 {
		flags = append(flags, "--port", strconv.Itoa(on.Port))
	}
	return e.send(ctx, on.Host, path, `exec "$@"`, slices.Concat([]string{e.state.Hosts[on.Name].Binary, "install", "--wait", e.Wait.String()}, flags, []string{"-"})...)
}

func (e *executor) units(on plan.Placement) (units []string) {
	for _, role := range on.Processes(&e.dir.Spec) {
		units = append(units, e.process(on.Name, role).Unit())
	}
	return units
}

// refresh installs a bundle. For a member it waits only until the processes have loaded it, since the others may
// be stopped, or have expired certificates.
func (e *executor) refresh(ctx context.Context, on plan.Placement, start bool) error {
	if on.Role != plan.Member {
		return e.install(ctx, on)
	}
	err := e.install(ctx, on, "--no-start")
	if err == nil && start {
		err = e.script(ctx, on.Host, nil, `systemctl enable --quiet "$@"; systemctl start --no-block "$@"`, e.units(on)...)
	}
	access, accessErr := e.dir.Access(time.Now())
	if err = cmp.Or(err, accessErr); err != nil {
		return err
	}
	var failing service.Process
	err = service.Await(ctx, "the processes of "+on.Name, min(e.Wait, briefWait), e.detail, func() (bool, error) {
		for _, p := range e.probe(ctx, access, on) {
			if failing = p.Process; p.serial != e.dir.Spec.Serial {
				return false, fmt.Errorf("the %v: %s", p.Process, client.Reason(cmp.Or(p.err, errors.New("it has not loaded the new certificate"))))
			}
		}
		return true, nil
	})
	if err != nil {
		return errors.Join(err, e.script(ctx, on.Host, nil, showLog, failing.Unit()))
	}
	return nil
}

// showLog fails with the end of the log of the unit $1.
const showLog = `{ echo "The end of journalctl -u $1:"; journalctl --no-pager --output=cat --lines=12 --unit "$1"; exit 1; } >&2`

const restartScript = `systemctl restart "$1" || ` + showLog

// rezoneScript edits the configuration while the sentinel cannot rewrite it.
const rezoneScript = `systemctl stop "$1"; sed -i '/^availability-zone /d' "$2"; [ -z "$3" ] || echo "availability-zone $3" >>"$2"; ` + restartScript

// restartMember has no time limit of its own: the caller's follows the progress of loading.
func (e *executor) restartMember(ctx context.Context, step plan.Step) error {
	on, unit := step.On, e.process(step.Host, step.Process).Unit()
	if step.Action == plan.Restart {
		return e.sshTo(on.Host).Run(ctx, nil, nil, restartScript, unit)
	}
	for _, i := range e.dir.Spec.Instances() {
		if !on.Witness {
			if err := e.setOnServer(ctx, bundle.Addr(on.Name, i.Port), "availability-zone", on.Zone); err != nil {
				return err
			}
		}
	}
	return e.script(ctx, on.Host, nil, rezoneScript, unit, bundle.SentinelDir+"/"+bundle.SentinelConf, on.Zone)
}

// restartClient restarts a proxy or the backup. vedette install first brings its unit up to date, and afterward
// waits until it is in service.
func (e *executor) restartClient(ctx context.Context, on plan.Placement) error {
	h, script := e.state.Hosts[on.Name], restartScript
	if plan.IsOlder(h.Version, h.Units[string(on.Role)].Stale) { // an older proxy cannot take over the connections
		script = `systemctl stop "$1"; ` + script
	}
	if err := e.install(ctx, on, "--no-start"); err != nil {
		return err
	}
	if err := e.script(ctx, on.Host, nil, script, e.units(on)...); err != nil {
		return err
	}
	return e.install(ctx, on)
}

func (e *executor) stop(ctx context.Context, step plan.Step) error {
	units := e.units(step.On)
	if step.Process != "" {
		units = []string{e.process(step.Host, step.Process).Unit()}
	}
	return e.script(ctx, step.On.Host, nil, `for unit; do [ ! -e /etc/systemd/system/$unit.service ] || systemctl disable --quiet --now $unit; done`, units...)
}

// resetScript leaves the data on the host. The manifest comes last, because it gives the host its new name.
const resetScript = `umask 077; manifest=$(cat); [ "$manifest" ]
for unit in vedette-sentinel vedette-server; do [ ! -e /etc/systemd/system/$unit.service ] || systemctl disable --quiet --now $unit; done
for unit in $(grep -ls "^# Written by vedette install" /etc/systemd/system/vedette-server-*.service); do systemctl disable --quiet --now "${unit##*/}"; rm "$unit"; done
[ ! -e "$1/sets" ] || { mkdir -p "$1/removed"; mv "$1/sets" "$(mktemp -d "$1/removed/former.XXXXXX")"; }
mkdir -p "$2"; former=$(mktemp -d "$2/former.XXXXXX")
for path in "$2"/vedette-* "$2/sentinel.conf" "$1/server.conf" "$3/secrets"; do [ ! -e "$path" ] || mv "$path" "$former"; done
printf %s "$manifest" >"$3/bundle.json.new"; mv "$3/bundle.json.new" "$3/bundle.json"`

func (e *executor) reset(ctx context.Context, on plan.Placement) error {
	b, err := e.dir.Bundle(bundle.Host{Name: on.Name}, time.Now())
	if err != nil {
		return err
	}
	return e.script(ctx, on.Host, bytes.NewReader(b.Files[bundle.ManifestFile]), resetScript, bundle.ServerDir, bundle.SentinelDir, bundle.ConfigDir)
}

// uninstall runs vedette uninstall. A host whose binary is gone or too old for that borrows this one.
func (e *executor) uninstall(ctx context.Context, on plan.Placement) (err error) {
	h := e.state.Hosts[on.Name]
	args := []string{"uninstall", "--yes", "--only", string(on.Role.Kind()), "--deployment", e.dir.Spec.ID}
	if name := h.Bundles[on.Role].Name; on.Role.Kind() == plan.Backup && name != "" {
		args = append(args, "--name", name)
	}
	if e.Purge {
		args = append(args, "--purge")
	}
	if e.script(ctx, on.Host, nil, `"$1" --help | grep -qw uninstall`, h.Binary) == nil {
		err = e.script(ctx, on.Host, nil, `exec "$@"`, append([]string{h.Binary}, args...)...)
	} else if own, ownErr := RunningSoftware(e.Version); ownErr != nil {
		err = ownErr
	} else {
		err = e.send(ctx, on.Host, own.Path, receive+`shift 2; "$new" "$@"`, append([]string{defaultBinary, own.Digest}, args...)...)
	}
	if err != nil || on.Role == plan.Member {
		return err
	}
	return e.forget(ctx, on)
}
