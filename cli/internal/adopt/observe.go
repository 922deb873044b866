package adopt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/adopt/plan"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
)

// This file observes the deployment. Unlike admin.Deployment.Inspect, it keeps each sentinel's own view.

type fields map[string]string

func toFields(v resp.Value) fields {
	f := fields{}
	for i := 0; i+1 < len(v.Array); i += 2 {
		f[v.Array[i].Text()] = v.Array[i+1].Text()
	}
	return f
}

func (f fields) addr() string { return net.JoinHostPort(f["ip"], f["port"]) }

func (f fields) hasFlag(flags ...string) bool {
	return slices.ContainsFunc(strings.Split(f["flags"], ","), func(flag string) bool { return slices.Contains(flags, flag) })
}

func (f fields) down() bool { return f.hasFlag("s_down", "o_down", "disconnected") }

// explain shortens an error of a request, and names the options that help against a refusal.
func explain(err error, options string) error {
	if err == nil {
		return nil
	}
	reason := client.Reason(err)
	if slices.ContainsFunc([]string{"NOAUTH", "WRONGPASS", "NOPERM"}, func(code string) bool { return strings.Contains(reason, code) }) {
		reason += " (pass an administrator's credentials with " + options + ")"
	}
	return errors.New(reason)
}

const (
	sentinelOptions = "--user and --password-file"
	dataOptions     = "--data-user and --data-password-file"
)

// readSet completes one entry of SENTINEL MASTERS with the replicas.
func readSet(ctx context.Context, d *admin.Deployment, sentinel string, master fields) (plan.Set, error) {
	set := plan.Set{Master: master.addr(), Down: master.down(), FailingOver: master.hasFlag("failover_in_progress"),
		Paused: master["failover-paused-for"] != "",
		NoLoss: master["no-loss-state"] != "", Peers: map[string]bool{}}
	set.Voters = strings.FieldsFunc(master[proxymsg.FieldVoters], func(r rune) bool { return r == ',' })
	set.Epoch, _ = strconv.ParseUint(master["config-epoch"], 10, 64)
	set.Quorum, _ = strconv.Atoi(master["quorum"])
	replicas, err := d.Sentinel(ctx, sentinel, "SENTINEL", "REPLICAS", master["name"])
	for _, v := range replicas.Array {
		// Port 0 is that of a backup or a migration.
		if f := toFields(v); f["port"] != "0" {
			set.Replicas = append(set.Replicas, plan.Replica{Addr: f.addr(), Down: f.down(), Promotable: f["slave-priority"] != "0"})
		}
	}
	return set, err
}

// readSentinel fills in s, and returns the sentinels that it knows.
func readSentinel(ctx context.Context, d *admin.Deployment, s *plan.Sentinel) (peers []plan.Sentinel, err error) {
	v, err := d.Sentinel(ctx, s.Addr, "INFO", "server")
	if err != nil {
		return nil, err
	}
	s.Vedette = info.Map(v.Text())["vedette_version"] != ""
	if v, err := d.Sentinel(ctx, s.Addr, "SENTINEL", "MYID"); err == nil { // since Redis 6.2
		s.ID = v.Text()
	}
	masters, err := d.Sentinel(ctx, s.Addr, "SENTINEL", "MASTERS")
	if err != nil {
		return nil, err
	}
	sets := map[string]plan.Set{}
	for _, v := range masters.Array {
		master := toFields(v)
		set, err := readSet(ctx, d, s.Addr, master)
		if err != nil {
			return nil, err
		}
		others, err := d.Sentinel(ctx, s.Addr, "SENTINEL", "SENTINELS", master["name"])
		if err != nil {
			return nil, err
		}
		for _, v := range others.Array {
			f := toFields(v)
			set.Peers[f["runid"]] = !f.down()
			peers = append(peers, plan.Sentinel{Addr: f.addr(), ID: f["runid"]})
		}
		sets[master["name"]] = set
	}
	if s.Vedette {
		if v, err = d.Sentinel(ctx, s.Addr, "SENTINEL", "RAFT-STATUS"); err != nil {
			return nil, err
		}
		raft := toFields(v)
		members, _ := v.Lookup("members")
		votes := func(m resp.Value) bool { return toFields(m)["id"] == s.ID && toFields(m)["voter"] == "yes" }
		s.Voter = raft["leader"] != "" && slices.ContainsFunc(members.Array, votes)
		s.Secret = raft["cluster-secret"] != "none"
	}
	s.Sets = sets
	return peers, nil
}

