package tlsconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Files holds the paths of PEM certificates and keys, and the TLS protocol settings.
type Files struct {
	Cert, Key, KeyPass                   string // server certificate
	ClientCert, ClientKey, ClientKeyPass string // for outgoing connections; defaults to the server certificate
	CACert, CADir                        string // used to verify both clients and servers
	Protocols                            string // "TLSv1.2 TLSv1.3"; empty means both
	Ciphers                              string // OpenSSL cipher list for TLS 1.2; empty means Go's defaults
	CipherSuites                         string // TLS 1.3 suites; empty means all
	ClientAuth                           tls.ClientAuthType
	SessionTimeout                       time.Duration // how long a session can be resumed; 0 disables resumption
}

// loadedConfig is the result of loading the files once.
type loadedConfig struct {
	server, client *tls.Config
	expires        time.Time // earliest expiry of the server and client certificates
	validFrom      time.Time // of the server certificate
	peerErr        error     // see [Identity.CheckAsPeer]
	stamps         []fileStamp
	warnings       []string // describe settings that are ignored
}

// fileStamp is the metadata used to detect that a file was modified or replaced.
type fileStamp struct {
	path         string
	inode        uint64
	changed      unix.Timespec // ctime, which unlike mtime cannot be set by a program
	device, size int64
}

func stampOf(path string) fileStamp {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil { // follows symlinks, since container mounts swap the target
		return fileStamp{path: path}
	}
	return fileStamp{path, uint64(st.Ino), st.Ctim, int64(st.Dev), st.Size}
}

// load reads the files and builds the server and client configurations.
func (f *Files) load() (*loadedConfig, error) {
	m := &loadedConfig{}
	m.stamp(f.Cert, f.Key, f.ClientCert, f.ClientKey) // stat before reading, so a concurrent change is not missed
	trusted, err := f.loadCAs()
	if err != nil {
		return nil, err
	}
	m.stamps = append(m.stamps, trusted.stamps...)
	own, err := readKeyPair(f.Cert, f.Key, f.KeyPass, trusted.certs)
	if err != nil {
		return nil, err
	}
	m.validFrom, m.expires = own.Leaf.NotBefore, own.Leaf.NotAfter
	asClient := own
	if f.ClientCert != "" && f.ClientKey != "" {
		if asClient, err = readKeyPair(f.ClientCert, f.ClientKey, f.ClientKeyPass, trusted.certs); err != nil {
			return nil, err
		}
		if end := asClient.Leaf.NotAfter; end.Before(m.expires) {
			m.expires = end
		}
	}
	base := &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: f.SessionTimeout <= 0,
		DynamicRecordSizingDisabled: true} // small TLS records help browsers, but Redis clients need the whole reply
	ignored, level, err := f.applyProtocolSettings(base)
	if err != nil {
		return nil, err
	}
	if err := checkKeySizes(level, []*x509.Certificate{own.Leaf, asClient.Leaf}); err != nil {
		return nil, err
	}
	m.warnings = append(ignored, trusted.warnings...)
	if (f.ClientCert == "") != (f.ClientKey == "") {
		m.warnings = append(m.warnings, "tls-client-cert-file and tls-client-key-file must be set together; outgoing connections use tls-cert-file instead")
	}
	trust := trusted.newVerifier(level)
	if len(trusted.certs) > 0 && trust.lacksIssuer(&own) && trust.lacksIssuer(&asClient) {
		m.peerErr = fmt.Errorf("its TLS certificate %s is not signed by a CA in %s, so it would reject peers with the same issuer", f.Cert, cmp.Or(f.CACert, f.CADir))
	}
	if uses := asClient.Leaf.ExtKeyUsage; f.ClientAuth != tls.NoClientCert && len(uses) > 0 &&
		!slices.Contains(uses, x509.ExtKeyUsageClientAuth) && !slices.Contains(uses, x509.ExtKeyUsageAny) {
		m.peerErr = fmt.Errorf("its TLS certificate %s lacks the key usage clientAuth, so peers reject its connections", cmp.Or(f.ClientCert, f.Cert))
	}
	m.server, m.client = base.Clone(), base.Clone()
	m.server.Certificates, m.server.ClientAuth, m.server.ClientCAs = []tls.Certificate{own}, f.ClientAuth, trust.all
	m.server.VerifyConnection = trust.verifyClient
	alwaysPresentCert(m.client, &asClient)
	m.client.InsecureSkipVerify = true // VerifyConnection verifies everything except the host name
	m.client.VerifyConnection = trust.verifyServer
	if f.SessionTimeout > 0 {
		limitTicketLifetime(m.server, f.SessionTimeout)
		m.client.ClientSessionCache = tls.NewLRUClientSessionCache(0)
	}
	return m, nil
}

func (m *loadedConfig) stamp(paths ...string) {
	for _, path := range paths {
		if path != "" {
			m.stamps = append(m.stamps, stampOf(path))
		}
	}
}

// isOutdated reports whether a file has changed since it was loaded.
func (m *loadedConfig) isOutdated() bool {
	return slices.ContainsFunc(m.stamps, func(s fileStamp) bool { return stampOf(s.path) != s })
}

// alwaysPresentCert makes a client send its certificate whenever one is requested. By default Go
// withholds it if the server lists other CAs, and the server then misleadingly reports a missing
// certificate.
func alwaysPresentCert(c *tls.Config, own *tls.Certificate) {
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil }
}
