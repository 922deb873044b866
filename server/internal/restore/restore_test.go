package restore

import (
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// replayer records the commands that reach it. Those that start with SET are writes.
type replayer struct {
	Replayer
	executed int
}

func (r *replayer) HasModule([][]byte) bool                  { return false }
func (r *replayer) Execute(*command.Command, [][]byte) error { r.executed++; return nil }

func (r *replayer) Find(args [][]byte) (*command.Command, error) {
	cmd := new(command.Command)
	if cmd.Name = string(args[0]); strings.HasPrefix(cmd.Name, "SET") || cmd.Name == "MIGRATE" {
		cmd.Flags = command.Write
	}
	return cmd, nil
}

func TestRestoreRunsOnlyWhatChangesTheDataset(t *testing.T) {
	for _, c := range []struct {
		name     string
		may      Permissions
		executed int
		refused  bool
	}{
		{name: "SET", executed: 1},
		{name: "SELECT", executed: 1},
		{name: "PUBLISH"},
		{name: "MODULE UNLOAD"},
		{name: "CONFIG SET", refused: true},
		{name: "MIGRATE", refused: true},
		{name: "FUNCTION LOAD", may: Permissions{Modules: true}, refused: true},
		{name: "FUNCTION LOAD", may: Permissions{Functions: true}, executed: 1},
		{name: "MODULE RESTORE", may: Permissions{Functions: true}, refused: true},
		{name: "MODULE RESTORE", may: Permissions{Modules: true}, executed: 1},
	} {
		r := new(replayer)
		if err := NewPlayer(r, c.may).Run([][]byte{[]byte(c.name)}); (err != nil) != c.refused || r.executed != c.executed {
			t.Errorf("%+v: executed %d, error %v", c, r.executed, err)
		}
	}
}

// uploader is a Client that can upload, but not commit.
type uploader struct {
	Client
	out    resp.Writer
	paused bool
}

func (c *uploader) Out() *resp.Writer { return &c.out }
func (c *uploader) Identity() string  { return "uploader" }
func (c *uploader) PauseRead(on bool) { c.paused = on }

func (c *uploader) Later(func()) command.Answer {
	return func(reply func() error) { _ = reply() }
}

func TestRestoreUploadIsUnlinkedAndVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, log, l := new(uploader), zerolog.Nop(), &loop.Loop{Poller: netpoll.NewChannelPoller()}
		l.Init(func(t time.Time) time.Time { return t })
		m := New(nil, &config.Config{Dir: t.TempDir()}, &log, l, nil, nil, nil, nil)
		m.beginUpload(c)
		u, data := m.upload, []byte("REDIS0011 and the rest")
		for part := range slices.Chunk(data, 4) {
			u.append(part)
		}
		for c.paused {
			l.Wait()
			l.RunInbox()
		}
		if files, _ := os.ReadDir(m.cfg.Dir); len(files) > 0 || string(c.out.Buf) != "+OK\r\n" {
			t.Errorf("files %v, reply %q", files, c.out.Buf)
		}
		size, sum := int64(len(data)), crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
		if err := u.verify(size, sum); err != nil || u.verify(size+1, sum) == nil || u.verify(size, sum+1) == nil {
			t.Errorf("a wrong size or checksum is accepted, or the right ones are not: %v", err)
		}
		if m.DiscardUpload(new(uploader), "another client disconnected"); m.State() != "uploading" {
			t.Error("another client discarded the upload")
		}
		if m.DiscardUpload(c, "the client disconnected"); m.State() != "" {
			t.Error("the upload was kept")
		}
		l.Wait()
	})
}
