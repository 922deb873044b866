package signals

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// How long a heavy client is reported after it was last observed. A disconnection frees its memory immediately, and
// the operator looks later. Leaked connections stay, and are observed again.
const memoryReportedFor, connectionsReportedFor = time.Minute, 5 * time.Second

// ClientMemory records that the client in e bears the limit of client memory. The sizes are those of its host.
func (r *Recorder) ClientMemory(e info.Example, connections int, bytes, limit int64) {
	e.Text = fmt.Sprintf("the buffers of that host have reached %s in %s, and the limit for all clients is %s",
		human.Size(bytes), plural.Count(connections, "connection"), human.Size(limit))
	r.record(info.SignalClientMemory, info.SignalProbe, e, false, memoryReportedFor)
}

// ClientConnections records that the host of the client in e has used up its share of the connection limit.
func (r *Recorder) ClientConnections(e info.Example, connections, limit int) {
	e.Text = fmt.Sprintf("that host has %d of the %d that maxclients allows", connections, limit)
	r.record(info.SignalClientConnections, info.SignalRefusal, e, false, connectionsReportedFor)
}

// ClientWrite records that a write of the client in e was refused for its size.
func (r *Recorder) ClientWrite(e info.Example, bytes, limit int64) {
	e.Text = fmt.Sprintf("it needs %s, and one write may add %s", human.Size(bytes), human.Size(limit))
	r.record(info.SignalClientWrite, info.SignalProbe, e, false, memoryReportedFor)
}

// ClientData records that client has recently added the most data, mainly with command, to a dataset that is at or near
// maxmemory.
func (r *Recorder) ClientData(client fairshare.Client, command string, bytes int64, evicting bool) {
	e, lasts := exampleOf(client, command), connectionsReportedFor // observed again every second
	e.Text = "it has recently added " + human.Size(bytes)
	if evicting {
		e.Text, lasts = e.Text+", and keys were evicted", memoryReportedFor
	}
	r.record(info.SignalClientData, info.SignalProbe, e, false, lasts)
}

// ClientScripts records that client bears the limit of the script cache, or of function libraries.
func (r *Recorder) ClientScripts(client fairshare.Client, command, outcome string, limit int) {
	e := exampleOf(client, command)
	e.Text = fmt.Sprintf("%s (the limit is %s)", outcome, human.Size(int64(limit)))
	r.record(info.SignalClientScripts, info.SignalProbe, e, false, memoryReportedFor)
}

// exampleOf describes all connections of a client.
func exampleOf(client fairshare.Client, command string) info.Example {
	e := info.Example{ClientName: client.Name, User: client.User, Command: command}
	if client.Host.IsValid() {
		e.Client = netip.AddrPortFrom(client.Host, 0).String()
	}
	return e
}
