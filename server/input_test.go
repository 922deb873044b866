package server

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// With appendfsync always, each read of a master or replica can cost an fsync.
func TestPipelineIsReadInLargeSteps(t *testing.T) {
	const pipelineBytes, encodingBytes, minAverageRead = 2 << 20, 30, 8 << 10
	for _, size := range []int{10, 100, 500, 1000, 3000, 20_000, 100_000} {
		inVirtualTime(t, func(t *testing.T, start starter) {
			master, replica := start(t, nil), start(t, nil)
			replica.replicaOf(master)
			command := "SET k " + strings.Repeat("v", size)
			master.pipeline(slices.Repeat([]string{command}, pipelineBytes/(size+encodingBytes))...)
			replica.waitInSync(master)
			for _, n := range []*testServer{master, replica} {
				if reads, err := strconv.Atoi(n.info("total_reads_processed")); err != nil || reads > pipelineBytes/minAverageRead {
					t.Errorf("values of %d bytes: the %s needed %d reads (%v)", size, n.info("role"), reads, err)
				}
			}
		})
	}
}
