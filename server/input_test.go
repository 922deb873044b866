package server

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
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

// Input buffers count toward maxmemory, so a command that arrives in pieces must not keep a large one.
func TestSlowCommandKeepsASmallBuffer(t *testing.T) {
	const clients, pieces, overhead = 20, 4, 4 << 10
	for _, size := range []int{100, 4000, 15_000} {
		inVirtualTime(t, func(t *testing.T, start starter) {
			s := start(t, func(c *config.Config) { c.AppendOnly, c.AppendFsync = true, config.FsyncAlways })
			value := strings.Repeat("0123456789", size/10)
			command := resp.AppendCommandString(nil, "SET", "k", value)
			var conns []net.Conn
			for range clients {
				c := s.newClient()
				c.do("GET k")
				conns = append(conns, c.c.NetConn())
			}
			for piece := range slices.Chunk(command, len(command)/pieces) {
				for _, nc := range conns {
					if _, err := nc.Write(piece); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Millisecond)
				if used, err := strconv.Atoi(s.info("mem_clients_normal")); err != nil || used > clients*(4*size+overhead) {
					t.Errorf("values of %d bytes: the clients use %d bytes (%v)", size, used, err)
				}
			}
			s.want("GET k", value)
		})
	}
}
