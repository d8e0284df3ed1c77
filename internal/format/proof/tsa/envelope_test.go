package tsa

import (
	"bytes"
	"crypto/x509"
	"slices"
	"testing"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"

	"graven/internal/format/proof/tsa/tsatest"
)

// split returns the tag of an element, its content, and the elements in that content.
func split(der cryptobyte.String) (t tag.Tag, content cryptobyte.String, parts [][]byte) {
	der.ReadAnyASN1(&content, &t)
	for rest := content; t == t.Constructed() && !rest.Empty(); {
		var part cryptobyte.String
		rest.ReadAnyASN1Element(&part, new(tag.Tag))
		parts = append(parts, part)
	}
	return t, content, parts
}

// indefinite encodes an element as a streaming encoder would: without lengths, and with long octet strings in pieces.
func indefinite(der []byte) []byte {
	t, content, parts := split(der)
	switch {
	case t == tag.OCTET_STRING && len(content) > 40:
		parts = [][]byte{element(t, content[:40]), element(t, content[40:])}
	case t != t.Constructed():
		return der
	default:
		for i := range parts {
			parts[i] = indefinite(parts[i])
		}
	}
	return slices.Concat([]byte{byte(t.Constructed()), 0x80}, slices.Concat(parts...), []byte{0, 0})
}

// The fields of a SignedData without CRLs.
const (
	versionField = iota
	_
	_
	certificatesField
	signersField
)

// reshaped lets change alter the fields of a token's SignedData.
func reshaped(der []byte, change func(fields [][]byte)) []byte {
	_, _, info := split(der)
	_, signed, _ := split(info[1])
	_, _, fields := split(signed)
	change(fields)
	return element(tag.SEQUENCE, info[0], element(field(0), element(tag.SEQUENCE, fields...)))
}

func TestEnvelopes(t *testing.T) {
	keyID, junk := []byte("a key id"), element(tag.SEQUENCE, element(tag.INTEGER, []byte{7}))
	byKey := func(id []byte) func([][]byte) {
		return func(f [][]byte) {
			_, signer, _ := split(f[signersField])
			_, _, parts := split(signer)
			parts[0], parts[1] = element(tag.INTEGER, []byte{3}), element(tag.Tag(0).ContextSpecific(), id)
			f[signersField] = element(tag.SET, element(tag.SEQUENCE, parts...))
		}
	}
	withCertificate := func(other []byte) func([][]byte) {
		return func(f [][]byte) {
			_, own, _ := split(f[certificatesField])
			f[certificatesField] = element(field(0), other, own)
		}
	}
	onBothPaths(t, func(t *testing.T, a *tsatest.Authority) {
		a.Reissue(func(c *x509.Certificate) { c.SubjectKeyId = keyID })
		honest := must(ask(a))
		for name, c := range map[string]struct {
			change func([][]byte)
			why    string
		}{
			"version 5":                 {func(f [][]byte) { f[versionField] = element(tag.INTEGER, []byte{5}) }, ""},
			"an attribute certificate":  {withCertificate(element(field(1), junk)), ""},
			"an unreadable certificate": {withCertificate(junk), ""},
			"revocation data": {func(f [][]byte) {
				f[signersField] = append(element(field(1), junk, element(field(1), junk)), f[signersField]...)
			}, ""},
			"a key identifier":       {byKey(keyID), ""},
			"another key identifier": {byKey([]byte("other")), "does not include its signing certificate"},
			"no certificate":         {func(f [][]byte) { f[certificatesField] = nil }, "signing certificate"},
			"only an unreadable one": {func(f [][]byte) { f[certificatesField] = element(field(0), junk) }, "one of its certificates cannot be read"},
			"no signature":           {func(f [][]byte) { f[signersField] = element(tag.SET) }, "exactly one signature"},
			"two signatures": {func(f [][]byte) {
				_, signer, _ := split(f[signersField])
				f[signersField] = element(tag.SET, signer, signer)
			}, "exactly one signature"},
		} {
			t.Run(name, func(t *testing.T) {
				der := reshaped(honest.DER, c.change)
				if token, err := verify(der, a.Root); c.why != "" {
					refused(t, err, c.why)
				} else if err != nil || !bytes.Equal(token.DER, der) || !token.Time.Equal(start) {
					t.Errorf("%+v, %v", token, err)
				}
			})
		}
	})
}

func TestIndefiniteLengths(t *testing.T) {
	onBothPaths(t, func(t *testing.T, a *tsatest.Authority) {
		var sent []byte
		token := must(ask(edited(a, func(body []byte) []byte {
			sent = body
			return indefinite(body)
		})))
		if !bytes.HasSuffix(sent, token.DER) {
			t.Error("the token was not converted to DER")
		}
		if _, err := verify(indefinite(token.DER), a.Root); err != nil {
			t.Error(err)
		}
	})
}
