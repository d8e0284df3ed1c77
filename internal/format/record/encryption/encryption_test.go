package encryption

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"os"
	"testing"
	"testing/iotest"
)

// The vectors were made with openssl and sha256sum, not with this package.
func TestVectors(t *testing.T) {
	text, err := os.ReadFile("../../../../testdata/format/retention/values.json")
	if err != nil {
		t.Fatal(err)
	}
	var vectors []struct{ KeyID, DataKey, Salt, ValueKey, Plaintext, Stored string }
	if err := json.Unmarshal(text, &vectors); err != nil || len(vectors) == 0 {
		t.Fatalf("%d vectors, %v", len(vectors), err)
	}
	unhex := func(s string) []byte {
		b, err := hex.DecodeString(s)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for _, v := range vectors {
		data := DataKey{KeyID(unhex(v.KeyID)), [32]byte(unhex(v.DataKey))}
		plain, stored := []byte(v.Plaintext), unhex(v.Stored)
		key, err := data.NewValueKey(bytes.NewReader(unhex(v.Salt)))
		if err != nil || key.Text() != v.ValueKey || !bytes.Equal(key.Encrypt(plain), stored) {
			t.Fatalf("%q: key %s, stored %x, %v", plain, key.Text(), key.Encrypt(plain), err)
		}
		fromHeader, err := data.ValueKey(stored)
		parsed, parseErr := ParseValueKey(v.ValueKey)
		if err != nil || parseErr != nil || fromHeader != key || parsed != key {
			t.Errorf("%q: the key is not found again: %v, %v", plain, err, parseErr)
		}
		if got, err := key.Decrypt(stored); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("%q decrypts to %q, %v", plain, got, err)
		}
		if err := iotest.TestReader(key.Encrypter(iotest.OneByteReader(bytes.NewReader(plain))), stored); err != nil {
			t.Error(err)
		}
		r, err := key.Decrypter(iotest.HalfReader(bytes.NewReader(stored)))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("%q streams as %q, %v", plain, got, err)
		}
		for off := range plain {
			part := bytes.Clone(stored[Overhead+off:])
			if key.Stream(uint64(off)).XORKeyStream(part, part); !bytes.Equal(part, plain[off:]) {
				t.Errorf("%q from offset %d: %q", plain, off, part)
			}
		}
	}
}

func TestAnotherKeyOrVersionIsRefused(t *testing.T) {
	data := DataKey{ID: KeyID{1}}
	key := data.Derive([16]byte{2})
	stored := key.Encrypt([]byte("a value"))
	other := key
	other.Secret[31] ^= 1
	if _, err := other.Decrypt(stored); !errors.Is(err, ErrWrongKey) {
		t.Errorf("another key gives %v", err)
	}
	for i := range Overhead {
		changed := bytes.Clone(stored)
		changed[i] ^= 3 // byte 7 then names version 2
		_, whole := key.Decrypt(changed)
		_, streamed := key.Decrypter(bytes.NewReader(changed))
		_, cut := key.Decrypt(stored[:i])
		if whole == nil || streamed == nil || cut == nil {
			t.Errorf("a header that differs or ends at byte %d is accepted", i)
		}
	}
	if id, err := ParseName(data.ID.Name()); err != nil || id != data.ID {
		t.Errorf("the name gives %v, %v", id, err)
	}
	for _, name := range []string{"ctr2." + data.ID.String(), "ctr1.", "ctr1.0A" + data.ID.String()[2:], data.ID.Name() + "00"} {
		if _, err := ParseName(name); !errors.Is(err, ErrFormat) {
			t.Errorf("%q gives %v", name, err)
		}
	}
}

// Short values take another path than the library's CTR mode, which must give the same bytes.
func TestEveryLengthEqualsTheStream(t *testing.T) {
	key := (&DataKey{Secret: [32]byte{1}}).Derive([16]byte{2})
	for size := range shortValue + 40 {
		plain := bytes.Repeat([]byte{byte(size)}, size)
		want, err := io.ReadAll(key.Encrypter(bytes.NewReader(plain)))
		stored := key.Encrypt(plain)
		if err != nil || !bytes.Equal(stored, want) || !bytes.Equal(key.CryptInPlace(stored), plain) || *SaltOf(stored) != key.Salt {
			t.Fatalf("a value of %d bytes differs: %v", size, err)
		}
	}
}
