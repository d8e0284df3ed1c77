package mesh

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// authorityYears is how long an authority lasts. It is changed sooner by replacing it.
	authorityYears = 20
	// clockSkew is how far the clocks of two nodes may differ when a certificate is new.
	clockSkew = time.Hour
	// nodePath, with a node's name behind it, is the URI that makes a certificate a node's.
	nodePath = "graven://cluster/node/"
	// idPath, followed by a node's id, is the URI that binds a certificate to that node.
	idPath = "graven://cluster/id/"
)

// NewAuthority makes the authority of a cluster: a certificate that all nodes trust, and the
// key, which only [Issue] needs and which is best kept away from the nodes. Both are PEM. The
// randomness must be fit for keys.
func NewAuthority(rand io.Reader, now time.Time, cluster [16]byte) (cert, key []byte, err error) {
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: fmt.Sprintf("Graven cluster %x", cluster)},
		NotBefore:             now.Add(-clockSkew),
		NotAfter:              now.AddDate(authorityYears, 0, 0),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	return sign(rand, template, template, nil)
}

// Issue makes the certificate and the key of a node, both PEM, with the certificate and the key
// of the authority. The name is what [Mesh.Set] of the others gets; lower-case letters,
// digits, hyphens and dots. Addresses are names and IP addresses under which other programs
// reach the node; its peers need none of them.
//
// The certificate is bound to id, so it is of no use to a later node of the same name. An id of 0 binds it to no id.
func Issue(rand io.Reader, now time.Time, authorityCert, authorityKey []byte, id NodeID, name string, addresses []string, validity time.Duration) (cert, key []byte, err error) {
	if err := CheckName(name); err != nil {
		return nil, nil, err
	}
	parent, signer, err := parseAuthority(authorityCert, authorityKey)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		NotBefore:   now.Add(-clockSkew),
		NotAfter:    now.Add(validity),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames:    []string{name},
		URIs:        []*url.URL{{Scheme: "graven", Host: "cluster", Path: "/node/" + name}},
	}
	if id != 0 {
		template.URIs = append(template.URIs, &url.URL{Scheme: "graven", Host: "cluster", Path: fmt.Sprint("/id/", id)})
	}
	if validity <= 0 || template.NotAfter.After(parent.NotAfter) {
		return nil, nil, fmt.Errorf("a certificate valid for %v from %v would outlast the CA, which expires on %v; request a shorter validity, or create a new CA", validity, now.UTC(), parent.NotAfter)
	}
	for _, a := range addresses {
		if ip := net.ParseIP(a); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else if !slices.Contains(template.DNSNames, a) {
			template.DNSNames = append(template.DNSNames, a)
		}
	}
	return sign(rand, template, parent, signer)
}

// ExtendAuthority returns a certificate for the same authority that lasts as long from now as a new
// one. Its name and key are unchanged, so either certificate verifies all nodes, and the nodes can
// get the new one in any order.
func ExtendAuthority(rand io.Reader, now time.Time, cert, key []byte) ([]byte, error) {
	old, signer, err := parseAuthority(cert, key)
	if err != nil {
		return nil, err
	}
	template := *old
	template.SerialNumber, template.NotBefore, template.NotAfter = nil, now.Add(-clockSkew), now.AddDate(authorityYears, 0, 0)
	der, err := x509.CreateCertificate(rand, &template, &template, signer.Public(), signer)
	if err != nil {
		return nil, fmt.Errorf("extending the CA certificate: %w", err)
	}
	_, others := pem.Decode(cert)
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), others...), nil
}

// ParseAuthority decodes what [NewAuthority] returned, and checks that the key is the certificate's.
func ParseAuthority(cert, key []byte) (*x509.Certificate, ed25519.PrivateKey, error) {
	parent, signer, err := parseAuthority(cert, key)
	if err == nil && !signer.Public().(ed25519.PublicKey).Equal(parent.PublicKey) {
		return nil, nil, errors.New("the CA key does not belong to the CA certificate")
	}
	return parent, signer, err
}

// sign makes a key and its certificate; one that signs itself if there is no signer.
func sign(rand io.Reader, template, parent *x509.Certificate, signer ed25519.PrivateKey) (cert, key []byte, err error) {
	public, private, err := ed25519.GenerateKey(rand)
	if err != nil {
		return nil, nil, fmt.Errorf("generating a key: %w", err)
	}
	if signer == nil {
		signer = private
	}
	der, err := x509.CreateCertificate(rand, template, parent, public, signer)
	if err != nil {
		return nil, nil, fmt.Errorf("creating a certificate for %q: %w", template.Subject.CommonName, err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), nil
}

func parseAuthority(cert, key []byte) (*x509.Certificate, ed25519.PrivateKey, error) {
	certBlock, _ := pem.Decode(cert)
	keyBlock, _ := pem.Decode(key)
	if certBlock == nil || keyBlock == nil {
		return nil, nil, errors.New("the CA certificate and key must be in PEM format, as NewAuthority returns them")
	}
	parent, err := x509.ParseCertificate(certBlock.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("the CA certificate: %w", err)
	}
	if !parent.IsCA {
		return nil, nil, fmt.Errorf("the certificate of %q is not a CA certificate", parent.Subject.CommonName)
	}
	secret, err := x509.ParsePKCS8PrivateKey(keyBlock.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("the CA key: %w", err)
	}
	signer, ok := secret.(ed25519.PrivateKey)
	if !ok {
		return nil, nil, fmt.Errorf("the CA key is a %T; expected Ed25519, as NewAuthority creates", secret)
	}
	return parent, signer, nil
}

// CheckName refuses what cannot be a DNS name, or could be taken for an IP address.
func CheckName(name string) error {
	ok := len(name) > 0 && len(name) <= 253 && name[0] >= 'a' && name[0] <= 'z'
	for label := range strings.SplitSeq(name, ".") {
		ok = ok && len(label) > 0 && len(label) <= 63 && label[0] != '-' && label[len(label)-1] != '-' &&
			strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
	}
	if !ok {
		return fmt.Errorf("node name %q: expected a letter first, then lower-case letters, digits, hyphens and dots, as in a DNS name", name)
	}
	return nil
}

// nodeName returns the name of the node whose certificate it is.
func nodeName(cert *x509.Certificate) (string, error) {
	var names []string
	for _, u := range cert.URIs {
		if name, ok := strings.CutPrefix(u.String(), nodePath); ok {
			names = append(names, name)
		}
	}
	if len(names) != 1 {
		return "", fmt.Errorf("the certificate of %q names %d nodes in URIs that begin with %s, expected one: issue it as a node certificate", cert.Subject.CommonName, len(names), nodePath)
	}
	if err := CheckName(names[0]); err != nil {
		return "", err
	}
	return names[0], nil
}

// boundID returns the node id that a certificate is bound to, or 0.
func boundID(cert *x509.Certificate) NodeID {
	for _, u := range cert.URIs {
		if text, ok := strings.CutPrefix(u.String(), idPath); ok {
			id, _ := strconv.ParseUint(text, 10, 64) // the authority wrote it
			return NodeID(id)
		}
	}
	return 0
}

// checkID refuses the certificate of another node with the same name.
func checkID(cert *x509.Certificate, id NodeID, required bool) error {
	if got := boundID(cert); got != id && (got != 0 || required) {
		return fmt.Errorf("the certificate of %q was not issued for node %d, but for another node of that name: use the ticket that was made when the node was added", cert.Subject.CommonName, id)
	}
	return nil
}
