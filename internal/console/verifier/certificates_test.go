package verifier

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"
	cryptoasn1 "golang.org/x/crypto/cryptobyte/asn1"
)

// This file encodes and signs certificates itself, because package x509 refuses to write invalid ones.

const derNull, derTrue = "\x05\x00", "\x01\x01\xff"

func der(tag byte, parts ...string) string {
	body := strings.Join(parts, "")
	return string([]byte{tag}) + derOf([]byte(body))[1:]
}

func derOf(v any) string              { return string(must(asn1.Marshal(v))) }
func sequence(parts ...string) string { return der(0x30, parts...) }
func oid(arcs ...int) string          { return derOf(asn1.ObjectIdentifier(arcs)) }
func pkcs(arcs ...int) string         { return oid(append([]int{1, 2, 840, 113549, 1}, arcs...)...) }

func hashID(h crypto.Hash) string {
	return sequence(oid(2, 16, 840, 1, 101, 3, 4, 2, 1+int(h-crypto.SHA256)), derNull)
}

// certKey is a key with one signature algorithm.
type certKey struct {
	signer          crypto.Signer
	options         crypto.SignerOpts
	algorithm, info string
}

func (k certKey) sign(message string) string {
	if _, isRSA := k.signer.(*rsa.PrivateKey); isRSA {
		return string(must(crypto.SignMessage(k.signer, rand.NewChaCha8([32]byte{}), []byte(message), k.options)))
	}
	return string(must(crypto.SignMessage(k.signer, nil, []byte(message), k.options)))
}

func newCertKey(signer crypto.Signer, options crypto.SignerOpts, algorithm ...string) certKey {
	return certKey{signer, options, sequence(algorithm...), string(must(x509.MarshalPKIXPublicKey(signer.Public())))}
}

func curveKey(curve elliptic.Curve, seed byte, h crypto.Hash, arcs ...int) certKey {
	scalar := append(make([]byte, (curve.Params().BitSize-1)/8), seed)
	return newCertKey(must(ecdsa.ParseRawPrivateKey(curve, scalar)), h, oid(append([]int{1, 2, 840, 10045, 4}, arcs...)...))
}

func fixedRSAKey() *rsa.PrivateKey {
	prime := func(fill byte) *big.Int {
		p := new(big.Int).SetBytes(bytes.Repeat([]byte{fill}, 64))
		for !p.ProbablyPrime(0) {
			p.Add(p, big.NewInt(2))
		}
		return p
	}
	p, q, one := prime(0xc5), prime(0xe7), big.NewInt(1)
	key := &rsa.PrivateKey{PublicKey: rsa.PublicKey{N: new(big.Int).Mul(p, q), E: 65537}, Primes: []*big.Int{p, q}}
	key.D = new(big.Int).ModInverse(big.NewInt(65537), new(big.Int).Mul(new(big.Int).Sub(p, one), new(big.Int).Sub(q, one)))
	key.Precompute()
	return key
}

// certKeys returns keys that are fast and valid, and keys of all other kinds.
func certKeys() (usual, unusual []certKey) {
	for seed := range byte(5) {
		usual = append(usual, curveKey(elliptic.P256(), 2+seed, crypto.SHA256, 3, 2))
	}
	key, edwards := fixedRSAKey(), ed25519.NewKeyFromSeed(make([]byte, 32))
	pss := func(h crypto.Hash, salt int) certKey {
		parameters := sequence(der(0xa0, hashID(h)), der(0xa1, sequence(pkcs(1, 8), hashID(h))), der(0xa2, derOf(salt)))
		return newCertKey(key, &rsa.PSSOptions{Hash: h, SaltLength: salt}, pkcs(1, 10), parameters)
	}
	typed := func(k certKey, algorithm string) certKey {
		k.info = sequence(sequence(algorithm), der(3, "\x00", string(x509.MarshalPKCS1PublicKey(&key.PublicKey))))
		return k
	}
	plain := newCertKey(key, crypto.SHA256, pkcs(1, 11), derNull)
	return usual, []certKey{
		plain, newCertKey(key, crypto.SHA512, pkcs(1, 13)), newCertKey(key, crypto.SHA1, pkcs(1, 5), derNull),
		pss(crypto.SHA256, 32), pss(crypto.SHA384, 48), pss(crypto.SHA256, 20),
		typed(pss(crypto.SHA256, 32), pkcs(1, 10)), typed(plain, pkcs(1, 10)), typed(plain, pkcs(1, 1)),
		curveKey(elliptic.P384(), 2, crypto.SHA384, 3, 3), curveKey(elliptic.P521(), 2, crypto.SHA512, 3, 4),
		curveKey(elliptic.P256(), 9, crypto.SHA512, 3, 4), curveKey(elliptic.P256(), 9, crypto.SHA1, 1),
		newCertKey(edwards, crypto.Hash(0), oid(1, 3, 101, 112)), newCertKey(edwards, crypto.Hash(0), oid(1, 3, 101, 112), derNull),
	}
}

