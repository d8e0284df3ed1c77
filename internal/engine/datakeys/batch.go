package datakeys

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// BatchID names a file of the keyring. It is a key's id without the last byte.
type BatchID [15]byte

// BatchOf returns the batch that a key is in.
func BatchOf(id encryption.KeyID) BatchID { return BatchID(id[:15]) }

func (b BatchID) String() string { return hex.EncodeToString(b[:]) }

// ParseBatchID reads what [BatchID.String] writes.
func ParseBatchID(text string) (BatchID, error) {
	id, err := encryption.ParseKeyID(text + "00")
	return BatchOf(id), err
}

// file returns the batch's path in the keyring.
func (b BatchID) file() string { return b.String()[:2] + "/" + b.String() + ".keys" }

func (b BatchID) key(i int) (id encryption.KeyID) {
	copy(id[:], b[:])
	id[15] = byte(i)
	return id
}

const (
	maxBatch = 256
	maxFile  = 64 << 10
)

// secret is a key of 256 bits.
type secret = [32]byte

// wrapped is a secret under another one.
type wrapped struct {
	cipher secret
	check  [16]byte
}

// wrap encrypts a secret as a value is encrypted, with its id as the salt. The check value authenticates it.
func wrap(master secret, id [16]byte, s secret) wrapped {
	return wrapped{crypt(master, id, s), checkValue(master, id, s)}
}

func crypt(master secret, id [16]byte, s secret) secret {
	k := (&encryption.DataKey{Secret: master}).Derive(id)
	k.Stream(0).XORKeyStream(s[:], s[:])
	return s
}

func checkValue(master secret, id [16]byte, s secret) [16]byte {
	mac := hmac.New(sha256.New, master[:])
	mac.Write(id[:])
	mac.Write(s[:])
	return [16]byte(mac.Sum(nil))
}

// unwrap tries each master key in turn.
func (w wrapped) unwrap(masters []secret, id [16]byte) (s secret, ok bool) {
	for _, master := range masters {
		s = crypt(master, id, w.cipher)
		if check := checkValue(master, id, s); hmac.Equal(check[:], w.check[:]) {
			return s, true
		}
	}
	return secret{}, false
}

func (w wrapped) String() string { return fmt.Sprintf("%x %x", w.cipher, w.check) }

func parseWrapped(cipher, check string) (w wrapped, ok bool) {
	return w, unhex(w.cipher[:], cipher) && unhex(w.check[:], check)
}

func unhex(dst []byte, text string) bool {
	b, err := hex.DecodeString(text)
	return err == nil && len(b) == len(dst) && copy(dst, b) > 0
}

// slot is one line of a batch: a key, or the record that shredded it.
type slot struct {
	key      wrapped
	shredded uint64
}

func (s slot) hasKey() bool { return s.key != wrapped{} }

// batch is a file of the keyring. A key's place in it is the last byte of its id.
type batch struct {
	id    BatchID
	slots []slot
}

func batchHeader(vault record.VaultID, id BatchID, count int) string {
	return fmt.Sprintf("graven-keyring 1 %v %v %d", vault, id, count)
}

func (b *batch) encode(vault record.VaultID) []byte {
	text := []byte(batchHeader(vault, b.id, len(b.slots)) + "\n")
	for i, s := range b.slots {
		if s.shredded != 0 {
			text = fmt.Appendf(text, "%v shredded %d\n", b.id.key(i), s.shredded)
		} else {
			text = fmt.Appendf(text, "%v %v\n", b.id.key(i), s.key)
		}
	}
	return text
}

// lines returns those of a file that may have been copied with other line ends, or with a byte order mark.
func lines(text []byte) []string {
	return strings.Split(strings.ReplaceAll(string(trimFile(text)), "\r\n", "\n"), "\n")
}

func trimFile(text []byte) []byte { return bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff"))) }

func parseBatch(vault record.VaultID, id BatchID, text []byte) (*batch, error) {
	all := lines(text)
	if want := batchHeader(vault, id, len(all)-1); all[0] != want || len(all)-1 > maxBatch {
		return nil, fmt.Errorf("line 1 is %.120q, expected %q", all[0], want)
	}
	b := &batch{id: id, slots: make([]slot, len(all)-1)}
	for i, line := range all[1:] {
		b.slots[i] = parseSlot(id.key(i), line)
		if b.slots[i] == (slot{}) {
			return nil, fmt.Errorf("line %d is not that of data key %v", i+2, id.key(i))
		}
	}
	return b, nil
}

// parseSlot returns the zero value for a damaged line.
func parseSlot(id encryption.KeyID, line string) slot {
	words := strings.Split(line, " ")
	if len(words) != 3 || words[0] != id.String() {
		return slot{}
	}
	if seq, err := strconv.ParseUint(words[2], 10, 63); err == nil && words[1] == "shredded" {
		return slot{shredded: seq}
	}
	if key, ok := parseWrapped(words[1], words[2]); ok {
		return slot{key: key}
	}
	return slot{}
}

// slotsIn returns the intact lines of another file of the batch, which may be damaged or missing.
func (b *batch) slotsIn(text []byte) []slot {
	slots, theirs := make([]slot, len(b.slots)), lines(text)[1:]
	for i := range min(len(slots), len(theirs)) {
		slots[i] = parseSlot(b.id.key(i), theirs[i])
	}
	return slots
}
