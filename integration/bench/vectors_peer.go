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

// vectorData holds unit-length data vectors and query vectors, encoded as float32 blobs.
type vectorData struct {
	dim              int
	vectors, queries []string
}

// newVectorData generates vectors from 24 latent dimensions plus noise, to resemble text embeddings.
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
			latent := r.NormFloat64()
			for j, x := range row {
				v[j] += latent * x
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

// startVectorPeer compiles the hnswlib driver for this CPU and starts it on d.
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
	_ = p.cmd.Wait() // call has already reported any failure
}

// searchResult is the result of a batch of queries.
type searchResult struct {
	seconds float64    // total CPU time
	found   [][]string // result IDs per query
}

func (s searchResult) microseconds() float64 { return s.seconds * 1e6 / float64(len(s.found)) }

// recall returns the fraction of the true nearest neighbors that s contains.
func (s searchResult) recall(truth searchResult) float64 {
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

func (p *vectorPeer) call(command string, arg int) (s searchResult, err error) {
	if _, err := fmt.Fprintln(p.in, command, arg); err != nil {
		return s, err
	}
	line, err := p.out.ReadString('\n')
	if err != nil {
		return s, fmt.Errorf("read the peer's reply: %w", err)
	}
	fields := strings.Fields(line)
	s.found = slices.Collect(slices.Chunk(fields[1:], neighbors))
	s.seconds, err = strconv.ParseFloat(fields[0], 64)
	return s, err
}
