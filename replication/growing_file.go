package replication

import (
	"io"
	"os"
)

// growingFile lets one goroutine read a file while another writes it. The writer never waits for the reader.
type growingFile struct {
	file  *os.File
	grown chan struct{} // has an element after a write; closed after the last
	read  int64
}

func newGrowingFile(f *os.File) *growingFile {
	return &growingFile{file: f, grown: make(chan struct{}, 1)}
}

func (g *growingFile) Write(p []byte) (int, error) {
	n, err := g.file.Write(p)
	select {
	case g.grown <- struct{}{}:
	default:
	}
	return n, err
}

func (g *growingFile) Sync() error { return g.file.Sync() }

// finish tells the reader that nothing more will be written.
func (g *growingFile) finish() { close(g.grown) }

// Read waits until there are more bytes, or the writer has finished.
func (g *growingFile) Read(p []byte) (int, error) {
	for growing := true; ; _, growing = <-g.grown {
		n, err := g.file.ReadAt(p, g.read)
		if g.read += int64(n); n > 0 {
			return n, nil
		}
		if err != io.EOF || !growing {
			return 0, err
		}
	}
}