// mutateDER changes one of the concatenated values or a value inside it, and keeps the enclosing lengths right.
func (d *dice) mutateDER(raw string) string {
	var values, bodies []string
	for in := cryptobyte.String(raw); !in.Empty(); {
		var body cryptobyte.String
		var tag cryptoasn1.Tag
		if !in.ReadAnyASN1(&body, &tag) {
			return d.mutateBytes(raw)
		}
		values, bodies = append(values, der(byte(tag), string(body))), append(bodies, string(body))
	}
	if len(values) == 0 {
		return derNull
	}
	i := d.IntN(len(values))
	value, body := values[i], bodies[i]
	switch {
	case d.IntN(5) == 0:
		retagged := der(pick[byte](d, 1, 2, 4, 0x0c, 0x12, 0x13, 0x14, 0x16, 0x1e, 0x30, 0x81, 0x86, 0x87, 0xa1), body)
		values[i] = pick(d, "", value+value, derNull+value, value+derNull, der(value[0]), retagged, retagged)
	case value[0] == 3 && strings.HasPrefix(body, "\x00\x30"): // an RSA key
		values[i] = der(3, "\x00", d.mutateDER(body[1:]))
	default:
		values[i] = der(value[0], d.mutateDER(body))
	}
	return strings.Join(values, "")
}

func (d *dice) mutateBytes(raw string) string {
	i := d.IntN(len(raw))
	changed := raw[:i] + string([]byte{raw[i] ^ 1<<d.IntN(8)}) + raw[i+1:]
	inserted := raw[:i] + pick(d, ".", "@", "%", ":", " ", "[", ".5", "\xff\xff\xff\xff\xff") + raw[i:]
	return pick(d, changed, changed, inserted, "\x00"+raw, raw[1:], raw[:i])
}

// stampToken returns an RFC 3161 token that the first of the certificates has signed.
func stampToken(key certKey, issuer, serial string, certificates []string) string {
	h := max(key.options.HashFunc(), crypto.SHA256)
	info := sequence(derOf(1), oid(1, 2, 3), sequence(hashID(crypto.SHA256), der(4, sum(""))), derOf(1), der(0x18, stampTime.Format("20060102150405Z")))
	digest := h.New()
	digest.Write([]byte(info))
	attributes := []string{
		sequence(pkcs(9, 3), der(0x31, pkcs(9, 16, 1, 4))),
		sequence(pkcs(9, 4), der(0x31, derOf(digest.Sum(nil)))),
		sequence(pkcs(9, 16, 2, 47), der(0x31, sequence(sequence(sequence(der(4, sum(certificates[0]))))))),
	}
	slices.Sort(attributes)
	signer := sequence(derOf(1), sequence(issuer, serial), hashID(h), der(0xa0, attributes...), key.algorithm, der(4, key.sign(der(0x31, attributes...))))
	content := sequence(pkcs(9, 16, 1, 4), der(0xa0, der(4, info)))
	return sequence(pkcs(7, 2), der(0xa0, sequence(derOf(3), der(0x31, hashID(h)), content, der(0xa0, certificates...), der(0x31, signer))))
}
