package encryption

// The lines of a value can each be encrypted by themselves, under different data keys, before the whole is encrypted as usual
// (docs/format.md §58). Destroying one of those keys erases its lines and leaves the others.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"strings"
)

// MaxLines bounds the lines of such a value.
const MaxLines = 1024

const (
	lengthSize = 4
	// openLine begins the key of a line, which is followed by the id of its data key and its secret. A sealed line begins with 0.
	openLine     = 1
	openLineSize = 1 + len(KeyID{}) + 32
)

// lineSalt returns the salt of a line. The first has the number 1, so no line has the salt of the whole value.
func (k *ValueKey) lineSalt(number int) (salt [16]byte) {
	salt = k.Salt
	binary.BigEndian.PutUint32(salt[12:], binary.BigEndian.Uint32(salt[12:])^uint32(number))
	return salt
}

func appendOpenLine(dst []byte, key *ValueKey) []byte {
	return append(append(append(dst, openLine), key.KeyID[:]...), key.Secret[:]...)
}

// cutSealed returns the first sealed line of some bytes with its length, or nil if there is none.
func cutSealed(b []byte) (line, rest []byte) {
	if len(b) < lengthSize || b[0] != 0 {
		return nil, b
	}
	end := lengthSize + int(binary.BigEndian.Uint32(b))
	if end > len(b) {
		return nil, b
	}
	if _, isValue := KeyIDOf(b[lengthSize:end]); !isValue {
		return nil, b
	}
	return b[:end], b[end:]
}

// Line is what a [ValueKey] has of one line.
type Line struct {
	DataKey KeyID
	// Sealed is set if the key does not disclose the line. The plaintext has an empty line in its place.
	Sealed bool

	text []byte // its part of the key
}

// Lines yields nothing unless the lines of the value are encrypted by themselves.
func (k *ValueKey) Lines() iter.Seq[Line] {
	return func(yield func(Line) bool) {
		for rest := []byte(k.lines); len(rest) > 0; {
			var l Line
			if rest[0] == openLine && len(rest) >= openLineSize {
				l, rest = Line{DataKey: KeyID(rest[1:]), text: rest[:openLineSize]}, rest[openLineSize:]
			} else if l.text, rest = cutSealed(rest); l.text != nil {
				l.DataKey, _ = KeyIDOf(l.text[lengthSize:])
				l.Sealed = true
			}
			if l.text == nil || !yield(l) {
				return
			}
		}
	}
}

// HasLines reports whether the lines of the value are encrypted by themselves. Its plaintext then has another length than
// [Overhead] says, and [ValueKey.Stream] and the functions that decrypt give the sealed lines.
func (k *ValueKey) HasLines() bool { return k.lines != "" }

func (k *ValueKey) checkLines() error {
	count, size := 0, 0
	for l := range k.Lines() {
		count, size = count+1, size+len(l.text)
	}
	if count > MaxLines || size != len(k.lines) {
		return fmt.Errorf("%w: a value key must be 64 bytes, and the keys of up to %d lines", ErrFormat, MaxLines)
	}
	return nil
}

// WithLines returns the key for a new value whose lines are under these data keys.
func (k *ValueKey) WithLines(keys []*DataKey) ValueKey {
	lines := make([]byte, 0, len(keys)*openLineSize)
	for i, data := range keys {
		lines = appendOpenLine(lines, new(data.Derive(k.lineSalt(i+1))))
	}
	return ValueKey{k.KeyID, k.Salt, k.Secret, string(lines)}
}

// eachSealed calls fn with each line of a plaintext and its sealed form. It reports whether the plaintext has the key's lines.
func (k *ValueKey) eachSealed(plain []byte, fn func(l Line, line, sealed []byte)) (fits bool) {
	var sealed []byte
	number := 0
	for l := range k.Lines() {
		line, rest, ended := bytes.Cut(plain, []byte("\n"))
		if !ended || l.Sealed != (len(line) == 0) {
			return false
		}
		if plain, number = rest, number+1; l.Sealed {
			fn(l, line, l.text)
			continue
		}
		own := ValueKey{KeyID: l.DataKey, Salt: k.lineSalt(number), Secret: [32]byte(l.text[1+len(KeyID{}):])}
		sealed = own.appendEncrypted(binary.BigEndian.AppendUint32(sealed[:0], uint32(Overhead+len(line))), line)
		fn(l, line, sealed)
	}
	return len(plain) == 0
}

// seal returns nil if the plaintext does not have the key's lines.
func (k *ValueKey) seal(plain []byte) (all []byte) {
	all = make([]byte, 0, len(plain)+2*len(k.lines))
	if !k.eachSealed(plain, func(_ Line, _, sealed []byte) { all = append(all, sealed...) }) {
		return nil
	}
	return all
}

// Only returns a plaintext and a key that disclose only the lines under some data keys. plain must be that of k.
func (k *ValueKey) Only(plain []byte, discloses func(KeyID) bool) (fewer []byte, key ValueKey) {
	var lines strings.Builder
	k.eachSealed(plain, func(l Line, line, sealed []byte) {
		if discloses(l.DataKey) {
			fewer, sealed = append(fewer, line...), l.text
		}
		fewer = append(fewer, '\n')
		lines.Write(sealed)
	})
	return fewer, ValueKey{k.KeyID, k.Salt, k.Secret, lines.String()}
}

// LineKeys returns the ids of the data keys that some sealed lines need.
func LineKeys(sealed []byte) (ids []KeyID) {
	for line, rest := cutSealed(sealed); line != nil; line, rest = cutSealed(rest) {
		id, _ := KeyIDOf(line[lengthSize:])
		ids = append(ids, id)
	}
	return ids
}

// Open returns the plaintext of the sealed lines that k has decrypted, and the key that turns it into the stored bytes. A line
// stays sealed if dataKey returns nil for it. The error is one of dataKey, [ErrFormat] or [ErrWrongKey].
func (k *ValueKey) Open(sealed []byte, dataKey func(KeyID) (*DataKey, error)) (plain []byte, key ValueKey, err error) {
	plain = make([]byte, 0, len(sealed))
	var lines, scratch []byte
	for number := 1; number == 1 || len(sealed) > 0; number++ {
		var line []byte
		if line, sealed = cutSealed(sealed); line == nil || number > MaxLines {
			return nil, key, fmt.Errorf("%w: line %d is not sealed", ErrFormat, number)
		}
		id, _ := KeyIDOf(line[lengthSize:])
		data, err := dataKey(id)
		if err != nil {
			return nil, key, err
		}
		if data == nil {
			plain, lines = append(plain, '\n'), append(lines, line...)
			continue
		}
		own := data.Derive(k.lineSalt(number))
		if scratch = own.AppendHeader(scratch[:0]); !bytes.HasPrefix(line[lengthSize:], scratch) {
			return nil, key, fmt.Errorf("line %d: %w", number, ErrWrongKey)
		}
		scratch = append(scratch[:0], line[lengthSize:]...)
		text := own.CryptInPlace(scratch)
		if len(text) == 0 || bytes.IndexByte(text, '\n') >= 0 {
			return nil, key, fmt.Errorf("%w: value %d is not one line", ErrFormat, number)
		}
		plain, lines = append(append(plain, text...), '\n'), appendOpenLine(lines, &own)
	}
	return plain, ValueKey{k.KeyID, k.Salt, k.Secret, string(lines)}, nil
}
