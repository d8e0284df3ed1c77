package mesh

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"graven/internal/format/errreason"
	"graven/internal/util/private"
	"graven/internal/util/textfile"
)

// Identity is who this node is, and which authorities it believes when others say who they
// are. It is safe for concurrent use.
type Identity struct{ source *source }

// NewIdentity is an identity that stays as it is. All three are PEM; there may be several
// authorities.
func NewIdentity(cert, key, authorities []byte) (Identity, error) {
	return newIdentity(func() (material, error) {
		return material{string(cert), string(key), string(authorities)}, nil
	})
}

// LoadIdentity is an identity in three PEM files. They are read for each connection, so new
// certificates and authorities need no restart; as long as what is there is of no use, the old
// stays. A key that others than its owner may read is refused.
func LoadIdentity(certFile, keyFile, caFile string) (Identity, error) {
	return newIdentity(func() (m material, err error) {
		if m.cert, err = readFile(certFile, false); err != nil {
			return m, fmt.Errorf("the node's certificate: %w", err)
		}
		if m.key, err = readFile(keyFile, true); err != nil {
			return m, fmt.Errorf("the node's key: %w", err)
		}
		if m.authorities, err = readFile(caFile, false); err != nil {
			return m, fmt.Errorf("the cluster's CA certificates: %w", err)
		}
		return m, nil
	})
}

// Name is the node's name, as its certificate says.
func (i Identity) Name() string {
	c, _ := i.source.current()
	return c.name
}

// Expires is when the certificate ends. Without a new one the node is alone from then on, as
// soon as its connections end.
func (i Identity) Expires() time.Time {
	c, _ := i.source.current()
	return c.pair.Leaf.NotAfter
}

// material is what an identity is made of, as PEM.
type material struct{ cert, key, authorities string }

// credentials are material that was read and fits together. They never change.
type credentials struct {
	pair        tls.Certificate
	name        string
	authorities *x509.CertPool
	roots       []*x509.Certificate // the same
}

// source gives the newest credentials.
type source struct {
	read func() (material, error)

	mu   sync.Mutex
	from material     // what now was made of
	now  *credentials // never nil
	node NodeID       // if not 0, new material must be fit for this node; see Options.CheckRenewals
}

func newIdentity(read func() (material, error)) (Identity, error) {
	from, err := read()
	if err != nil {
		return Identity{}, err
	}
	now, err := from.parse()
	if err != nil {
		return Identity{}, err
	}
	return Identity{&source{read: read, from: from, now: now}}, nil
}

// current returns the newest credentials that are of use. The error says why there are newer
// ones that are not.
func (s *source) current() (*credentials, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.reload(); err == nil {
		return s.now, nil
	}
	return s.reload() // the files may have been swapped between two of the reads
}

// reload is one attempt of current. The caller holds s.mu.
func (s *source) reload() (*credentials, error) {
	from, err := s.read() // all bytes: times and sizes of files do not always tell
	if err != nil || from == s.from {
		return s.now, err
	}
	now, err := from.parse()
	if err == nil && s.node != 0 {
		err = now.canReplace(s.now, s.node)
	}
	if err != nil { // one of two files may be new already
		return s.now, err
	}
	s.from, s.now = from, now
	return now, nil
}

func (m material) parse() (*credentials, error) {
	pair, err := tls.X509KeyPair([]byte(m.cert), []byte(m.key))
	if err != nil {
		return nil, fmt.Errorf("the node's certificate and key: %w", err)
	}
	name, err := nodeName(pair.Leaf)
	if err != nil {
		return nil, err
	}
	c := &credentials{pair: pair, name: name, authorities: x509.NewCertPool()}
	if !c.authorities.AppendCertsFromPEM([]byte(m.authorities)) {
		return nil, errors.New("the cluster's CA certificates: no certificate found")
	}
	for block, rest := pem.Decode([]byte(m.authorities)); block != nil; block, rest = pem.Decode(rest) {
		if root, err := x509.ParseCertificate(block.Bytes); err == nil {
			c.roots = append(c.roots, root)
		}
	}
	return c, nil
}

// server is how a peer is received. Sessions are not resumed: that would skip the look at his
// certificate, and at what is trusted by now.
func (c *credentials) server() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{"h2"},
		Certificates:           []tls.Certificate{c.pair},
		ClientAuth:             tls.RequireAndVerifyClientCert,
		ClientCAs:              c.authorities,
		SessionTicketsDisabled: true,
	}
}

// client is how a peer is called.
func (c *credentials) client(to Peer) *tls.Config {
	name := to.Name
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: []string{"h2"},
		RootCAs:    c.authorities,
		ServerName: name,
		// Shown even to who seems not to want it: his log should say what is wrong with it.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.pair, nil },
		// A DNS name may be there because some host is called so; only the URI says who it is.
		VerifyConnection: func(s tls.ConnectionState) error {
			if got, err := nodeName(s.PeerCertificates[0]); err != nil {
				return err
			} else if got != name {
				return fmt.Errorf("the certificate belongs to node %s, not to %s: check the address", got, name)
			}
			return checkID(s.PeerCertificates[0], to.ID, to.Bound)
		},
	}
}

// maxPEM bounds a PEM file, in bytes.
const maxPEM = 16 << 20

// readFile reads a file whole, and a secret only if it is one.
func readFile(name string, secret bool) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	if secret && private.Exposed(name, info) != 0 {
		return "", errreason.ExposedFile.Errorf("%s can be read or written by other users (%v); run chmod 600 on it", name, info.Mode().Perm())
	}
	text, err := textfile.Read(f, maxPEM)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return string(text), nil
}
