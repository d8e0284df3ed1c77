// Package encryption is the format of encrypted values (docs/format.md §25).
//
// # Model
//
// A value is encrypted before it is hashed, so the ledger and all its proofs are about the stored bytes. They stay
// valid when the key is destroyed.
//
// A [DataKey] protects many values and stays in the vault's keyring. Each value has a [ValueKey] of its own, derived
// from the data key and a random salt. Handing out a value key discloses that one value.
//
//	value key = SHA-256(00 00 00 01 ‖ data key ‖ salt)            NIST SP 800-56C, one-step
//	stored    = "GRVNENC1" ‖ key id ‖ salt ‖ SHA-256(value key) ‖ AES-256-CTR(value key, zero IV, plaintext)
//
// # Invariants
//
//   - The cipher does not authenticate. Compare the stored bytes with the id in the ledger before you trust what they
//     decrypt to.
//   - The header commits to the value key, so stored bytes have exactly one plaintext.
//   - A value key encrypts one plaintext only.
package encryption

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Overhead is the length of the header in bytes. The stored value is that much longer than its plaintext.
const Overhead = 72

const (
	magic      = "GRVNENC1"
	namePrefix = "ctr1."
	saltAt     = 24
)

var (
	// ErrFormat means that a key, a name or a header is malformed, or of an unknown version.
	ErrFormat = errors.New("not in the format of encrypted values")
	// ErrWrongKey means that a value was not encrypted with the given value key.
	ErrWrongKey = errors.New("the key does not belong to this value")
)

// KeyID names a data key. It is random, and not secret.
type KeyID [16]byte

// String returns the id in 32 hex digits.
func (id KeyID) String() string { return hex.EncodeToString(id[:]) }

// Name returns the field enc of an op whose value is under this data key.
func (id KeyID) Name() string {
	return string(hex.AppendEncode(append(make([]byte, 0, 40), namePrefix...), id[:]))
}

// ParseKeyID reads what [KeyID.String] writes.
func ParseKeyID(text string) (id KeyID, err error) {
	if len(text) == 2*len(id) && strings.ToLower(text) == text {
		if _, err := hex.Decode(id[:], []byte(text)); err == nil {
			return id, nil
		}
	}
	return KeyID{}, fmt.Errorf("%w: the data key id %.70q must be 32 lower-case hex digits", ErrFormat, text)
}

// ParseName reads what [KeyID.Name] writes.
func ParseName(enc string) (KeyID, error) {
	text, ok := strings.CutPrefix(enc, namePrefix)
	if !ok {
		return KeyID{}, fmt.Errorf("%w: unknown encryption %.70q", ErrFormat, enc)
	}
	return ParseKeyID(text)
}

// KeyIDOf returns the data key that the header of a stored value names. ok is false if stored has no header.
func KeyIDOf(stored []byte) (id KeyID, ok bool) {
	if len(stored) < Overhead || string(stored[:len(magic)]) != magic {
		return id, false
	}
	return KeyID(stored[len(magic):saltAt]), true
}

// DataKey is a secret from which the keys of values are derived.
type DataKey struct {
	ID     KeyID
	Secret [32]byte
}

// NewValueKey makes the key for a new value. rand must be cryptographically secure.
func (d *DataKey) NewValueKey(rand io.Reader) (ValueKey, error) {
	var salt [16]byte
	if _, err := io.ReadFull(rand, salt[:]); err != nil {
		return ValueKey{}, fmt.Errorf("making a salt: %w", err)
	}
	return d.Derive(salt), nil
}

// ValueKey returns the key of a stored value. header is at least the first [Overhead] bytes of it.
func (d *DataKey) ValueKey(header []byte) (ValueKey, error) {
	if id, ok := KeyIDOf(header); !ok || id != d.ID {
		return ValueKey{}, fmt.Errorf("%w: the value has no header that names data key %v", ErrFormat, d.ID)
	}
	return d.Derive(*SaltOf(header)), nil
}

// SaltOf returns the salt in the header of a stored value, without copying it.
func SaltOf(header []byte) *[16]byte { return (*[16]byte)(header[saltAt:]) }

// Derive returns the value key for a salt.
func (d *DataKey) Derive(salt [16]byte) ValueKey {
	in := [52]byte{3: 1}
	copy(in[4:], d.Secret[:])
	copy(in[36:], salt[:])
	return ValueKey{KeyID: d.ID, Salt: salt, Secret: sha256.Sum256(in[:])}
}

// ValueKey is all that is needed to turn one stored value into its plaintext, and back.
type ValueKey struct {
	KeyID  KeyID
	Salt   [16]byte
	Secret [32]byte

	lines string // see [ValueKey.Lines]
}

// Text returns the key id, the salt, the secret and the keys of any lines in base64.
func (k *ValueKey) Text() string {
	return base64.StdEncoding.EncodeToString(bytes.Join([][]byte{k.KeyID[:], k.Salt[:], k.Secret[:], []byte(k.lines)}, nil))
}

