package tsa

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/notaryproject/tspclient-go"
	"github.com/notaryproject/tspclient-go/pki"
	tag "golang.org/x/crypto/cryptobyte/asn1"

	"graven/internal/format/proof/tsa/tsatest"
)

func TestHonestToken(t *testing.T) {
	onBothPaths(t, func(t *testing.T, a *tsatest.Authority) {
		token := must(ask(a))
		if !token.Time.Equal(start) || token.Hash != crypto.SHA256 || !bytes.Equal(token.Digest, digest[:]) {
			t.Errorf("the token says %v, %v, %x", token.Time, token.Hash, token.Digest)
		}
		expires := start.AddDate(1, 0, 0)
		chain, err := token.Verify([]*x509.Certificate{newAuthority(false).Root, a.Root}, expires)
		if err != nil || len(chain) != 2 || chain.Name() != "CN=Test authority" || !chain.Expires().Equal(expires) {
			t.Fatalf("the chain is %v, %v", chain, err)
		}
		_, err = token.Verify([]*x509.Certificate{a.Root}, expires.Add(time.Second))
		refused(t, err, "expired at 2031-01-15T12:00:00Z")
	})
}

func TestLies(t *testing.T) {
	type info = tspclient.TSTInfo
	for name, c := range map[string]struct {
		lie func(*info)
		why string
	}{
		"another nonce":   {func(i *info) { i.Nonce = new(big.Int).Add(i.Nonce, big.NewInt(1)) }, "its nonce"},
		"no nonce":        {func(i *info) { i.Nonce = nil }, "its nonce"},
		"another imprint": {func(i *info) { i.MessageImprint.HashedMessage[31] ^= 1 }, "its imprint is not"},
		"another hash":    {func(i *info) { i.MessageImprint.HashAlgorithm.Algorithm = HashID(crypto.SHA512) }, "its imprint has 32 bytes"},
		"SHA-1":           {func(i *info) { i.MessageImprint.HashAlgorithm.Algorithm = asn1.ObjectIdentifier{1, 3, 14, 3, 2, 26} }, "is not SHA-256"},
		"another policy":  {func(i *info) { i.Policy = asn1.ObjectIdentifier{1, 2, 3, 5} }, "its policy is 1.2.3.5"},
		"version 2":       {func(i *info) { i.Version = 2 }, "its version is 2"},
		"an extension":    {func(i *info) { i.Extensions = []pkix.Extension{{Id: asn1.ObjectIdentifier{1, 2, 9}, Critical: true}} }, "critical extension 1.2.9"},
		"too early":       {func(i *info) { i.GenTime = start.AddDate(0, 0, -2) }, "expired or is not yet valid"},
		"too late":        {func(i *info) { i.GenTime = start.AddDate(1, 0, 1) }, "expired or is not yet valid"},
	} {
		t.Run(name, func(t *testing.T) {
			onBothPaths(t, func(t *testing.T, a *tsatest.Authority) {
				a.Lie(c.lie)
				token, err := ask(a)
				if err == nil {
					_, err = verify(token.DER, a.Root)
				}
				refused(t, err, c.why)
			})
		})
	}
}

func TestUnfitCertificates(t *testing.T) {
	stamping, server := asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 3, 8}, asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 3, 1}
	usages := func(ids ...asn1.ObjectIdentifier) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.ExtraExtensions[0].Value = must(asn1.Marshal(ids)) }
	}
	for name, c := range map[string]struct {
		change func(*x509.Certificate)
		why    string
	}{
		"no extended key usage": {func(c *x509.Certificate) { c.ExtraExtensions = nil }, "extended key usage"},
		"not critical":          {func(c *x509.Certificate) { c.ExtraExtensions[0].Critical = false }, "critical"},
		"another usage":         {usages(server), "key usage"},
		"any usage":             {usages(asn1.ObjectIdentifier{2, 5, 29, 37, 0}), "extended key usage"},
		"a second usage":        {usages(stamping, server), "extended key usage"},
		"an unknown usage":      {usages(stamping, asn1.ObjectIdentifier{1, 2, 9}), "extended key usage"},
		"no signatures":         {func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageKeyAgreement }, "does not allow signatures"},
		"expired":               {func(c *x509.Certificate) { c.NotAfter = start.Add(-time.Second) }, "expired"},
	} {
		t.Run(name, func(t *testing.T) {
			onBothPaths(t, func(t *testing.T, a *tsatest.Authority) {
				a.Reissue(c.change)
				_, err := verify(must(ask(a)).DER, a.Root)
				refused(t, err, c.why)
			})
		})
	}
}

func TestWrongRoot(t *testing.T) {
	onBothPaths(t, func(t *testing.T, a *tsatest.Authority) {
		token := must(ask(a))
		_, err := verify(token.DER, newAuthority(false).Root) // it has the same name
		refused(t, err, "unknown authority")
		_, err = verify(token.DER)
		refused(t, err, "unknown authority")
	})
}

// A root that was issued again for the same key gives two chains. The order of the roots must not decide the expiry.
func TestChainThatExpiresLast(t *testing.T) {
	onBothPaths(t, func(t *testing.T, a *tsatest.Authority) {
		brief, key := *a.Root, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
		brief.NotAfter = start.AddDate(0, 1, 0)
		issuer := &x509.Certificate{Subject: pkix.Name{CommonName: "Another root"}}
		old := must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, &brief, issuer, a.Root.PublicKey, key))))
		token := must(ask(a))
		for _, roots := range [][]*x509.Certificate{{old, a.Root}, {a.Root, old}} {
			if got := must(token.Verify(roots, start)).Expires(); !got.Equal(start.AddDate(1, 0, 0)) {
				t.Errorf("it expires at %v", got)
			}
		}
	})
}

