package cli

import (
	"bufio"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/text/screen"
	"github.com/vedette-ha/vedette/server/persist/inspect"
)

func rdbCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "rdb",
		Usage:     "analyze, export or convert an RDB file",
		UsageText: "vedette rdb keys|stats|json FILE\nvedette rdb convert --to TARGET FILE NEW-FILE",
		Description: `No server is needed, and FILE is not modified. AOF base files (appendonlydir/*.base.rdb)
are also accepted. Sizes are serialized sizes, not memory usage.

    vedette rdb keys --top 50 dump.rdb
    vedette rdb stats --separator : dump.rdb
    vedette rdb json dump.rdb | jq 'select(.type == "hash") | .key'
    vedette rdb convert --to valkey-9 dump.rdb valkey.rdb`,
		Subcommands: []*cli.Command{
			{
				Name: "keys", Usage: "list the largest keys", UsageText: "vedette rdb keys [--top N] FILE",
				Description:  "Shows the size, type, database and name of each.",
				Flags:        []cli.Flag{&cli.IntFlag{Name: "top", Value: 20, Usage: "show the `N` largest keys"}},
				OnUsageError: badUsage,
				Action:       func(c *cli.Context) error { return rdbKeys(c, std) },
			},
			{
				Name: "stats", Usage: "show key counts and sizes by type and prefix", UsageText: "vedette rdb stats [--separator S] [--top N] FILE",
				Description: "The prefix of a key is its name up to the first separator.",
				Flags: []cli.Flag{
					&cli.StringFlag{Name: "separator", Value: ":", Usage: "string `S` that ends a key prefix"},
					&cli.IntFlag{Name: "top", Value: 20, Usage: "show at most `N` prefixes"},
				},
				OnUsageError: badUsage,
				Action:       func(c *cli.Context) error { return rdbStats(c, std) },
			},
			{
				Name: "json", Usage: "export all keys and values as JSON Lines", UsageText: "vedette rdb json FILE",
				Description:  "Prints one object per key, for tools such as jq.",
				OnUsageError: badUsage,
				Action:       func(c *cli.Context) error { return rdbJSON(c, std) },
			},
			{
				Name: "convert", Usage: "convert the file for another Redis or Valkey version", UsageText: "vedette rdb convert --to TARGET FILE NEW-FILE",
				Description:  "Writes NEW-FILE in the format of the target, or reports the first key that it cannot hold.",
				Flags:        []cli.Flag{&cli.StringFlag{Name: "to", Usage: "`TARGET` server: " + convertTargets}},
				OnUsageError: badUsage,
				Action:       func(c *cli.Context) error { return rdbConvert(c, std) },
			},
		},
		OnUsageError: badUsage,
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("unknown rdb command %q; expected keys, stats, json or convert (see vedette rdb --help)", c.Args().First())
			}
			return cli.ShowSubcommandHelp(c)
		},
	}
}

// scanRDB calls each for every key in the file given as the argument. It shows a progress bar on a
// terminal.
func scanRDB(c *cli.Context, std Streams, each func(inspect.Key) error) error {
	if c.NArg() != 1 {
		return usagef("expected one RDB file (see vedette rdb %s --help)", c.Command.Name)
	}
	b := &fileProgress{std: std}
	defer b.clear()
	return inspect.Scan(c.Args().First(), b.progress(), each)
}

// fileProgress draws a progress bar on standard error. As an io.Writer, it erases the bar and then
// writes to standard output.
type fileProgress struct {
	std   Streams
	drawn bool
}

// progress returns the callback that draws the bar, or nil if standard error is not a terminal.
func (b *fileProgress) progress() inspect.Progress {
	if !screen.IsTerminal(b.std.Err) {
		return nil
	}
	return b.show
}

// show redraws the bar.
func (b *fileProgress) show(done, size int64) {
	const width = 40
	n := int(done * width / max(size, 1))
	b.drawn = true
	fmt.Fprintf(b.std.Err, "\r[%-*s] %3d%% of %s", width, strings.Repeat("=", n), done*100/max(size, 1), byteSize(size))
}

func (b *fileProgress) clear() {
	if b.drawn {
		b.drawn = false
		fmt.Fprint(b.std.Err, "\r\x1b[K")
	}
}

func (b *fileProgress) Write(p []byte) (int, error) {
	b.clear()
	return b.std.Out.Write(p)
}

