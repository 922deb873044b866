package main

import (
	"bufio"
	"context"
	_ "embed"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

//go:embed testdata/hnswlib_peer.cpp
var peerSource string

// vectorData are vectors of unit length and queries for them, as 32-bit floats.
type vectorData struct {
	dim              int
	vectors, queries []string
}

// newVectorData draws vectors whose numbers follow from 24 hidden ones, as those of texts do.
func newVectorData(dim, vectors, queries int) *vectorData {
	r := rand.New(rand.NewPCG(1, uint64(dim)))
	mix := make([]float64, 24*dim)
	for i := range mix {
		mix[i] = r.NormFloat64()
	}
	all, v := make([]string, vectors+queries), make([]float64, dim)
	for i := range all {
		for j := range v {
			v[j] = 0.1 * r.NormFloat64()
		}
		for row := range slices.Chunk(mix, dim) {
			hidden := r.NormFloat64()
			for j, x := range row {
				v[j] += hidden * x
			}
		}
		squares := 0.0
		for _, x := range v {
			squares += x * x
		}
		blob := make([]byte, 0, 4*dim)
		for _, x := range v {
			blob = binary.LittleEndian.AppendUint32(blob, math.Float32bits(float32(x/math.Sqrt(squares))))
		}
		all[i] = string(blob)
	}
	return &vectorData{dim, all[:vectors], all[vectors:]}
}

// vectorPeer is a process that runs hnswlib.
type vectorPeer struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

// startVectorPeer compiles the peer for this CPU, and starts it with the data.
func (b *bench) startVectorPeer(ctx context.Context, d *vectorData) (*vectorPeer, error) {
	program, file := filepath.Join(b.dir, "peer"), filepath.Join(b.dir, "vectors")
	compile := exec.CommandContext(ctx, "g++", "-O3", "-march=native", "-x", "c++", "-o", program, "-")
	compile.Stdin = strings.NewReader(peerSource)
	if out, err := compile.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compile the peer, which needs g++ and libhnswlib-dev: %w\n%s", err, out)
	}
	if err := os.WriteFile(file, []byte(strings.Join(slices.Concat(d.vectors, d.queries), "")), 0o600); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, program, file, strconv.Itoa(d.dim), strconv.Itoa(len(d.vectors)), strconv.Itoa(len(d.queries)))
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &vectorPeer{cmd, in, bufio.NewReader(out)}, cmd.Start()
}

func (p *vectorPeer) stop() {
	_ = p.in.Close()
	_ = p.cmd.Wait() // ask has reported any failure
}

// searched is the outcome of a series of queries.
type searched struct {
	seconds float64    // of CPU time, for all
	found   [][]string // for each query
}

func (s searched) microseconds() float64 { return s.seconds * 1e6 / float64(len(s.found)) }

// recall returns the share of the true neighbours that were found.
func (s searched) recall(truth searched) float64 {
	hits, all := 0, 0
	for i, want := range truth.found[:min(len(truth.found), len(s.found))] {
		for _, id := range want {
			if all++; slices.Contains(s.found[i], id) {
				hits++
			}
		}
	}
	return float64(hits) / float64(all)
}

func (p *vectorPeer) ask(order string, arg int) (s searched, err error) {
	if _, err := fmt.Fprintln(p.in, order, arg); err != nil {
		return s, err
	}
	line, err := p.out.ReadString('\n')
	if err != nil {
		return s, fmt.Errorf("read the peer's reply: %w", err)
	}
	words := strings.Fields(line)
	s.found = slices.Collect(slices.Chunk(words[1:], neighbours))
	s.seconds, err = strconv.ParseFloat(words[0], 64)
	return s, err
}
