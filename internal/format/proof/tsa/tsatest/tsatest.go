// Package tsatest is an RFC 3161 authority for tests. Its clock can be simulated, and it can be made to fail or lie.
// It is not for production: its keys exist only in memory, and it keeps no records.
package tsatest

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha1" // it only names a certificate
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"io"
	"math/big"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/notaryproject/tspclient-go"
	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"
)

// Authority is an [http.Handler] that issues tokens. It is safe for concurrent use.
type Authority struct {
	// Root is the certificate to trust. It is valid for 200 years.
	Root *x509.Certificate

	now     func() time.Time
	rootKey *ecdsa.PrivateKey

	mu     sync.Mutex
	cert   *x509.Certificate
	key    *ecdsa.PrivateKey
	serial int64
	lie    func(*tspclient.TSTInfo)
	down   bool
	legacy bool
}

// must is for calls that fail only if the program is wrong.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// New returns an authority with a clock. Its certificate is valid for a year.
func New(now func() time.Time) *Authority {
	a := &Authority{now: now, rootKey: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
	root := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "Test root"}, NotBefore: now().AddDate(0, 0, -1), NotAfter: now().AddDate(200, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	a.Root = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, root, root, &a.rootKey.PublicKey, a.rootKey))))
	a.Reissue(nil)
	return a
}

// Reissue gives the authority a new key, and a certificate that is valid for a year. If change is not nil, it can alter
// the certificate before it is signed.
func (a *Authority) Reissue(change func(*x509.Certificate)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.serial++
	cert := &x509.Certificate{
		SerialNumber: big.NewInt(1 + a.serial), Subject: pkix.Name{CommonName: "Test authority"},
		NotBefore: a.now().AddDate(0, 0, -1), NotAfter: a.now().AddDate(1, 0, 0), KeyUsage: x509.KeyUsageDigitalSignature,
		ExtraExtensions: []pkix.Extension{{
			Id: asn1.ObjectIdentifier{2, 5, 29, 37}, Critical: true, Value: must(asn1.Marshal([]asn1.ObjectIdentifier{{1, 3, 6, 1, 5, 5, 7, 3, 8}})),
		}},
	}
	if change != nil {
		change(cert)
	}
	a.key = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	a.cert = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, cert, a.Root, &a.key.PublicKey, a.rootKey))))
}

// CRL returns a revocation list of the root, which is valid from now on for some time. With revoked it lists the authority's
// present certificate.
func (a *Authority) CRL(valid time.Duration, revoked bool) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.serial++
	list := &x509.RevocationList{Number: big.NewInt(a.serial), ThisUpdate: a.now(), NextUpdate: a.now().Add(valid)}
	if revoked {
		list.RevokedCertificateEntries = []x509.RevocationListEntry{{SerialNumber: a.cert.SerialNumber, RevocationTime: a.now()}}
	}
	return must(x509.CreateRevocationList(rand.Reader, list, a.Root, a.rootKey))
}

// Lie lets change alter every token before it is signed. With nil the authority is honest again.
func (a *Authority) Lie(change func(*tspclient.TSTInfo)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lie = change
}

// SetDown makes the authority answer with status 503, or work again.
func (a *Authority) SetDown(down bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.down = down
}

// SetLegacy makes tokens name their certificate by SHA-1, as OpenSSL does by default, and not as in RFC 5816.
func (a *Authority) SetLegacy(legacy bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.legacy = legacy
}

func (a *Authority) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(io.LimitReader(r.Body, 4096))
	var request tspclient.Request
	if err != nil || request.UnmarshalBinary(body) != nil {
		http.Error(w, "not a time-stamp request", http.StatusBadRequest)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.down {
		http.Error(w, "down", http.StatusServiceUnavailable)
		return
	}
	a.serial++
	info := tspclient.TSTInfo{
		Version: 1, Policy: asn1.ObjectIdentifier{1, 2, 3, 4}, MessageImprint: request.MessageImprint,
		SerialNumber: big.NewInt(a.serial), GenTime: a.now().UTC(), Nonce: request.Nonce,
	}
	if a.lie != nil {
		a.lie(&info)
	}
	w.Header().Set("Content-Type", tspclient.MediaTypeTimestampReply)
	response := tspclient.Response{TimestampToken: asn1.RawValue{FullBytes: a.sign(must(asn1.Marshal(info)))}}
	_, _ = w.Write(must(response.MarshalBinary())) // the client notices a failure
}

// der encodes one element from its encoded parts.
func der(t tag.Tag, parts ...[]byte) []byte {
	var b cryptobyte.Builder
	b.AddASN1(t, func(b *cryptobyte.Builder) {
		for _, part := range parts {
			b.AddBytes(part)
		}
	})
	return b.BytesOrPanic()
}

func oid(arcs ...int) []byte { return must(asn1.Marshal(asn1.ObjectIdentifier(arcs))) }

// sign wraps a TSTInfo in CMS SignedData (RFC 5652).
func (a *Authority) sign(info []byte) []byte {
	const seq, set, octets = tag.SEQUENCE, tag.SET, tag.OCTET_STRING
	zero := tag.Tag(0).ContextSpecific().Constructed()
	tstInfo, sha := oid(1, 2, 840, 113549, 1, 9, 16, 1, 4), der(seq, oid(2, 16, 840, 1, 101, 3, 4, 2, 1))
	infoHash, certHash := sha256.Sum256(info), sha256.Sum256(a.cert.Raw)
	attributes := [][]byte{ // in DER order
		der(seq, oid(1, 2, 840, 113549, 1, 9, 3), der(set, tstInfo)),
		der(seq, oid(1, 2, 840, 113549, 1, 9, 4), der(set, der(octets, infoHash[:]))),
		der(seq, oid(1, 2, 840, 113549, 1, 9, 16, 2, 47), der(set, der(seq, der(seq, der(seq, der(octets, certHash[:])))))),
	}
	if name := sha1.Sum(a.cert.Raw); a.legacy {
		attributes[2] = der(seq, oid(1, 2, 840, 113549, 1, 9, 16, 2, 12), der(set, der(seq, der(seq, der(seq, der(octets, name[:]))))))
		slices.SortFunc(attributes, bytes.Compare)
	}
	digest := sha256.Sum256(der(set, attributes...))
	signer := der(seq, der(tag.INTEGER, []byte{1}), der(seq, a.cert.RawIssuer, must(asn1.Marshal(a.cert.SerialNumber))), sha, der(zero, attributes...),
		der(seq, oid(1, 2, 840, 10045, 4, 3, 2)), der(octets, must(ecdsa.SignASN1(rand.Reader, a.key, digest[:]))))
	signed := der(seq, der(tag.INTEGER, []byte{3}), der(set, sha), der(seq, tstInfo, der(zero, der(octets, info))), der(zero, a.cert.Raw), der(set, signer))
	return der(seq, oid(1, 2, 840, 113549, 1, 7, 2), der(zero, signed))
}
