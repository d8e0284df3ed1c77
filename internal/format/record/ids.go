package record

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
)

// idPrefix names the hash of an artifact in its id.
const idPrefix = "sha256:"

const (
	idSize    = sha256.Size
	idText    = len(idPrefix) + 2*idSize
	vaultSize = 16
)

// ID names an artifact: the SHA-256 of its bytes.
type ID [idSize]byte

// IDOf returns the id of an artifact with these bytes.
func IDOf(artifact []byte) ID { return sha256.Sum256(artifact) }

// String returns `sha256:` and 64 lower-case hex digits.
func (id ID) String() string { return string(id.Append(nil)) }

// Hex returns the 64 hex digits alone, as `sha256sum` prints them.
func (id ID) Hex() string { return hex.EncodeToString(id[:]) }

// Append appends the 71 characters of [ID.String] to dst.
func (id ID) Append(dst []byte) []byte {
	dst = append(dst, idPrefix...)
	for i := 0; i < len(id); i += 4 {
		dst = binary.BigEndian.AppendUint64(dst, hexOf(binary.BigEndian.Uint32(id[i:])))
	}
	return dst
}

// hexOf returns the eight hex digits of a word, one in each byte. Every stored value has its id written several times,
// and this is faster than a digit at a time.
func hexOf(word uint32) uint64 {
	const ones = 0x0101010101010101
	x := uint64(word)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & 0x0f0f0f0f0f0f0f0f
	letters := (x + 6*ones) >> 4 & ones // 1 in each byte above 9
	return x + '0'*ones + letters*('a'-'0'-10)
}

// MarshalText and UnmarshalText let an id stand in JSON as people know it.
func (id ID) MarshalText() ([]byte, error) { return id.Append(nil), nil }

// UnmarshalText is [ParseID].
func (id *ID) UnmarshalText(text []byte) (err error) {
	*id, err = ParseID(string(text))
	return err
}

// ParseID reads what [ID.String] writes and nothing else. Its error wraps
// [ErrSyntax].
func ParseID(s string) (ID, error) {
	var id ID
	if len(s) != idText || s[:len(idPrefix)] != idPrefix || !decodeHex(id[:], s[len(idPrefix):]) {
		return ID{}, fmt.Errorf("%w: id %s, expected sha256: and 64 lower-case hex digits", ErrSyntax, short(s))
	}
	return id, nil
}

// VaultID names a vault: 128 random bits, fixed by its genesis.
type VaultID [vaultSize]byte

// String returns 32 lower-case hex digits.
func (v VaultID) String() string { return hex.EncodeToString(v[:]) }

// MarshalText and UnmarshalText let a vault's id stand in JSON as people know it.
func (v VaultID) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText is [ParseVaultID].
func (v *VaultID) UnmarshalText(text []byte) (err error) {
	*v, err = ParseVaultID(string(text))
	return err
}

// ParseVaultID reads what [VaultID.String] writes and nothing else. Its error
// wraps [ErrSyntax].
func ParseVaultID(s string) (VaultID, error) {
	var v VaultID
	if len(s) != 2*vaultSize || !decodeHex(v[:], s) {
		return VaultID{}, fmt.Errorf("%w: vault id %s, expected 32 lower-case hex digits", ErrSyntax, short(s))
	}
	return v, nil
}

// decodeHex fills dst from twice as many lower-case hex digits and reports
// whether they were. The decoder of encoding/hex takes capitals too.
func decodeHex[T ~string | ~[]byte](dst []byte, digits T) bool {
	if len(digits) != 2*len(dst) {
		return false
	}
	var bad byte
	for i := range dst {
		hi, lo := nibble(digits[2*i]), nibble(digits[2*i+1])
		bad |= hi | lo
		dst[i] = hi<<4 | lo&0x0f
	}
	return bad < 0x10
}

// nibble returns the value of a lower-case hex digit, or 0xff.
func nibble(c byte) byte { return nibbles[c] }

// nibbles holds the value of each lower-case hex digit at its place. It is a
// constant, where a table would be a variable.
const nibbles = no16 + no16 + no16 + "\x00\x01\x02\x03\x04\x05\x06\x07\x08\x09" + no6 +
	no16 + no16 + "\xff\x0a\x0b\x0c\x0d\x0e\x0f" + no6 + "\xff\xff\xff" +
	no16 + no16 + no16 + no16 + no16 + no16 + no16 + no16 + no16

const (
	no6  = "\xff\xff\xff\xff\xff\xff"
	no16 = no6 + no6 + "\xff\xff\xff\xff"
)
