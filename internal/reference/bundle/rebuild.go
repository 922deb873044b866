package bundle

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/reference"
)

// This file replaces all hosts of a deployment with new ones that start with the data of a backup.

// Rebuild is a rebuild that has been planned.
type Rebuild struct {
	// Bundles are those of the new hosts, without the data.
	Bundles []*Bundle
	// Warnings say where the new deployment differs from the one that was backed up.
	Warnings []string

	d *Directory
}

// PlanRebuild changes d, but none of its files, to a deployment of hosts with the users and settings in
// stored, which may be nil. Without hosts, the addresses stay.
func (d *Directory) PlanRebuild(hosts []Host, stored *desired.Export, now time.Time) (*Rebuild, error) {
	s, oldCount, hadTwoDataHosts := &d.Spec, len(d.Spec.Hosts), len(d.Spec.DataHosts()) == 2
	s.adoptCurrentRevision()
	s.AppliedRevision, s.Rebuild = s.Revision, randomHex(8)
	// The directory may be an old copy, whose serial number the application hosts have long passed.
	s.Serial = max(s.Serial+1, int(now.Unix()/60))
	if len(hosts) > 0 {
		retired := slices.Concat(s.Retired, s.HostNames())
		s.Hosts = slices.Clone(hosts)
		s.Retired = slices.DeleteFunc(retired, func(name string) bool { return s.index(name) >= 0 })
	}
	// Only the bundles with the data may start a master. Later ones would start an empty one.
	s.MarkRunning()
	if err := s.Validate(); err != nil {
		return nil, err
	}
	if _, err := d.addSecrets(); err != nil {
		return nil, err
	}
	p := planRebuild(s, d.Secrets, reference.NewSecrets(), stored)
	if stored != nil && stored.Quorum > 0 && stored.Quorum <= oldCount && len(s.Hosts) == oldCount {
		p.config.Quorum = stored.Quorum
	}
	if hadTwoDataHosts && len(s.DataHosts()) > 2 {
		s.SentinelSettings, p.config.ExtraSentinelLines = s.withoutWitnessDefault(s.SentinelSettings), s.withoutWitnessDefault(p.config.ExtraSentinelLines)
	}
	if len(s.DataHosts()) > 2 && p.config.Preference() == "consistency" {
		p.warnf("With no-loss-prefer consistency, writes may have only one copy. To require two: SENTINEL SET %s no-loss-prefer safety", s.Master)
	}
	d.Secrets = p.config.Secrets
	r, m := &Rebuild{Warnings: p.warnings, d: d}, Manifest{Spec: *s}
	m.Hosts = nil
	for _, h := range s.Hosts {
		m.Hosts = append(m.Hosts, Host{Name: h.Name, Zone: h.Zone, Witness: h.Witness})
	}
	for _, h := range m.Hosts {
		if m.Host, m.Seed = h.Name, &p.seed; h.Witness {
			m.Seed = nil
		}
		server, sentinel := m.confsOf(h, p.config)
		b, err := d.bundle(m, server, sentinel, now)
		if err != nil {
			return nil, err
		}
		r.Bundles = append(r.Bundles, b)
	}
	return r, nil
}

// PackData returns a temporary file in dir with an RDB file in the form that [Rebuild.Save] takes. replID
// is the replication ID with which the hosts start.
func PackData(dir, rdbPath, replID string) (*os.File, error) {
	in, err := os.Open(rdbPath)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	stat, err := in.Stat()
	if err != nil {
		return nil, err
	}
	out, err := os.CreateTemp(dir, "")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.Remove(out.Name()), packData(out, io.NewSectionReader(in, 0, stat.Size()), replID)); err != nil {
		out.Close()
		return nil, err
	}
	return out, nil
}

// Save writes the directory. If it is interrupted, some hosts have no bundle, none has an outdated one,
// and the rebuild can be planned again.
func (r *Rebuild) Save(data *os.File, now time.Time) error {
	d, s := r.d, &r.d.Spec
	stat, err := data.Stat()
	if err != nil {
		return err
	}
	files, err := d.render(now, false)
	if err != nil {
		return err
	}
	if err := d.keepReplaced(); err != nil {
		return err
	}
	for _, h := range s.Hosts {
		delete(files, s.bundleName(h.Name))
		d.stage(s.bundleName(h.Name), nil)
	}
	for name, value := range d.Secrets {
		if current, _ := d.OptionalFile(string(name)); passwords.Normalize(string(current)) != value {
			d.stage(string(name), []byte(value+"\n"))
		}
	}
	if err := d.update(files); err != nil {
		return err
	}
	for _, b := range r.Bundles {
		path := d.BundlePath(b.Host)
		err := atomicfile.Write(path, atomicfile.Options{Perm: 0o600, Temp: path + ".unfinished"}, func(f *os.File) error {
			w := bufio.NewWriterSize(f, 256<<10)
			var seed *io.SectionReader
			if b.Seed != nil {
				seed = io.NewSectionReader(data, 0, stat.Size())
			}
			return errors.Join(b.Files.writeTar(w, seed, now), w.Flush())
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// keepReplaced copies the description and the secrets that a rebuild replaces. They are needed if the old
// hosts turn out to be intact.
func (d *Directory) keepReplaced() (err error) {
	dir, files := path.Join("before-rebuild", strconv.Itoa(d.Spec.Serial)), map[string][]byte{}
	if files[specFile], err = d.OptionalFile(specFile); err != nil {
		return err
	}
	for name, value := range d.Secrets {
		if old, err := d.OptionalFile(string(name)); err != nil {
			return err
		} else if passwords.Normalize(string(old)) != value {
			files[string(name)] = old
		}
	}
	return writeFiles(d.File(dir), files)
}

// Responding returns the addresses at which a data server or sentinel of the deployment still runs.
// others names further hosts that it may have had.
func (d *Directory) Responding(ctx context.Context, others []string) []string {
	s := &d.Spec
	var mu sync.Mutex // guards found
	var wg sync.WaitGroup
	found := map[string]bool{}
	for _, host := range slices.Concat(s.HostNames(), s.Retired, others) {
		for _, port := range []int{s.Ports.Server, s.Ports.Sentinel} {
			wg.Go(func() {
				// A frozen process may resume, but the address of a retired host may have any use by now.
				if ours, silent := d.probe(ctx, Addr(host, port)); ours || silent && !slices.Contains(s.Retired, host) {
					mu.Lock()
					defer mu.Unlock()
					found[Addr(host, port)] = true
				}
			})
		}
	}
	wg.Wait()
	return slices.Sorted(maps.Keys(found))
}

// probe reports whether addr presents a certificate from the deployment's CA, even an expired one, or
// accepts a connection and stays silent. It needs no password, so no rotation can hide a host.
func (d *Directory) probe(ctx context.Context, addr string) (ours, silent bool) {
	conn, err := (&net.Dialer{Timeout: requestTimeout}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return false, false
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		c := s.PeerCertificates[0]
		ours = c.CheckSignatureFrom(d.ca.Certificate()) == nil || d.otherCA != nil && c.CheckSignatureFrom(d.otherCA) == nil
		return nil
	}}).HandshakeContext(ctx)
	return ours, errors.Is(err, context.DeadlineExceeded)
}

// HasSeed reports whether a host's bundle is from a rebuild, and holds data. That of a witness never does.
func (d *Directory) HasSeed(host string) bool {
	f, err := os.Open(d.BundlePath(host))
	if err != nil {
		return false
	}
	defer f.Close()
	_, data, _ := ReadUpToData(f)
	return data != nil
}
