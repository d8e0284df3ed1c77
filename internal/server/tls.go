package server

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"sync"
	"time"

	"graven/internal/server/safeguards"
	"graven/internal/util/textfile"
)

// TLSFiles are the PEM files of a TLS server. They are read again when they change, so a
// certificate can be renewed without a restart.
type TLSFiles struct {
	Cert, Key string
	// ClientCAs are the authorities whose certificates clients may show instead of a token;
	// empty: none.
	ClientCAs string
	// Report hears why files that have changed are not taken: the old ones stay in use. Nil:
	// nobody does.
	Report func(error)
	// AllowTLS12 also accepts TLS 1.2, with forward secrecy and authenticated encryption only.
	AllowTLS12 bool
}

// lookAgain is how long files are taken as they were read.
var lookAgain = time.Second // less in tests

// Config makes the configuration of a server that speaks TLS 1.3, and nothing older unless AllowTLS12 is set.
func (f TLSFiles) Config() (*tls.Config, error) {
	c, _, err := f.Reloadable()
	return c, err
}

// Reloadable is like [TLSFiles.Config]. The function that it returns reads the files at once, even if their times and sizes
// are unchanged. If that fails, the old ones stay in use. It is safe for concurrent use.
func (f TLSFiles) Reloadable() (c *tls.Config, reload func() error, err error) {
	r, err := f.Load()
	if err != nil {
		return nil, nil, err
	}
	return r.Config(), r.Reload, nil
}

// Load reads the files for the first time.
func (f TLSFiles) Load() (r *TLS, err error) {
	r = &TLS{files: f}
	if r.now, r.clientsUntil, err = r.load(); err != nil {
		return nil, err
	}
	return r, nil
}

// TLS holds what [TLSFiles] said when they were last read. It is safe for concurrent use.
type TLS struct {
	files TLSFiles

	mu           sync.Mutex
	now          *tls.Config
	clientsUntil time.Time // when the last of the client CAs expires
	renewed      bool      // the certificate has replaced one that expired earlier
	failure      error     // of the last reload
	looked       time.Time
	stamp        string // of the files that were read last
	told         string // why they are not taken
}

// Config returns a configuration that follows the files.
func (r *TLS) Config() *tls.Config {
	c := r.current().Clone()
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return r.current(), nil }
	return c
}

// Reload reads the files at once. If that fails, the old ones stay in use.
func (r *TLS) Reload() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.replace()
}

// Certificates describes those in use, for [Options.Certificates]. Once the server's has been renewed, its end is reported
// only in the last quarter of its life, so that short-lived ones raise no constant alarm.
func (r *TLS) Certificates() (all []safeguards.Certificate) {
	r.current()
	r.mu.Lock()
	defer r.mu.Unlock()
	if leaf := r.now.Certificates[0].Leaf; leaf != nil {
		all = append(all, safeguards.Certificate{Name: "the TLS certificate", Expires: leaf.NotAfter, Err: r.failure})
		if r.renewed {
			all[0].Notice = leaf.NotAfter.Sub(leaf.NotBefore) / 4
		}
	}
	if !r.clientsUntil.IsZero() {
		all = append(all, safeguards.Certificate{Name: "the certificate of the clients' CA", Expires: r.clientsUntil})
	}
	return all
}

func (r *TLS) current() *tls.Config {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.looked) < lookAgain {
		return r.now
	}
	r.looked = time.Now()
	if stamp := r.stamps(); stamp != r.stamp {
		err := r.replace()
		if err == nil {
			return r.now
		}
		if text := err.Error(); r.files.Report != nil && text != r.told {
			r.files.Report(fmt.Errorf("the TLS files have changed but cannot be loaded, so the old ones stay in use: %w", err))
			r.told = text
		}
	}
	return r.now
}

// replace takes the files if they are usable. The caller holds r.mu.
func (r *TLS) replace() error {
	c, clientsUntil, err := r.load()
	if err == nil && !validNow(c) && validNow(r.now) {
		err = fmt.Errorf("TLS certificate %s has expired or is not valid yet", r.files.Cert)
	}
	if r.failure = err; err != nil {
		r.stamp = "" // they may become usable without a change
		return err
	}
	if was, is := r.now.Certificates[0].Leaf, c.Certificates[0].Leaf; was != nil && is != nil && is.NotAfter.After(was.NotAfter) {
		r.renewed = true
	}
	r.now, r.clientsUntil, r.told = c, clientsUntil, ""
	return nil
}

func validNow(c *tls.Config) bool {
	leaf, now := c.Certificates[0].Leaf, time.Now()
	return leaf != nil && !now.Before(leaf.NotBefore) && !now.After(leaf.NotAfter)
}

// stamps tells two states of the files apart.
func (r *TLS) stamps() (stamp string) {
	for _, name := range []string{r.files.Cert, r.files.Key, r.files.ClientCAs} {
		if info, err := os.Stat(name); err == nil {
			stamp += fmt.Sprint(info.ModTime().UnixNano(), info.Size(), ";")
		}
	}
	return stamp
}

func (r *TLS) load() (_ *tls.Config, clientsUntil time.Time, _ error) {
	r.stamp = r.stamps() // before the look: what changes meanwhile is read again
	pair, err := loadKeyPair(r.files.Cert, r.files.Key)
	if err != nil {
		return nil, clientsUntil, fmt.Errorf("TLS certificate %s with key %s: %w", r.files.Cert, r.files.Key, err)
	}
	c := &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13, NextProtos: []string{"h2", "http/1.1"}}
	if r.files.AllowTLS12 {
		c.MinVersion, c.CipherSuites = tls.VersionTLS12, []uint16{
			tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
			tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
			tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
		}
	}
	if r.files.ClientCAs == "" {
		return c, clientsUntil, nil
	}
	authorities, err := readPEM(r.files.ClientCAs)
	if err != nil {
		return nil, clientsUntil, err
	}
	c.ClientCAs, c.ClientAuth = x509.NewCertPool(), tls.VerifyClientCertIfGiven
	if !c.ClientCAs.AppendCertsFromPEM(authorities) {
		return nil, clientsUntil, fmt.Errorf("client CA file %s contains no certificate", r.files.ClientCAs)
	}
	return c, lastExpiry(authorities), nil
}

func lastExpiry(certificates []byte) (last time.Time) {
	for block, rest := pem.Decode(certificates); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && c.NotAfter.After(last) {
			last = c.NotAfter
		}
	}
	return last
}

// maxPEM bounds a PEM file, in bytes. A bundle of all public authorities has about 250 KiB.
const maxPEM = 4 << 20

func loadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := readPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// readPEM reads a PEM file in any form that package textfile accepts.
func readPEM(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := textfile.Read(f, maxPEM)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}
