package cli

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/server"
)

// release is the release number. buildVersion appends the VCS revision. TestFormatsMatchTheRelease requires a new one
// when a stored format or feature level changes.
const release = "0.4.0"

// buildVersion returns the release with its commit date and revision, such as 0.2.0+20261218.b9d31cd3.
// It appears in INFO, the startup log and `vedette version`.
func buildVersion() string {
	info, _ := debug.ReadBuildInfo()
	return versionOf(info)
}

// versionOf derives the version from build info. The date and revision are missing if the binary was
// built outside a repository or with -buildvcs=false.
func versionOf(info *debug.BuildInfo) string {
	rev, date := setting(info, "vcs.revision"), setting(info, "vcs.time")
	switch {
	case len(rev) >= 8 && len(date) >= 10:
		version := release + "+" + strings.ReplaceAll(date[:10], "-", "") + "." + rev[:8]
		if setting(info, "vcs.modified") == "true" {
			version += ".modified"
		}
		return version
	case info != nil && strings.HasPrefix(info.Main.Version, "v"): // go install …@version
		return info.Main.Version[1:]
	}
	return release
}

// shortRevision returns the first 8 characters of the VCS revision, or zeros if it is unknown.
func shortRevision() string {
	info, _ := debug.ReadBuildInfo()
	if rev := setting(info, "vcs.revision"); len(rev) >= 8 {
		return rev[:8]
	}
	return "00000000"
}

func setting(info *debug.BuildInfo, key string) string {
	if info != nil {
		for _, s := range info.Settings {
			if s.Key == key {
				return s.Value
			}
		}
	}
	return ""
}

func versionCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "version",
		Usage:        "print the Vedette version, the compatible Redis version and the Go version",
		UsageText:    "vedette version [--json]",
		Description:  "A build from a repository also has the date and revision of its commit.",
		OnUsageError: badUsage,
		Action: func(c *cli.Context) error {
			if err := optionsOnly(c); err != nil {
				return err
			}
			setResult(c, map[string]string{"version": buildVersion(), "redis_version": server.Version, "go_version": runtime.Version()})
			fmt.Fprintf(std.Out, "vedette %s (redis %s, %s, %s/%s)\n",
				buildVersion(), server.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return nil
		},
	}
}

// redisInfo implements redis-server's -v and -h flags.
func redisInfo(args []string, std Streams) int {
	if isVersion(args[1]) {
		fmt.Fprintf(std.Out, "Redis server v=%s sha=%s:0 malloc=go bits=64 build=vedette-%s\n",
			server.Version, shortRevision(), buildVersion())
		return 0
	}
	fmt.Fprint(std.Err, strings.ReplaceAll(redisUsage, "NAME", args[0]))
	return 1
}

const redisUsage = `Usage: NAME [/path/to/redis.conf] [options] [-]
       NAME - (read config from stdin)
       NAME -v or --version
       NAME -h or --help

Examples:
       NAME (run the server with default conf)
       echo 'maxmemory 128mb' | NAME -
       NAME /etc/redis/6379.conf
       NAME --port 7777
       NAME --port 7777 --replicaof 127.0.0.1 8888
       NAME /etc/myredis.conf --loglevel verbose -
       NAME /etc/myredis.conf --loglevel verbose

Sentinel mode:
       NAME /etc/sentinel.conf --sentinel

This is Vedette. See vedette --help for its other commands.
`
