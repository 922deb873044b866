package config

import (
	"crypto/tls"
	"errors"
	"time"

	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// SentinelIdentity is like [Config.Identity], for a sentinel. With tls-cluster, sentinels authenticate
// each other by certificate, so client certificates are accepted even with tls-auth-clients no.
func (c *Config) SentinelIdentity() (*tlsconfig.Identity, error) {
	own := *c
	if own.TLS.Cluster && own.TLS.AuthClients == TLSAuthNo {
		own.TLS.AuthClients = TLSAuthOptional
	}
	return own.Identity()
}

// Identity loads the certificates configured by the tls-* directives.
func (c *Config) Identity() (*tlsconfig.Identity, error) {
	t := &c.TLS
	auth := map[TLSAuthClients]tls.ClientAuthType{
		TLSAuthYes: tls.RequireAndVerifyClientCert, TLSAuthOptional: tls.VerifyClientCertIfGiven,
	}[t.AuthClients]
	sessions := time.Duration(t.SessionCacheTimeout) * time.Second
	if !t.SessionCaching {
		sessions = 0
	}
	switch {
	case t.CertFile == "":
		return nil, errors.New("No tls-cert-file configured!")
	case t.KeyFile == "":
		return nil, errors.New("No tls-key-file configured!")
	case t.CACertFile == "" && t.CACertDir == "" && (t.Cluster || t.Replication || auth != tls.NoClientCert):
		return nil, errors.New("Either tls-ca-cert-file or tls-ca-cert-dir must be specified when tls-cluster, tls-replication or tls-auth-clients are enabled!")
	}
	return tlsconfig.Open(tlsconfig.Files{
		Cert: t.CertFile, Key: t.KeyFile, KeyPass: t.KeyFilePass,
		ClientCert: t.ClientCertFile, ClientKey: t.ClientKeyFile, ClientKeyPass: t.ClientKeyFilePass,
		CACert: t.CACertFile, CADir: t.CACertDir, ClientAuth: auth, SessionTimeout: sessions,
		Protocols: t.Protocols, Ciphers: t.Ciphers, CipherSuites: t.CipherSuites,
	})
}