// sentinels asks the seeds, and every sentinel that any of them knows.
func (s *Session) sentinels(ctx context.Context) *plan.View {
	var queue []plan.Sentinel
	if own := s.host.Settings; len(own.Login.Sentinels) > 0 {
		queue = append(queue, plan.Sentinel{Addr: own.Login.Sentinels[0], ID: own.ID, Local: true})
	}
	for _, addr := range s.login.Sentinels {
		queue = append(queue, plan.Sentinel{Addr: addr, ID: s.host.Settings.Peers[addr]})
	}
	v := &plan.View{}
	known := func(next *plan.Sentinel) bool {
		return slices.ContainsFunc(v.Sentinels, func(s plan.Sentinel) bool { return s.Addr == next.Addr || (s.ID == next.ID && s.ID != "") })
	}
	for ; len(queue) > 0; queue = queue[1:] {
		next := queue[0]
		if known(&next) {
			continue
		}
		peers, err := readSentinel(ctx, s.d, &next)
		next.Err = explain(err, sentinelOptions)
		if !known(&next) { // it may have just told its ID
			v.Sentinels = append(v.Sentinels, next)
			queue = append(queue, peers...)
		}
	}
	return v
}

// observe is like sentinels, and also asks every data server that any sentinel knows.
func (s *Session) observe(ctx context.Context) *plan.View {
	v := s.sentinels(ctx)
	sets := map[string]string{} // by the server's address
	for _, sentinel := range v.Sentinels {
		for name, set := range sentinel.Sets {
			sets[set.Master] = name
			for _, r := range set.Replicas {
				sets[r.Addr] = name
			}
		}
	}
	for _, addr := range slices.Sorted(maps.Keys(sets)) {
		server := plan.Server{Addr: addr, Set: sets[addr]}
		server.Err = s.readServer(ctx, &server)
		v.Servers = append(v.Servers, server)
	}
	return v
}

// data sends a command to a server, with the credentials and the renamed commands of its set.
func (s *Session) data(ctx context.Context, server *plan.Server, command string, args ...any) (resp.Value, error) {
	master := s.host.Settings.Masters[server.Set]
	login := cmp.Or(s.given.Data, master.Login, s.login.Data)
	o := s.d.Access().Node
	o.Username, o.Password = login.User, login.Password
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	conn, err := client.Dial(ctx, "tcp", server.Addr, o)
	if err != nil {
		return resp.Value{}, explain(err, dataOptions)
	}
	defer conn.Close()
	v, err := conn.Do(ctx, append([]any{cmp.Or(master.Renamed[command], s.renamed[command], command)}, args...)...)
	return v, explain(err, dataOptions)
}

func (s *Session) readServer(ctx context.Context, server *plan.Server) error {
	v, err := s.data(ctx, server, "INFO")
	if err != nil {
		return err
	}
	f := fields(info.Map(v.Text()))
	major, _, _ := strings.Cut(f["redis_version"], ".")
	server.Major, _ = strconv.Atoi(major)
	server.Vedette = f["vedette_version"] != ""
	server.Cluster = f["cluster_enabled"] == "1"
	server.Parked = f["master_port"] == "0"
	server.Unit = s.unitOf(ctx, *server, f)
	config := fields{}
	for _, name := range []string{"proc-title-template", "requirepass", "masterauth"} {
		if v, err = s.data(ctx, server, "CONFIG", "GET", name); err != nil {
			return fmt.Errorf("CONFIG GET: %w", err)
		}
		maps.Copy(config, toFields(v))
	}
	server.Title = config["proc-title-template"]
	server.LacksMasterAuth = config["requirepass"] != "" && config["masterauth"] == ""
	return nil
}

// unitOf returns the local unit that runs the server with the INFO fields f, or "". Process IDs repeat on other hosts.
func (s *Session) unitOf(ctx context.Context, server plan.Server, f fields) string {
	i := slices.IndexFunc(s.host.Services, func(u plan.Service) bool { return !u.IsSentinel() && strconv.Itoa(u.PID) == f["process_id"] })
	if i < 0 {
		return ""
	}
	if host, _, _ := net.SplitHostPort(server.Addr); !service.IsLocal(ctx, host) { // it may be behind NAT
		server.Addr = net.JoinHostPort("127.0.0.1", f["tcp_port"])
		if v, err := s.data(ctx, &server, "INFO", "server"); err != nil || info.Map(v.Text())["run_id"] != f["run_id"] {
			return ""
		}
	}
	return s.host.Services[i].Name
}
