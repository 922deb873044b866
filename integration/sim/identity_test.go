package sim

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/backup"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
)

// extraServer starts a server outside the deployment. The caller kills it.
func (c *cluster) extraServer(ip, lines string) *node {
	n := &node{c: c, name: "server " + ip, host: c.net.Host(ip), dir: c.t.TempDir()}
	n.log.start = c.start
	c.must(os.WriteFile(n.confPath(), []byte(nodeConf+"dir "+n.dir+"\n"+lines), 0o644))
	n.start("")
	return n
}

// The servers of the other deployment.
const otherFirst, otherMaster = "10.0.5.1", "10.0.5.2"

// withOtherDeployment runs f while a second deployment, whose master is called name, shares the network.
// It has had a failover, so its config epoch is higher than ours.
func (c *cluster) withOtherDeployment(name string, f func(sentinels []*sentinelNode, conf string)) {
	c.throttle(time.Second)
	defer c.extraServer(otherFirst, "").kill()
	defer c.extraServer(otherMaster, "replicaof "+otherFirst+" 6379\n").kill()
	conf := strings.ReplaceAll(sentinelConf, " m ", " "+name+" ")
	sentinels := c.extraSentinels(6, 3, fmt.Sprintf(conf, otherFirst))
	defer killSentinels(sentinels)
	time.Sleep(10 * time.Second)
	c.awaitReply(0, sentinels[0].addr(), "SENTINEL FAILOVER "+name, "OK")
	time.Sleep(5 * time.Second)
	f(sentinels, fmt.Sprintf(conf, otherMaster))
	for _, s := range sentinels {
		c.awaitReply(0, s.addr(), "SENTINEL GET-MASTER-ADDR-BY-NAME "+name, otherMaster)
	}
	c.awaitReply(0, otherMaster+":6379", "INFO replication", "role:master")
}

func (c *cluster) forbidInReply(addr, command, text string) {
	c.t.Helper()
	if got := c.replyText(addr, command); strings.Contains(got, text) {
		c.t.Errorf("%s on %s: %q in %s", command, addr, text, got)
	}
}

// Another deployment's sentinel, with the same master name, takes the address of a stopped sentinel.
func TestForeignSentinelAtOurAddress(t *testing.T) {
	for _, how := range []string{"new", "moved"} {
		runParallel(t, how, func(t *testing.T) {
			withProxy(t, 1, false, func(c *cluster, _ *proxyNode) {
				c.withOtherDeployment("m", func(theirs []*sentinelNode, conf string) {
					stopped := c.sentinels[0]
					stopped.kill()
					x := theirs[0]
					if how == "new" {
						x = c.extraSentinels(7, 1, conf)[0]
						defer x.kill()
					}
					x.kill()
					x.currentHost.Store(stopped.host())
					x.start()
					time.Sleep(20 * time.Second)
					c.awaitReply(0, x.addr(), "SENTINEL MASTER m", "config-epoch 1")
					c.awaitReply(0, x.addr(), "SENTINEL GET-MASTER-ADDR-BY-NAME m", otherMaster)
					c.forbidInReply(x.addr(), "SENTINEL SENTINELS m", c.sentinels[1].host().IP())
					c.expectClientsAt(c.nodes[0].addr())

					c.awaitReply(0, c.sentinels[1].addr(), "SENTINEL FAILOVER m TO 10.0.1.2 6379", "OK")
					time.Sleep(5 * time.Second)
					c.expectClientsAt(c.nodes[1].addr())
				})
			})
		})
	}
}

// expectClientsAt checks that the proxy and the tools use master, although the first sentinel is foreign.
func (c *cluster) expectClientsAt(master string) {
	c.t.Helper()
	c.awaitReply(time.Second, proxyIP+":6380", "SET through-proxy "+master, "OK")
	c.awaitReply(0, master, "GET through-proxy", master)
	o := client.Options{Dial: c.net.Host(observerIP).Dial}
	d := admin.Open(admin.Access{Sentinels: []string{c.sentinels[0].addr(), c.sentinels[1].addr(), c.sentinels[2].addr()}, Sentinel: o, Node: o})
	defer d.Close()
	from, err := backup.Connect(c.ctx, d, "")
	c.must(err)
	to, err := backup.Open(c.t.TempDir(), backup.Options{})
	c.must(err)
	created, err := (&backup.Job{From: from, To: to}).Create(c.ctx)
	if manifest, _ := json.Marshal(created.JSON); err != nil || !strings.Contains(string(manifest), master) || strings.Contains(string(manifest), otherMaster) {
		c.t.Errorf("the backup is %s, %v", manifest, err)
	}
	ip, _, _ := strings.Cut(master, ":")
	if v, err := d.Masters(c.ctx); err != nil || v.Array[0].Array[3].Text() != ip {
		c.t.Errorf("Masters = %v, %v", v, err)
	}
	if p := d.Inspect(c.ctx); p.Masters[0].Addr != master || !strings.Contains(fmt.Sprint(p.Warnings), "belongs to another deployment") {
		c.t.Errorf("status shows %s, with %v", p.Masters[0].Addr, p.Warnings)
	}
}

