package mesh

import (
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// warnBefore is how long before a certificate expires the warnings start.
const warnBefore = 30 * 24 * time.Hour

// Expiry says when a node's certificates expire.
type Expiry struct {
	Node      time.Time `json:"node"`
	Authority time.Time `json:"authority"` // the node's copy of the certificate that issued its own
}

// Warning describes what expires within 30 days of now, or has expired. It is empty if nothing does.
func (e Expiry) Warning(now time.Time) string {
	what, end := "certificate", e.Node
	if !e.Authority.IsZero() && e.Authority.Before(end) {
		what, end = "copy of the authority's certificate", e.Authority
	}
	verb := "expires"
	switch {
	case end.IsZero() || end.Sub(now) > warnBefore:
		return ""
	case end.Before(now):
		verb = "expired"
	}
	return fmt.Sprintf("its %s %s on %s; run graven cluster renew on its ticket", what, verb, end.UTC().Format("2006-01-02 15:04 MST"))
}

// Expiry returns when the certificates in use expire.
func (i Identity) Expiry() Expiry {
	c, _ := i.source.current()
	return c.expiry()
}

// Authorities returns the Ed25519 keys of the authorities that the node trusts.
func (i Identity) Authorities() (keys []ed25519.PublicKey) {
	i.source.mu.Lock()
	defer i.source.mu.Unlock()
	for _, root := range i.source.now.roots {
		if key, ok := root.PublicKey.(ed25519.PublicKey); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

func (c *credentials) expiry() Expiry {
	e := Expiry{Node: c.pair.Leaf.NotAfter}
	for _, root := range c.roots {
		if root.NotAfter.After(e.Authority) && c.pair.Leaf.CheckSignatureFrom(root) == nil {
			e.Authority = root.NotAfter
		}
	}
	return e
}

// canReplace returns an error if the peers that accept the old credentials of a node would refuse these.
func (c *credentials) canReplace(old *credentials, id NodeID) error {
	leaf := c.pair.Leaf
	if c.name != old.name {
		return fmt.Errorf("the new certificate is for node %s, but this is node %s", c.name, old.name)
	}
	if err := checkID(leaf, id, boundID(old.pair.Leaf) != 0); err != nil {
		return err
	}
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: c.authorities}); err != nil {
		return fmt.Errorf("the new certificate: %w", err)
	}
	if !slices.ContainsFunc(old.roots, func(root *x509.Certificate) bool { return leaf.CheckSignatureFrom(root) == nil }) {
		return fmt.Errorf("the new certificate is from %q, an authority that this node did not trust before", leaf.Issuer.CommonName)
	}
	return nil
}

// watchCertificates loads changed certificates without waiting for a handshake, and warns once a day
// before they expire. It returns when the mesh closes.
func (m *Mesh) watchCertificates() {
	beat := time.NewTicker(max(m.o.Quiet/2, 10*time.Millisecond))
	defer beat.Stop()
	var last *credentials
	var expiry Expiry
	var warned time.Time
	for {
		if c := m.credentials(); c != last {
			if expiry, warned = c.expiry(), (time.Time{}); last != nil {
				m.o.Logger.Warn("this node has loaded new certificates", "expires", expiry.Node)
			}
			last = c
		}
		if text := expiry.Warning(time.Now()); text != "" && time.Since(warned) >= 24*time.Hour {
			m.o.Logger.Warn("this node needs new certificates: " + text)
			warned = time.Now()
		}
		select {
		case <-beat.C:
		case <-m.ctx.Done():
			return
		}
	}
}
