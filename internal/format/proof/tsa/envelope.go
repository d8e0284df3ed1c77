package tsa

import (
	"bytes"
	"crypto/x509"
	"errors"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"
)

// The library reads only the plainest form of CMS. Real authorities also write indefinite lengths, attribute certificates,
// CRLs and OCSP responses, and name the signer by its key identifier. No signature covers any of those, so this file
// rewrites the envelope for the library. It changes neither the content nor the signed attributes.

var errEnvelope = errors.New("it is not a CMS SignedData, or it is incomplete")

// maxDepth bounds the nesting of elements. Certificates inside OCSP responses reach about 15.
const maxDepth = 48

// definite returns one BER element with the shortest definite lengths, and with each octet string in one piece.
func definite(ber []byte) ([]byte, error) {
	in := cryptobyte.String(ber)
	t, content, ok := readBER(&in, 0)
	if !ok || !in.Empty() {
		return nil, errEnvelope
	}
	return element(t, content), nil
}

func element(t tag.Tag, parts ...[]byte) []byte {
	var b cryptobyte.Builder
	b.AddASN1(t, func(b *cryptobyte.Builder) {
		for _, part := range parts {
			b.AddBytes(part)
		}
	})
	return b.BytesOrPanic() // only a tag of several bytes could fail, and readBER refuses those
}

// readBER follows X.690 section 8.1.
func readBER(in *cryptobyte.String, depth int) (t tag.Tag, content []byte, ok bool) {
	const indefinite, longTag = 0x80, 0x1f
	var first uint8
	if depth > maxDepth || !in.ReadUint8((*uint8)(&t)) || t&longTag == longTag || !in.ReadUint8(&first) {
		return t, nil, false
	}
	body := in
	if first != indefinite {
		if body = new(cryptobyte.String); !in.ReadBytes((*[]byte)(body), readLength(in, first)) {
			return t, nil, false
		}
	}
	if t != t.Constructed() {
		return t, *body, first != indefinite
	}
	pieces := t == tag.OCTET_STRING.Constructed()
	for first == indefinite || !body.Empty() {
		if first == indefinite && bytes.HasPrefix(*body, []byte{0, 0}) {
			body.Skip(2)
			break
		}
		inner, part, ok := readBER(body, depth+1)
		if !ok || pieces && inner != tag.OCTET_STRING {
			return t, nil, false
		}
		if !pieces {
			part = element(inner, part)
		}
		content = append(content, part...)
	}
	if pieces {
		t = tag.OCTET_STRING
	}
	return t, content, true
}

// readLength returns a definite length, or -1.
func readLength(in *cryptobyte.String, first uint8) (length int) {
	if first < 0x80 {
		return int(first)
	}
	for range first & 0x7f {
		var b uint8
		if !in.ReadUint8(&b) || length > MaxToken {
			return -1
		}
		length = length<<8 | int(b)
	}
	return length
}

func field(n int) tag.Tag { return tag.Tag(n).ContextSpecific().Constructed() }

// envelope is a token in the form that the library reads.
type envelope struct {
	der   []byte
	certs []*x509.Certificate
	// unread is why an X.509 certificate was left out. It matters only if the token then does not verify.
	unread error
}

// plainEnvelope follows RFC 5652 sections 3 and 5.1.
func plainEnvelope(ber []byte) (*envelope, error) {
	der, err := definite(ber)
	if err != nil {
		return nil, err
	}
	in := cryptobyte.String(der)
	var info, contentType, explicit, signed, digests, content, certs, signers cryptobyte.String
	if !in.ReadASN1(&info, tag.SEQUENCE) || !info.ReadASN1Element(&contentType, tag.OBJECT_IDENTIFIER) || !info.ReadASN1(&explicit, field(0)) ||
		!explicit.ReadASN1(&signed, tag.SEQUENCE) || !signed.SkipASN1(tag.INTEGER) || !signed.ReadASN1Element(&digests, tag.SET) ||
		!signed.ReadASN1Element(&content, tag.SEQUENCE) || !signed.ReadOptionalASN1(&certs, nil, field(0)) || !signed.SkipOptionalASN1(field(1)) ||
		!signed.ReadASN1(&signers, tag.SET) || !signed.Empty() || !explicit.Empty() || !info.Empty() {
		return nil, errEnvelope
	}
	e := &envelope{}
	kept := e.readCertificates(certs)
	signer, err := e.plainSigner(signers)
	if err != nil {
		return nil, err
	}
	e.der = element(tag.SEQUENCE, contentType, element(field(0), element(tag.SEQUENCE,
		element(tag.INTEGER, []byte{3}), digests, content, element(field(0), kept...), element(tag.SET, signer))))
	return e, nil
}

func (e *envelope) readCertificates(in cryptobyte.String) (kept [][]byte) {
	var der cryptobyte.String
	var t tag.Tag
	for in.ReadAnyASN1Element(&der, &t) {
		if t != tag.SEQUENCE { // another choice of CertificateChoices
			continue
		}
		if cert, err := x509.ParseCertificate(der); err == nil {
			e.certs, kept = append(e.certs, cert), append(kept, der)
		} else {
			e.unread = err
		}
	}
	return kept
}

// plainSigner returns the only SignerInfo, with its certificate named by issuer and serial number.
func (e *envelope) plainSigner(signers cryptobyte.String) ([]byte, error) {
	var signer, keyID cryptobyte.String
	if !signers.ReadASN1(&signer, tag.SEQUENCE) || !signers.Empty() { // RFC 3161 section 2.4.2
		return nil, errors.New("it must have exactly one signature")
	}
	var byKey bool
	if !signer.SkipASN1(tag.INTEGER) || !signer.ReadOptionalASN1(&keyID, &byKey, tag.Tag(0).ContextSpecific()) {
		return nil, errEnvelope
	}
	version := element(tag.INTEGER, []byte{1})
	if !byKey {
		return element(tag.SEQUENCE, version, signer), nil
	}
	i := slices.IndexFunc(e.certs, func(c *x509.Certificate) bool { return bytes.Equal(c.SubjectKeyId, keyID) })
	if i < 0 {
		return nil, errors.New("it does not include its signing certificate")
	}
	var serial cryptobyte.Builder
	serial.AddASN1BigInt(e.certs[i].SerialNumber)
	return element(tag.SEQUENCE, version, element(tag.SEQUENCE, e.certs[i].RawIssuer, serial.BytesOrPanic()), signer), nil
}