// ParseValueKey reads what [ValueKey.Text] writes.
func ParseValueKey(text string) (ValueKey, error) {
	b, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil || len(b) < 64 {
		return ValueKey{}, fmt.Errorf("%w: a value key must be 64 bytes in base64", ErrFormat)
	}
	k := ValueKey{KeyID: KeyID(b), Salt: [16]byte(b[16:]), Secret: [32]byte(b[32:]), lines: string(b[64:])}
	if err := k.checkLines(); err != nil {
		return ValueKey{}, err
	}
	return k, nil
}

// AppendHeader appends the [Overhead] bytes with which the stored value begins.
func (k *ValueKey) AppendHeader(dst []byte) []byte {
	commitment := sha256.Sum256(k.Secret[:])
	return append(append(append(append(dst, magic...), k.KeyID[:]...), k.Salt[:]...), commitment[:]...)
}

// Encrypt returns the stored form of a plaintext. It returns nil if the key has other lines than the plaintext.
func (k *ValueKey) Encrypt(plain []byte) []byte {
	if k.HasLines() {
		if plain = k.seal(plain); plain == nil {
			return nil
		}
	}
	return k.appendEncrypted(make([]byte, 0, Overhead+len(plain)), plain)
}

func (k *ValueKey) appendEncrypted(dst, plain []byte) []byte {
	start := len(dst)
	dst = append(append(dst, make([]byte, Overhead)...), plain...)
	k.CryptInPlace(dst[start:])
	k.AppendHeader(dst[start:start])
	return dst
}

// shortValue is the length up to which setting up [cipher.NewCTR] costs more than its speed saves.
const shortValue = 512

// CryptInPlace encrypts or decrypts what follows the header of a value, and returns that part. It does not check the
// header, and overwrites the hash at its end.
func (k *ValueKey) CryptInPlace(value []byte) []byte {
	body := value[Overhead:]
	if len(body) > shortValue {
		k.Stream(0).XORKeyStream(body, body)
		return body
	}
	block, _ := aes.NewCipher(k.Secret[:]) // it fails only for another length of key
	counter, pad := value[Overhead-2*aes.BlockSize:Overhead-aes.BlockSize], value[Overhead-aes.BlockSize:Overhead]
	clear(counter)
	for rest := body; len(rest) > 0; counter[aes.BlockSize-1]++ {
		block.Encrypt(pad, counter)
		if len(rest) < aes.BlockSize {
			subtle.XORBytes(rest, rest, pad)
			break
		}
		order := binary.NativeEndian
		order.PutUint64(rest, order.Uint64(rest)^order.Uint64(pad))
		order.PutUint64(rest[8:], order.Uint64(rest[8:])^order.Uint64(pad[8:]))
		rest = rest[aes.BlockSize:]
	}
	return body
}

// Decrypt returns the plaintext of a stored value, or [ErrWrongKey].
func (k *ValueKey) Decrypt(stored []byte) ([]byte, error) {
	if !bytes.HasPrefix(stored, k.AppendHeader(make([]byte, 0, Overhead))) {
		return nil, ErrWrongKey
	}
	plain := make([]byte, len(stored)-Overhead)
	k.Stream(0).XORKeyStream(plain, stored[Overhead:])
	return plain, nil
}

// Encrypter returns the stored form of the plaintext that r yields.
func (k *ValueKey) Encrypter(r io.Reader) io.Reader {
	if k.HasLines() {
		plain, err := io.ReadAll(io.LimitReader(r, 1<<24+1)) // no more can fit
		if err != nil {
			return failingReader{err}
		}
		return bytes.NewReader(k.Encrypt(plain))
	}
	return io.MultiReader(bytes.NewReader(k.AppendHeader(nil)), cipher.StreamReader{S: k.Stream(0), R: r})
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// Decrypter reads the header of a stored value from r, and returns the plaintext of the rest. The error is
// [ErrWrongKey], or that of r.
func (k *ValueKey) Decrypter(r io.Reader) (io.Reader, error) {
	header := make([]byte, Overhead)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, fmt.Errorf("reading the header of an encrypted value: %w", err)
	}
	if !bytes.Equal(header, k.AppendHeader(nil)) {
		return nil, ErrWrongKey
	}
	return cipher.StreamReader{S: k.Stream(0), R: r}, nil
}

// Stream returns the key stream from an offset in the plaintext on.
func (k *ValueKey) Stream(offset uint64) cipher.Stream {
	block, _ := aes.NewCipher(k.Secret[:]) // it fails only for another length of key
	if offset == 0 {
		return cipher.NewCTR(block, zeroIV[:])
	}
	var counter [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], offset/aes.BlockSize)
	s := cipher.NewCTR(block, counter[:])
	skipped := counter[:offset%aes.BlockSize]
	s.XORKeyStream(skipped, skipped)
	return s
}

var zeroIV [aes.BlockSize]byte