// Parts of the envelope are not signed, so a changed token may verify. It must then say the same.
func TestChangedBytes(t *testing.T) {
	onBothPaths(t, func(t *testing.T, a *tsatest.Authority) {
		honest := must(ask(a))
		signer := honest.signed.SignerInfos[0]
		covered := make([]bool, len(honest.DER))
		for _, part := range [][]byte{honest.signed.Content, honest.signed.Certificates[0].Raw, signer.Signature, signer.SignedAttributes[1].Values.FullBytes} {
			for i := range part {
				covered[bytes.LastIndex(honest.DER, part)+i] = true
			}
		}
		for i := range honest.DER {
			changed := slices.Clone(honest.DER)
			changed[i] ^= 1 << (i % 8)
			token, err := verify(changed, a.Root)
			if err != nil {
				refused(t, err, "")
			} else if covered[i] || !bytes.Equal(token.signed.Content, honest.signed.Content) {
				t.Errorf("the token verifies after a change of byte %d", i)
			}
			_, err = Parse(honest.DER[:i])
			refused(t, err, "")
		}
	})
}

func TestAnswers(t *testing.T) {
	a := newAuthority(false)
	status := func(s pki.StatusInfo, withToken bool) http.Handler {
		return edited(a, func(body []byte) []byte {
			var r tspclient.Response
			_ = r.UnmarshalBinary(body)
			if r.Status = s; !withToken {
				r.TimestampToken = asn1.RawValue{}
			}
			return must(r.MarshalBinary())
		})
	}
	withText := element(tag.SEQUENCE, element(tag.SEQUENCE, element(tag.INTEGER, []byte{2}), element(tag.SEQUENCE, element(tag.UTF8String, []byte("no\ncredit é")))))
	badAlgorithm := asn1.BitString{Bytes: []byte{0x80}, BitLength: 1}
	for name, c := range map[string]struct {
		handler http.Handler
		why     string
	}{
		"granted with changes": {status(pki.StatusInfo{Status: pki.StatusGrantedWithMods}, true), ""},
		"granted without one":  {status(pki.StatusInfo{}, false), "invalid time-stamp token"},
		"rejected":             {status(pki.StatusInfo{Status: pki.StatusRejection, FailInfo: badAlgorithm}, false), "unrecognized or unsupported"},
		"rejected with text":   {edited(a, func([]byte) []byte { return withText }), `no\ncredit`},
		"waiting":              {status(pki.StatusInfo{Status: pki.StatusWaiting}, false), "refused the request"},
		"a web page":           {edited(a, func([]byte) []byte { return []byte("<html>\x1b") }), `begins with "<html>\x1b"`},
		"empty":                {edited(a, func([]byte) []byte { return nil }), "not an RFC 3161 response"},
		"truncated":            {edited(a, func(b []byte) []byte { return b[:len(b)-1] }), "not an RFC 3161 response"},
		"deep":                 {edited(a, func([]byte) []byte { return bytes.Repeat([]byte{0x30, 0x80}, 100_000) }), "not an RFC 3161 response"},
		"huge":                 {edited(a, func(b []byte) []byte { return append(b, make([]byte, MaxToken)...) }), "more than 262144 bytes"},
		"not found":            {http.NotFoundHandler(), "HTTP status 404"},
		"redirected":           {http.RedirectHandler("http://other.test/", http.StatusFound), `redirects to "http://other.test/"`},
	} {
		if _, err := ask(c.handler); (err == nil) != (c.why == "") || err != nil && !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: %v, want %q", name, err, c.why)
		}
	}
}

func TestReplayedAnswer(t *testing.T) {
	var first []byte
	replaying := edited(newAuthority(false), func(body []byte) []byte {
		if first == nil {
			first = body
		}
		return first
	})
	must(ask(replaying))
	_, err := ask(replaying)
	refused(t, err, "its nonce")
}

func TestParseCertificates(t *testing.T) {
	roots := []*x509.Certificate{newAuthority(false).Root, newAuthority(false).Root}
	text := string(EncodeCertificates(roots))
	for file, why := range map[string]string{
		text: "", "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"): "", "subject=Test root\n" + text: "", string(roots[0].Raw) + string(roots[1].Raw): "",
		"":                  "not a certificate",
		text[:len(text)-30]: "only 1 of its 2",
		strings.ReplaceAll(text, "CERTIFICATE", "PRIVATE KEY"): `it contains a "PRIVATE KEY"`,
	} {
		got, err := ParseCertificates([]byte(file))
		if why == "" && !slices.EqualFunc(got, roots, (*x509.Certificate).Equal) || why != "" && (err == nil || !strings.Contains(err.Error(), why)) {
			t.Errorf("%.40q gives %d certificates and %v, want %q", file, len(got), err, why)
		}
	}
}

func FuzzParse(f *testing.F) {
	a := newAuthority(false)
	for _, legacy := range []bool{false, true} {
		a.SetLegacy(legacy)
		der := must(ask(a)).DER
		f.Add(der)
		f.Add(indefinite(der))
	}
	f.Fuzz(func(t *testing.T, der []byte) {
		if token, err := verify(der, a.Root); err != nil {
			refused(t, err, "")
		} else if !token.Time.Equal(start) || !bytes.Equal(token.Digest, digest[:]) {
			t.Errorf("a token verifies that says %v and %x", token.Time, token.Digest)
		}
	})
}
