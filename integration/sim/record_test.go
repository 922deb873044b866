package sim

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/integration/internal/replay/recording"
)

var recordDir = flag.String("record", "", "directory in which to record the inputs of each sentinel process, for integration/internal/replay")

// traceMachine implements sentinel.Options.Trace for -record.
func (s *sentinelNode) traceMachine(config failover.Config) func(failover.Event) {
	if *recordDir == "" {
		return nil
	}
	t, file := s.c.t, &bytes.Buffer{}
	w := recording.NewWriter(file, config)
	t.Cleanup(func() {
		f, err := os.CreateTemp(*recordDir, strings.ReplaceAll(t.Name(), "/", "-")+"."+s.name+".*.events")
		if err == nil {
			err = w.Close()
			_, writeErr := file.WriteTo(f)
			err = errors.Join(err, writeErr, f.Close())
		}
		if err != nil {
			t.Error(err)
		}
	})
	return w.Add
}
