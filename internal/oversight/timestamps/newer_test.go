package timestamps

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/proof/tsa"
)

func TestCheckLeavesOutUnknownAlgorithms(t *testing.T) {
	const nistHashes, ansi = "\x60\x86\x48\x01\x65\x03\x04\x02", "\x2a\x86\x48\xce\x3d"
	for name, ids := range map[string][2]string{
		"SHA3-256":                {nistHashes + "\x01", nistHashes + "\x08"},
		"a type of key":           {ansi + "\x02\x01", ansi + "\x02\x63"},
		"a certificate signature": {ansi + "\x04\x03\x02", ansi + "\x04\x03\x63"},
	} {
		f := newFixture(t)
		swap := func(der []byte) []byte { return bytes.ReplaceAll(der, []byte(ids[0]), []byte(ids[1])) }
		f.forgeStamp(func(s *seal, _ *sections, _ func()) {
			token, err := tsa.Parse(s.Token)
			f.Must(err)
			chain, err := token.Verify([]*x509.Certificate{f.authority.Root}, token.Time)
			f.Must(err)
			was, now := sha256.Sum256(chain[0].Raw), sha256.Sum256(swap(chain[0].Raw))
			s.Token = bytes.ReplaceAll(swap(s.Token), was[:], now[:])
		})
		for findings := range 2 { // the second time, a forged stamp follows
			got, err := Check(ctx, f.Vault.View(), CheckOptions{})
			if !errors.Is(err, base.ErrUnsupported) || errors.Is(err, base.ErrDamaged) || len(got.Findings) != findings {
				t.Errorf("%s: %+v, %v; expected %d findings", name, got, err, findings)
			}
			f.write(1)
			f.forgeStamp(func(s *seal, _ *sections, _ func()) { s.Token[len(s.Token)-1] ^= 1 })
		}
	}
}
