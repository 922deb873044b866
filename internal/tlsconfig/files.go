package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"time"

	"golang.org/x/sys/unix"
)

// Files says where certificates and keys are and what is spoken. They are PEM.
type Files struct {
	Cert, Key, KeyPass                   string // the server's
	ClientCert, ClientKey, ClientKeyPass string // ours as a client; "": the server's
	CACert, CADir                        string // for both sides of a connection
	Protocols                            string // "TLSv1.2 TLSv1.3"; "": both
	Ciphers                              string // of TLS 1.2, a list in OpenSSL's form; "": Go's choice
	CipherSuites                         string // of TLS 1.3; "": all
	ClientAuth                           tls.ClientAuthType
	Sessions                             time.Duration // how long a client may take up a session again; 0: never
}

// material is what was read of the files at one time.
type material struct {
	server, client *tls.Config
	expires        time.Time // the first of our certificates to expire
	read           []stamp
	remarks        []string // what the files say and has no effect
}

// stamp tells whether a file has changed: its content, or the file that has its name.
type stamp struct {
	path         string
	inode        uint64
	changed      unix.Timespec // which no program can set, unlike the time of the last write
	device, size int64
}

func stampOf(path string) stamp {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil { // follows links: containers replace what a link points to
		return stamp{path: path}
	}
	return stamp{path, uint64(st.Ino), st.Ctim, int64(st.Dev), st.Size}
}

// read makes both configurations of the files.
func (f *Files) read() (*material, error) {
	m := &material{}
	m.stamp(f.Cert, f.Key, f.ClientCert, f.ClientKey) // before they are read: a later change is seen
	trusted, err := f.authorities()
	if err != nil {
		return nil, err
	}
	m.read = append(m.read, trusted.read...)
	own, err := readPair(f.Cert, f.Key, f.KeyPass, trusted.certs)
	if err != nil {
		return nil, err
	}
	m.expires = own.Leaf.NotAfter
	asClient := own
	if f.ClientCert != "" && f.ClientKey != "" {
		if asClient, err = readPair(f.ClientCert, f.ClientKey, f.ClientKeyPass, trusted.certs); err != nil {
			return nil, err
		}
		if end := asClient.Leaf.NotAfter; end.Before(m.expires) {
			m.expires = end
		}
	}
	base := &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: f.Sessions <= 0,
		DynamicRecordSizingDisabled: true} // which is for browsers: here a reply is of use when it is whole
	unspoken, level, err := f.speak(base)
	if err != nil {
		return nil, err
	}
	if err := longEnough(level, []*x509.Certificate{own.Leaf, asClient.Leaf}); err != nil {
		return nil, err
	}
	m.remarks = append(unspoken, trusted.remarks...)
	if (f.ClientCert == "") != (f.ClientKey == "") {
		m.remarks = append(m.remarks, "tls-client-cert-file and tls-client-key-file need each other: without both, links show the certificate of tls-cert-file")
	}
	trust := trusted.trust(level)
	m.server, m.client = base.Clone(), base.Clone()
	m.server.Certificates, m.server.ClientAuth, m.server.ClientCAs = []tls.Certificate{own}, f.ClientAuth, trust.all
	m.server.VerifyConnection = trust.client
	showAlways(m.client, &asClient)
	m.client.InsecureSkipVerify = true // VerifyConnection does, but for the name
	m.client.VerifyConnection = trust.server
	if f.Sessions > 0 {
		endSessions(m.server, f.Sessions)
		m.client.ClientSessionCache = tls.NewLRUClientSessionCache(0)
	}
	return m, nil
}

func (m *material) stamp(paths ...string) {
	for _, path := range paths {
		if path != "" {
			m.read = append(m.read, stampOf(path))
		}
	}
}

// showAlways has a client show its certificate to whoever asks for one. Go would keep it back
// from a server that names other authorities, which could then say only that there is none.
func showAlways(c *tls.Config, own *tls.Certificate) {
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil }
}