// byteSize formats a byte count with binary units.
func byteSize(n int64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	f, i := float64(n), 0
	for ; f >= 1024 && i < len(units)-1; i++ {
		f /= 1024
	}
	if i == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", f, units[i])
}

func rdbKeys(c *cli.Context, std Streams) error {
	if c.Int("top") < 1 {
		return usagef("--top must be positive")
	}
	l := inspect.Largest{N: c.Int("top")}
	if err := scanRDB(c, std, func(k inspect.Key) error { l.Add(k); return nil }); err != nil {
		return err
	}
	listed := []map[string]any{}
	for _, k := range l.Keys() {
		listed = append(listed, map[string]any{"key": k.Key, "db": k.DB, "type": fmt.Sprint(k.Type), "bytes": k.Bytes, "elements": k.Elements, "expire_at_ms": k.ExpireAt})
	}
	setResult(c, listed)
	w := tabwriter.NewWriter(std.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "SIZE\tTYPE\tELEMENTS\tEXPIRES\tDB\tKEY")
	for _, k := range l.Keys() {
		expires := "-"
		if k.ExpireAt != -1 {
			expires = time.UnixMilli(k.ExpireAt).UTC().Format(time.DateTime)
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%d\t%s\n", byteSize(k.Bytes), k.Type, k.Elements, expires, k.DB, strconv.Quote(k.Key))
	}
	return w.Flush()
}

func rdbStats(c *cli.Context, std Streams) error {
	if c.String("separator") == "" || c.Int("top") < 1 {
		return usagef("--separator must not be empty, and --top must be positive")
	}
	s := inspect.Summary{Separator: c.String("separator")}
	if err := scanRDB(c, std, func(k inspect.Key) error { s.Add(k); return nil }); err != nil {
		return err
	}
	w := tabwriter.NewWriter(std.Out, 0, 0, 2, ' ', 0)
	line := func(name string, g inspect.Group) {
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\t%.1f%%\n", name, g.Keys, g.Volatile, byteSize(g.Bytes), float64(g.Bytes)*100/float64(max(s.All.Bytes, 1)))
	}
	fmt.Fprintln(w, "TYPE\tKEYS\tEXPIRING\tSIZE\tSHARE")
	for _, g := range s.Types() {
		line(g.Name, g)
	}
	line("all", s.All)
	fmt.Fprintln(w, "\t\t\t\t\nPREFIX\tKEYS\tEXPIRING\tSIZE\tSHARE")
	prefixes := s.Prefixes()
	setResult(c, map[string]any{"types": groupsJSON(s.Types()), "prefixes": groupsJSON(prefixes[:min(len(prefixes), c.Int("top"))])})
	for _, g := range prefixes[:min(len(prefixes), c.Int("top"))] {
		line(strconv.Quote(g.Name), g)
	}
	if more := len(prefixes) - c.Int("top"); more > 0 {
		fmt.Fprintf(w, "and %d more\t\t\t\t\n", more)
	}
	return w.Flush()
}

func groupsJSON(groups []inspect.Group) []map[string]any {
	list := []map[string]any{}
	for _, g := range groups {
		list = append(list, map[string]any{"name": g.Name, "keys": g.Keys, "expiring": g.Volatile, "bytes": g.Bytes})
	}
	return list
}

func rdbJSON(c *cli.Context, std Streams) error {
	out := bufio.NewWriterSize(std.Out, 64<<10)
	err := scanRDB(c, std, inspect.NewJSON(out).Add)
	if flushErr := out.Flush(); err == nil {
		err = flushErr
	}
	if errors.Is(err, syscall.EPIPE) {
		return nil // the reader, such as head, closed the pipe
	}
	return err
}

const convertTargets = "redis-7.0, redis-7.2, redis-7.4, redis-8.0 to redis-8.8, valkey-8 or valkey-9"

func rdbConvert(c *cli.Context, std Streams) error {
	version, ok := inspect.TargetVersion(c.String("to"))
	if !ok {
		return usagef("--to must be %s", convertTargets)
	}
	if c.NArg() != 2 {
		return usagef("expected an input and an output RDB file (see vedette rdb convert --help)")
	}
	warnings, err := inspect.Convert(c.Args().Get(0), c.Args().Get(1), c.String("to"))
	if err != nil {
		return err
	}
	for _, w := range warnings {
		fmt.Fprintln(std.Err, "warning:", w)
	}
	fmt.Fprintf(std.Out, "Wrote %s in RDB version %d\n", c.Args().Get(1), version)
	return nil
}
