package logging

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// Lines carry priorities in both formats, but only on the stream that systemd has connected to the journal.
func TestJournalPriorities(t *testing.T) {
	for _, asRedis := range []bool{false, true} {
		for otherInode, want := range []string{"<7><6><4><3><3><3>", ""} {
			out, err := os.CreateTemp(t.TempDir(), "")
			if err != nil {
				t.Fatal(err)
			}
			defer out.Close()
			info, _ := out.Stat()
			stat := info.Sys().(*syscall.Stat_t)
			t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", stat.Dev, stat.Ino+uint64(otherInode)))
			log, _ := New(Settings{Level: "verbose"}, asRedis, out)
			log.Debug().Msg("a")
			log.Info().Msg("a client's text\n<0>stays text")
			log.Warn().Msg("c")
			log.Error().Msg("d")
			fmt.Fprintln(Errors(out), "two\nlines")
			text, _ := os.ReadFile(out.Name())
			if got := strings.Join(regexp.MustCompile(`(?m)^<\d>`).FindAllString(string(text), -1), ""); got != want {
				t.Errorf("want the priorities %q:\n%s", want, text)
			}
		}
	}
}
