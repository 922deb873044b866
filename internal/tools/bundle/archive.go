package bundle

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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
	Files map[string][]byte // has exactly the names of fileNames
}

func fileNames() []string {
	return []string{ManifestFile, ServerConf, SentinelConf, ProfileFile, CAFile, HostCertFile, string(reference.ServerAdmin), string(reference.SentinelAdmin), string(reference.Dashboard)}
}

// maxBundleBytes is far above the size of any bundle, and turns a wrong file into an error.
const maxBundleBytes = 4 << 20

// Read reads a bundle. It accepts only the expected files, so no name in the archive becomes a path.
func Read(r io.Reader) (b *Bundle, err error) {
	b = &Bundle{Files: map[string][]byte{}}
	for archive := tar.NewReader(io.LimitReader(r, maxBundleBytes)); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if h.Typeflag == tar.TypeDir {
			continue
		}
		if h.Typeflag != tar.TypeReg || h.Size > maxBundleBytes || !slices.Contains(fileNames(), h.Name) {
			return nil, fmt.Errorf("unexpected entry %q", h.Name)
		}
		if b.Files[h.Name], err = io.ReadAll(archive); err != nil {
			return nil, err
		}
	}
	for _, name := range fileNames() {
		if len(b.Files[name]) == 0 {
			return nil, fmt.Errorf("%s is missing", name)
		}
	}
	if b.Manifest, err = ParseManifest(b.Files[ManifestFile]); err != nil {
		return nil, fmt.Errorf("%s: %w", ManifestFile, err)
	}
	return b, nil
}

func (b *Bundle) archive(now time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range fileNames() {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(b.Files[name])), ModTime: now}); err != nil {
			return nil, err
		}
		if _, err := w.Write(b.Files[name]); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
