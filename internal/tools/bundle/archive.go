package bundle

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/reference"
)

// Manifest is the content of ManifestFile.
type Manifest struct {
	Spec
	Host string `json:"host"` // the host that the bundle is for
}

// Self returns the host that the bundle is for.
func (m *Manifest) Self() Host { return m.Hosts[m.index(m.Host)] }

// ParseManifest parses and validates a ManifestFile.
func ParseManifest(text []byte) (m Manifest, err error) {
	if err := json.Unmarshal(text, &m); err != nil {
		return m, err
	}
	if err := m.Validate(); err != nil {
		return m, err
	}
	if m.index(m.Host) < 0 {
		return m, m.unknownHost(m.Host)
	}
	return m, nil
}

// Bundle is the content of one host's archive.
type Bundle struct {
	Manifest
	Files Archive // has exactly the names of hostFiles
}

func hostFiles() []string {
	return []string{ManifestFile, ServerConf, SentinelConf, ProfileFile, CAFile, HostCertFile, string(reference.ServerAdmin), string(reference.SentinelAdmin), string(reference.Dashboard)}
}

// Archive holds the files of a host's bundle or of the application bundle, by name.
type Archive map[string][]byte

// maxBundleBytes is far above the size of any bundle, and turns a wrong file into an error.
const maxBundleBytes = 4 << 20

// Read reads a bundle of either kind. It accepts only known files, so no name in the archive becomes a path.
func Read(r io.Reader) (Archive, error) {
	a, known := Archive{}, slices.Concat(hostFiles(), applicationFiles())
	for archive := tar.NewReader(io.LimitReader(r, maxBundleBytes)); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return a, nil
		} else if err != nil {
			return nil, err
		}
		if h.Typeflag == tar.TypeDir {
			continue
		}
		if h.Typeflag != tar.TypeReg || h.Size > maxBundleBytes || !slices.Contains(known, h.Name) {
			return nil, fmt.Errorf("unexpected entry %q", h.Name)
		}
		if a[h.Name], err = io.ReadAll(archive); err != nil {
			return nil, err
		}
	}
}

// Host returns the host's bundle that a holds.
func (a Archive) Host() (b *Bundle, err error) {
	if err := a.expect(hostFiles()); err != nil {
		return nil, err
	}
	b = &Bundle{Files: a}
	if b.Manifest, err = ParseManifest(a[ManifestFile]); err != nil {
		return nil, fmt.Errorf("%s: %w", ManifestFile, err)
	}
	return b, nil
}

// expect returns an error unless a has exactly the named files.
func (a Archive) expect(names []string) error {
	for _, name := range names {
		if len(a[name]) == 0 {
			return fmt.Errorf("%s is missing", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if !slices.Contains(names, name) {
			return fmt.Errorf("unexpected entry %q", name)
		}
	}
	return nil
}

func (a Archive) tar(now time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(a[name])), ModTime: now}); err != nil {
			return nil, err
		}
		if _, err := w.Write(a[name]); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
