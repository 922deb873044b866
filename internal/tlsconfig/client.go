package tlsconfig

import (
	"crypto/tls"
	"errors"
	"sync/atomic"
)

// ClientOptions holds the TLS options of a command-line client.
type ClientOptions struct {
	Files             // CACert or CADir; Cert and Key if the servers ask for a certificate
	ServerName string // if set, sent as SNI and verified against the server's certificate
	Insecure   bool   // skip certificate verification
}

// ClientConfig returns a TLS client configuration. If CAs are configured, it accepts any certificate
// they signed, and checks the name only if ServerName is set. Otherwise it uses the system roots and
// verifies the host name.
func ClientConfig(o ClientOptions) (*tls.Config, error) {
	return new(loadedConfig).loadClient(o)
}

// ClientCache repeats the last result of [ClientConfig] until an option or a file changes, because parsing the files is
// costly. It is safe for concurrent use. A nil ClientCache always reads the files.
type ClientCache struct{ last atomic.Pointer[cachedClient] }

type cachedClient struct {
	loadedConfig
	options ClientOptions
}

// Config returns a configuration that the caller may modify.
func (c *ClientCache) Config(o ClientOptions) (_ *tls.Config, err error) {
	if c == nil {
		return ClientConfig(o)
	}
	last := c.last.Load()
	if last == nil || last.options != o || last.isOutdated() {
		last = &cachedClient{options: o}
		if last.client, err = last.loadClient(o); err != nil {
			return nil, err
		}
		c.last.Store(last)
	}
	return last.client.Clone(), nil
}

// loadClient implements [ClientConfig], and adds the stamps of its files to m.
func (m *loadedConfig) loadClient(o ClientOptions) (*tls.Config, error) {
	m.stamp(o.Cert, o.Key)
	conf := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: o.ServerName, InsecureSkipVerify: o.Insecure}
	if (o.Cert == "") != (o.Key == "") {
		return nil, errors.New("a certificate and its key must be given together")
	}
	cas, err := o.loadCAs()
	if err != nil {
		return nil, err
	}
	m.stamps = append(m.stamps, cas.stamps...)
	if len(cas.certs) == 0 && o.CADir != "" {
		return nil, cas.noCAError(o.CADir)
	}
	if o.Cert != "" {
		own, err := readKeyPair(o.Cert, o.Key, o.KeyPass, cas.certs)
		if err != nil {
			return nil, err
		}
		alwaysPresentCert(conf, &own)
	}
	if len(cas.certs) == 0 || o.Insecure {
		return conf, nil
	}
	trust := cas.newVerifier(0)
	conf.InsecureSkipVerify = true // VerifyConnection verifies instead
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		err := trust.verifyServer(s)
		if err == nil && o.ServerName != "" {
			err = s.PeerCertificates[0].VerifyHostname(o.ServerName)
		}
		return err
	}
	return conf, nil
}
