package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// This file decides which connection profile applies to a command.

const (
	profileVariable = "VEDETTE_PROFILE"
	noProfile       = "none"
)

// profileSource says how a profile was selected. The less explicit the choice, the fewer addresses the
// profile applies to.
type profileSource int

const (
	fromDefault profileSource = iota
	fromVariable
	fromFlag
)

// findProfile loads the selected profile, or returns the zero Profile. A default profile that this user
// may not read is skipped, because other users and services share the host with its owner.
func findProfile(c *cli.Context) (p profile.Profile, source profileSource, err error) {
	path, source := c.String("profile"), fromFlag
	if path == "" {
		path, source = os.Getenv(profileVariable), fromVariable
	}
	switch path {
	case noProfile:
		return p, source, nil
	case "":
		p, err = defaultProfile(c)
		source = fromDefault
	default:
		p, err = profile.Load(path)
	}
	if err != nil {
		return p, source, fmt.Errorf("read the connection profile: %w", err)
	}
	return p, source, nil
}

func defaultProfile(c *cli.Context) (profile.Profile, error) {
	paths := []string{profile.SystemPath}
	if dir, err := os.UserConfigDir(); err == nil {
		own := filepath.Join(dir, "vedette", "profile")
		if _, err := os.Lstat(own); err == nil {
			paths = []string{own, profile.SystemPath}
		}
	}
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			continue // includes a directory that this user may not search, which may hold no profile
		}
		p, err := profile.Load(path)
		if err == nil {
			err = p.CheckReadable()
		}
		if !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EISDIR) {
			return p, err
		}
		hintOnFailure(c, fmt.Sprintf("the profile %s was not used (%v); run as its owner, or pass --profile", path, err))
	}
	return profile.Profile{}, nil
}

// hintKey is the key of App.Metadata under which hintOnFailure leaves its text for Run.
const hintKey = "hint"

// hintOnFailure makes Run print text if the command fails.
func hintOnFailure(c *cli.Context, text string) { c.App.Metadata[hintKey] = text }

// dropHint withdraws the text of hintOnFailure.
func dropHint(c *cli.Context) { delete(c.App.Metadata, hintKey) }

// restrictTo drops the profile unless all of addrs belong to its deployment, so that its credentials
// are not sent to an unrelated server. A profile without addresses applies everywhere.
func (s *connSettings) restrictTo(addrs []string) {
	if len(s.profile.Sentinels)+len(s.profile.Servers) == 0 {
		return
	}
	unlisted := func(addr string) bool { return s.profile.RoleOf(addr) == profile.Unlisted }
	if slices.ContainsFunc(addrs, unlisted) {
		s.discoverMembers()
	}
	if i := slices.IndexFunc(addrs, unlisted); i >= 0 {
		hintOnFailure(s.c, fmt.Sprintf("the profile %s was not used, because %s is not part of its deployment; a server or sentinel line in the profile adds it", s.profile.Path, addrs[i]))
		s.profile = profile.Profile{}
	}
}

// discoverMembers adds the addresses that the profile's sentinels know, such as those of a host that
// joined after the profile was written. On any error, the lists remain incomplete.
func (s *connSettings) discoverMembers() {
	own := connSettings{c: s.c, profile: s.profile, profileOnly: true}
	o, err := own.options(profile.Sentinel)
	if err != nil || len(s.profile.Sentinels) == 0 {
		return
	}
	d := admin.Open(admin.Access{Sentinels: s.profile.Sentinels, Sentinel: o})
	defer d.Close()
	masters, _ := d.Masters(s.c.Context)
	s.profile.Servers = append(s.profile.Servers, addrsOf(masters)...)
	for _, name := range admin.NamesOf(masters) {
		replicas, _ := d.Any(s.c.Context, "SENTINEL", "REPLICAS", name)
		sentinels, _ := d.Any(s.c.Context, "SENTINEL", "SENTINELS", name)
		s.profile.Servers = append(s.profile.Servers, addrsOf(replicas)...)
		s.profile.Sentinels = append(s.profile.Sentinels, addrsOf(sentinels)...)
	}
}

// addrsOf returns the addresses in a reply to SENTINEL MASTERS, REPLICAS or SENTINELS.
func addrsOf(list resp.Value) (addrs []string) {
	for _, instance := range list.Array {
		fields := map[string]string{}
		for i := 0; i+1 < len(instance.Array); i += 2 {
			fields[instance.Array[i].Text()] = instance.Array[i+1].Text()
		}
		addrs = append(addrs, net.JoinHostPort(fields["ip"], fields["port"]))
	}
	return addrs
}

// connectionArgs returns the flags that another command needs to connect like this one, as shell words.
// It is empty unless the command line selects a profile or TLS: variables and default profiles apply to
// a pasted command anyway.
func connectionArgs(c *cli.Context) string {
	if !slices.ContainsFunc([]string{"profile", "tls", "cacert", "cacertdir", "cert", "sni"}, c.IsSet) {
		return ""
	}
	var args string
	for _, f := range credentialFlags() {
		name := f.Names()[0]
		_, isSwitch := f.(*cli.BoolFlag)
		switch value := c.String(name); {
		case !c.IsSet(name):
		case isSwitch && c.Bool(name):
			args += " --" + name
		case isSwitch:
			args += " --" + name + "=false"
		default:
			args += " --" + name + " " + shellquote.Quote(value)
		}
	}
	return args
}

// commandCompleter returns a function that adds connectionArgs to the vedette commands in a text.
func commandCompleter(c *cli.Context) func(string) string {
	args := connectionArgs(c)
	if args == "" {
		return func(text string) string { return text }
	}
	names := connectingCommands("vedette", c.App.Commands)
	pattern := regexp.MustCompile(`\b(` + strings.Join(names, "|") + `)\b`)
	return func(text string) string {
		return pattern.ReplaceAllStringFunc(text, func(command string) string { return command + args })
	}
}

// connectingCommands returns the full names of the commands that accept credentialFlags, subcommands
// before their parents.
func connectingCommands(parent string, commands []*cli.Command) (names []string) {
	for _, command := range commands {
		name := parent + " " + command.Name
		if command.Name != "help" {
			names = append(names, connectingCommands(name, command.Subcommands)...)
		}
		if takesValue(command, "profile") {
			names = append(names, name)
		}
	}
	return names
}

// completeFindings applies complete to the commands that findings advise.
func completeFindings(findings []diagnosis.Finding, complete func(string) string) {
	for i := range findings {
		f := &findings[i]
		f.Text, f.Advice, f.Commands = complete(f.Text), complete(f.Advice), completeAll(f.Commands, complete)
		f.Remedy, f.Command = complete(f.Remedy), withoutSSHToSelf(complete(f.Command))
	}
}

func completeAll(texts []string, complete func(string) string) []string {
	texts = slices.Clone(texts)
	for i := range texts {
		texts[i] = complete(texts[i])
	}
	return texts
}