// REPLICAOF points one of our servers at another deployment's master.
func TestServerJoinsAnotherDeployment(t *testing.T) {
	for _, name := range []string{"other", "m"} {
		for i, role := range []string{"master", "replica"} {
			runParallel(t, name+"/"+role, func(t *testing.T) {
				withUncheckedCluster(t, 1, func(c *cluster) {
					c.writer.end()
					c.withOtherDeployment(name, func(theirs []*sentinelNode, _ string) {
						n := c.nodes[i]
						c.command(n.addr(), "REPLICAOF", otherMaster, 6379)
						c.awaitReply(8*time.Second, c.sentinels[0].addr(), "SENTINEL WHY m", "the master of another replica set, which is monitored as "+name)
						syncs := ""
						for range 2 {
							time.Sleep(time.Minute)
							for _, s := range c.sentinels {
								c.forbidInReply(s.addr(), "SENTINEL MASTER m", otherMaster)
								c.forbidInReply(s.addr(), "SENTINEL SENTINELS m", "10.0.6.")
							}
							c.forbidInReply(theirs[0].addr(), "SENTINEL SENTINELS "+name, "10.0.2.")
							c.awaitReply(0, n.addr(), "ROLE", otherMaster)
							c.awaitReply(0, otherMaster+":6379", "INFO stats", syncs)
							_, stats, _ := strings.Cut(c.replyText(otherMaster+":6379", "INFO stats"), "sync_full:")
							syncs = "sync_full:" + stats[:2]
						}
					})
				})
			})
		}
	}
}

// Hello messages from a server that has joined another deployment say nothing about the other replicas.
func TestReplicaIsRepairedBesideAnotherDeployment(t *testing.T) {
	withUncheckedCluster(t, 1, func(c *cluster) {
		c.writer.end()
		c.withOtherDeployment("other", func([]*sentinelNode, string) {
			c.command(c.nodes[1].addr(), "REPLICAOF", otherMaster, 6379)
			c.command(c.nodes[2].addr(), "REPLICAOF", "10.0.7.1", 6379) // an outdated address
			c.awaitReply(time.Minute, c.nodes[2].addr(), "ROLE", c.nodes[0].host.IP())
			c.awaitReply(0, c.nodes[1].addr(), "ROLE", otherMaster)
		})
	})
}

// A master that no other sentinel monitors is adopted.
func TestUnmonitoredMasterIsAdopted(t *testing.T) {
	withUncheckedCluster(t, 1, func(c *cluster) {
		c.writer.end()
		defer c.extraServer(otherMaster, "").kill()
		time.Sleep(5 * time.Second)
		adopted := c.events.expect("+redirect-to-master")
		c.command(c.nodes[0].addr(), "REPLICAOF", otherMaster, 6379)
		c.awaitEvent("adoption", 20*time.Second, adopted)
	})
}

// The master lists a replica at an address that is not that replica's own.
func TestApparentReplicaAddress(t *testing.T) {
	for ip, cause := range map[string]string{"127.0.0.6": "loopback address", "10.0.7.1": "another server replies there"} {
		runParallel(t, ip, func(t *testing.T) {
			withUncheckedCluster(t, 1, func(c *cluster) {
				c.writer.end()
				c.throttle(time.Second)
				lines := "replicaof 10.0.1.1 6379\nreplica-priority 1\n"
				if ip != "127.0.0.6" { // NAT
					defer c.extraServer("10.0.7.2", lines+"replica-announce-ip "+ip+"\n").kill()
					lines = "replica-priority 1\n"
				}
				defer c.extraServer(ip, lines).kill()
				time.Sleep(30 * time.Second)
				for _, s := range c.sentinels {
					c.forbidInReply(s.addr(), "SENTINEL REPLICAS m", ip)
					c.awaitReply(0, s.addr(), "SENTINEL WHY m", cause)
					c.awaitReply(0, s.addr(), "SENTINEL WHY m", "replica-announce-ip")
				}
				c.nodes[0].kill()
				c.awaitReply(10*time.Second, c.sentinels[0].addr(), "SENTINEL MASTER m", "config-epoch 1")
				time.Sleep(30 * time.Second)
				c.forbidInReply(c.sentinels[0].addr(), "SENTINEL MASTER m", ip)
				c.forbidInReply(ip+":6379", "ROLE", c.sentinelsMasterIP())
			})
		})
	}
}

func (c *cluster) sentinelsMasterIP() string {
	m, err := c.master(c.sentinels[0])
	c.must(err)
	return m["ip"]
}
