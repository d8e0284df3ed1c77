package saved

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"

	"graven/internal/format/proof"
)

// Armor returns a proof file of any kind in the textual encoding of RFC 7468, with the label
// "GRAVEN PROOF": lines of at most 64 ASCII characters between a BEGIN and an END line.
func Armor(file []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "GRAVEN PROOF", Bytes: file})
}

// armorBlock is a proof that was found in armor.
type armorBlock struct {
	proof []byte
	begin int // the offset of its first line
}

// findArmor decodes the one armored proof in text. A plain proof is never searched, because the name
// of a key in it may look like armor.
func findArmor(text []byte) (block armorBlock, found bool, err error) {
	if at := headerIndex(text); at == 0 {
		return block, false, nil
	}
	begin, body, dashed := findBoundary(text, 0, "BEGIN")
	if begin < 0 {
		if end, _, _ := findBoundary(text, 0, "END"); end >= 0 {
			return block, false, badArmor.at(text, end)
		}
		return block, false, nil
	}
	block.begin = begin
	if !dashed {
		return block, false, badArmor.at(text, begin)
	}
	if second, _, _ := findBoundary(text, body, "BEGIN"); second >= 0 {
		return block, false, several.at(text, second)
	}
	// A reader of the file would take a plain proof beside the armor for the one that was verified.
	if plain := headerIndex(text); plain >= 0 {
		return block, false, several.at(text, max(plain, begin))
	}
	end, _, dashed := findBoundary(text, body, "END")
	if end < 0 {
		return block, false, truncated.at(text, len(text)-1)
	}
	if !dashed {
		return block, false, badArmor.at(text, end)
	}
	digits := make([]byte, 0, max(end-body, 0))
	for at := body; at < end; {
		if c := text[at]; isBase64(c) {
			digits = append(digits, c)
			at++
		} else if n := fillerLen(text[at:]); n > 0 {
			at += n
		} else {
			return block, false, badArmor.at(text, at)
		}
	}
	if block.proof, err = base64.RawStdEncoding.Strict().AppendDecode(nil, digits); err != nil {
		return block, false, badArmor.at(text, begin)
	}
	return block, true, nil
}

// explain says that an error about the format refers to the decoded proof.
func (b armorBlock) explain(text []byte, err error) error {
	if !errors.Is(err, proof.ErrFormat) && (!mayBeDamage(err) || inspectProof(b.proof) == nil) {
		return err
	}
	return fmt.Errorf("%w (after decoding: %w)", badArmor.at(text, b.begin), err)
}

// findBoundary finds the first "-----WORD GRAVEN PROOF-----" at or after from, and returns its
// offsets, or -1. Its spaces may have become line breaks. If dashed is false, it lacks its hyphens.
func findBoundary(text []byte, from int, word string) (start, end int, dashed bool) {
	const hyphens = "-----"
	for {
		i := bytes.Index(text[from:], []byte(word))
		if i < 0 {
			return -1, -1, false
		}
		start, from = from+i, from+i+len(word)
		rest, ok := cutWord(text[from:], "GRAVEN")
		if ok {
			rest, ok = cutWord(rest, "PROOF")
		}
		if !ok {
			continue
		}
		end = len(text) - len(rest)
		if bytes.HasSuffix(text[:start], []byte(hyphens)) && bytes.HasPrefix(rest, []byte(hyphens)) {
			return start - len(hyphens), end + len(hyphens), true
		}
		return start, end, false
	}
}

// cutWord removes filler and then word from the start of text.
func cutWord(text []byte, word string) ([]byte, bool) {
	for n := fillerLen(text); n > 0; n = fillerLen(text) {
		text = text[n:]
	}
	return bytes.CutPrefix(text, []byte(word))
}

// fillerLen returns the length of what may be skipped at the start of text, or 0: white space, the
// mark of a mail quotation, and padding, also in quoted-printable.
func fillerLen(text []byte) int {
	if len(text) == 0 {
		return 0
	}
	switch text[0] {
	case ' ', '\t', '\r', '\n', '>':
		return 1
	case '=':
		if bytes.HasPrefix(text, []byte("=3D")) || bytes.HasPrefix(text, []byte("=20")) {
			return 3
		}
		return 1
	}
	if bytes.HasPrefix(text, []byte("\u00a0")) {
		return 2
	}
	return 0
}

func isBase64(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '+' || c == '/'
}
