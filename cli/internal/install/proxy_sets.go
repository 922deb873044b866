package install

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file gives a local proxy several sets or shards. They are listed in a file that the proxy rereads, so
// adding or removing one restarts nothing.

const (
	setsFile      = "sets"
	setSeparator  = "+"    // between the names of a proxy and a set, in that of a socket
	setsStoreSize = "1024" // FileDescriptorStoreMax; a restart takes two for each port
)

func (in *proxyInstaller) usesSets() bool { return len(in.a.Sets) > 0 || exists(in.etc(setsFile)) }

func (o *Options) firstSetLine(name string) string {
	text, _ := os.ReadFile(filepath.Join(o.Root, bundle.ProxyConfigDir, name, setsFile))
	return firstSet.FindString(string(text))
}

var (
	firstSet = regexp.MustCompile(`(?m)^--master .*`)
	// setArgument matches the options that belong to one set.
	setArgument = regexp.MustCompile(` --(port|read-port|unixsocket)[ =]\S+`)
	execStart   = regexp.MustCompile(`(?m)^ExecStart=(.*\\\n)*.*`)
)

func (in *proxyInstaller) socketOf(set string) string {
	if set == in.a.Master {
		return in.socket()
	}
	return in.Root + bundle.ProxySocket(in.name+setSeparator+set)
}

// writeSets writes setsFile, if the proxy has one. The first set keeps its line, or gets the arguments in listen.
func (in *proxyInstaller) writeSets(listen string) error {
	if !in.usesSets() {
		return nil
	}
	lines := []string{in.firstSetLine(in.name)}
	for n, set := range in.a.Sets {
		if n > 0 {
			if listen = fmt.Sprintf(" --port %d", set.Port); len(in.socketOf(set.Name)) <= maxSocketPath {
				listen += " --unixsocket " + in.socketOf(set.Name)
			}
			lines = append(lines, "")
		}
		if set.Shards > 0 {
			listen += fmt.Sprintf(" --shard-ports %d-%d", set.ShardPorts+1, set.ShardPorts+bundle.MaxShards)
		}
		lines[n] = cmp.Or(lines[n], "--master "+set.Name+listen)
	}
	return in.put(in.etc(setsFile), []byte(strings.Join(lines, "\n")+"\n"), 0o644, owner{-1, -1})
}

// switchToSets moves the ports of an installed proxy from its unit to setsFile. That takes one restart, which
// keeps the clients connected. It precedes the new certificate, so an interrupted run is repeated.
func (in *proxyInstaller) switchToSets(ctx context.Context) error {
	path, profile := in.unitPath(in.process()), in.etc(bundle.ProfileFile)
	if !in.usesSets() || !exists(path) || !exists(profile) {
		return nil
	}
	text, err := os.ReadFile(path)
	if command := execStart.FindString(string(text)); err == nil && !strings.Contains(command, " --sets ") {
		edit := strings.NewReplacer(command, setArgument.ReplaceAllString(command, "")+" --sets "+in.etc(setsFile),
			"FileDescriptorStoreMax=64\n", "FileDescriptorStoreMax="+setsStoreSize+"\n")
		if err = in.writeSets(strings.Join(setArgument.FindAllString(command, -1), "")); err == nil {
			err = in.put(path, []byte(edit.Replace(string(text))), 0o644, owner{-1, -1})
		}
	}
	running, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", findProcess(service.Proxy, profile)))
	if err != nil || len(running) == 0 || bytes.Contains(running, []byte("--sets")) {
		return err
	}
	if err := in.reloadUnits(ctx); err != nil {
		return err
	}
	return in.interrupt(ctx, "try-restart", in.process(), profile, "it serves several sets now")
}

// checkSets verifies that the proxy has opened the ports of the sets, and of the first shard of each.
func (in *proxyInstaller) checkSets(ctx context.Context) (err error) {
	for _, set := range in.a.Sets {
		if err = cmp.Or(err, tryDial(ctx, "tcp", bundle.Addr("127.0.0.1", cmp.Or(set.Port, in.port)))); set.Shards > 0 {
			err = cmp.Or(err, tryDial(ctx, "tcp", bundle.Addr("127.0.0.1", set.ShardPorts+1)))
		}
	}
	return err
}
