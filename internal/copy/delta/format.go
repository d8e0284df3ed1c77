package delta

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// Position is what a mirror has, for its source. The zero value is that of one which is not there
// yet. As text it is one line (docs/format.md §22):
//
//	graven-position 1 <vault> <size> <root> <shown> <goal size> <goal root> <kept> <sum> [<class> <number> <offset>]…
//
// Nobody signs it. A false one gets a delta that the mirror refuses.
type Position struct {
	Size uint64      // records that are durable in the mirror
	Root merkle.Hash // of their tree
	Kept uint64      // bytes of a delta from here that have come already

	vault    record.VaultID
	sum      uint64                // xxHash64 of what is kept
	shown    uint64                // xxHash64 of the published checkpoint
	goalSize uint64                // of a checkpoint above Size that the mirror has taken; 0: there is none
	goalRoot merkle.Hash           // of that one
	tails    map[string]blockPlace // where the next artifact of each class goes
}

// blockPlace is a place in the numbered blocks of a class. Artifacts lie there in the order in
// which the log mentions them first, so one place says which of them somebody has.
type blockPlace struct{ number, offset uint64 }

func (p blockPlace) before(o blockPlace) bool {
	return p.number < o.number || p.number == o.number && p.offset < o.offset
}

// MaxPosition bounds the text of a position in bytes.
const MaxPosition = 256 << 10

// String returns the line, without a newline.
func (p Position) String() string {
	text := fmt.Appendf(nil, "graven-position 1 %v %d %v %016x %d %v %d %016x", p.vault, p.Size, p.Root, p.shown, p.goalSize, p.goalRoot, p.Kept, p.sum)
	for _, class := range slices.Sorted(maps.Keys(p.tails)) {
		text = fmt.Appendf(text, " %s %d %d", class, p.tails[class].number, p.tails[class].offset)
	}
	return string(text)
}

// ParsePosition reads what String writes, and nothing else. Errors wrap [base.ErrInvalid], or
// [base.ErrUnsupported] for another version.
func ParsePosition(text string) (p Position, err error) {
	words, err := wordsOf(text[:min(len(text), MaxPosition)], "graven-position")
	if err != nil {
		return p, err
	}
	if len(words) >= 8 { // what is not read here, writing it again shows
		id, _ := hex.DecodeString(words[0])
		copy(p.vault[:], id)
		p.Size, p.goalSize, p.Kept = decimal(words[1]), decimal(words[4]), decimal(words[6])
		p.Root, _ = merkle.ParseHash(words[2])
		p.goalRoot, _ = merkle.ParseHash(words[5])
		p.shown, _ = strconv.ParseUint(words[3], 16, 64)
		p.sum, _ = strconv.ParseUint(words[7], 16, 64)
		p.tails = map[string]blockPlace{}
		for w := words[8:]; len(w) >= 3; w = w[3:] {
			p.tails[w[0]] = blockPlace{decimal(w[1]), decimal(w[2])}
		}
	}
	if p.String() != text {
		return Position{}, fmt.Errorf("%w: %.80q is not the position of a mirror", base.ErrInvalid, text)
	}
	return p, nil
}

// wordsOf returns the words of a line behind its name and its version.
func wordsOf(line, name string) ([]string, error) {
	words := strings.Split(line, " ")
	switch {
	case len(words) < 2 || words[0] != name || decimal(words[1]) == 0:
		return nil, fmt.Errorf("%w: %.40q, expected a line that begins with `%s 1`", base.ErrInvalid, line, name)
	case words[1] != "1" && (name != "graven-delta" || words[1] != "2"):
		return nil, fmt.Errorf("%w: %s of version %.20s", base.ErrUnsupported, name, words[1])
	}
	return words[2:], nil
}

// decimal is the number of a word, at most 2^53-1; 0 if it is none.
func decimal(word string) uint64 {
	n, _ := strconv.ParseUint(word, 10, 53)
	return n
}

// envelope is the first line of a delta (docs/format.md §22):
//
//	graven-delta 1 <from> <goal> <to> <skip>
//
// Behind it come frames, `<name> <length>\n` and so many bytes, in parts of two kinds:
//
//	offer      succession    who speaks for the log; empty if the mirror knows
//	           checkpoint    signed: the goal of the stretches that follow
//	           path          the root at the mirror's size, and the hashes from there to the goal
//	stretch    records       whole groups
//	           path          the hashes from their end to the goal
//	           ended         blocks that have ended before one of these artifacts
//	           artifacts     those that the records mention first, in order, each `<length>\n` and its bytes
//	           block         the file of each chunk block that they admit
//
// The frames follow from the log, the position and the goal. So a source can make them again, and
// leave out what has come already.
type envelope struct {
	from uint64 // size of the position
	goal uint64 // its goal, with whose stretches the delta begins; 0: it begins with an offer
	to   uint64 // size of the last goal
	skip uint64 // bytes of frames that are left out at the beginning

	stubs bool // version 2: the source has disposed of blocks
}

func (e envelope) String() string {
	version := 1
	if e.stubs {
		version = 2
	}
	return fmt.Sprintf("graven-delta %d %d %d %d %d\n", version, e.from, e.goal, e.to, e.skip)
}

func parseEnvelope(line string) (e envelope, err error) {
	words, err := wordsOf(strings.TrimSuffix(line, "\n"), "graven-delta")
	if err != nil {
		return e, err
	}
	if len(words) == 4 {
		e = envelope{decimal(words[0]), decimal(words[1]), decimal(words[2]), decimal(words[3]), strings.HasPrefix(line, "graven-delta 2 ")}
	}
	if e.String() != line || e.goal > e.to || e.goal > 0 && e.goal < e.from {
		return e, fmt.Errorf("%w: a delta begins with %.80q, expected three sizes and a length", base.ErrInvalid, line)
	}
	return e, nil
}

// frameKind is a name of frames, and how many bytes one may have.
type frameKind struct {
	name string
	most int64
}

// maxFrame is what the WAL takes of one group.
const maxFrame = 1 << 30

var (
	successionFrame = frameKind{"succession", vaultdir.MaxSetAside}
	checkpointFrame = frameKind{"checkpoint", vaultdir.MaxCheckpoint}
	pathFrame       = frameKind{"path", 66 * merkle.HashSize}
	recordsFrame    = frameKind{"records", maxFrame}
	endedFrame      = frameKind{"ended", 1 << 20}
	artifactsFrame  = frameKind{"artifacts", maxFrame}
)

// blockFrame is that of a chunk block, or of its stub.
func blockFrame(rec record.Block) frameKind {
	return frameKind{"block", int64(rec.Size) + block.MaxStubLine}
}

func (k frameKind) header(length int64) string { return fmt.Sprintf("%s %d\n", k.name, length) }

func (k frameKind) append(dst, body []byte) []byte {
	return append(append(dst, k.header(int64(len(body)))...), body...)
}

// endedLine says with how many artifacts a block has ended. The log says so only later, so no
// signature covers it, and a checksum stands against accidents.
func endedLine(b vault.BlockNumber, count uint64) string {
	text := fmt.Sprintf("%s %d %d ", b.Class, b.Number, count)
	return fmt.Sprintf("%s%016x\n", text, xxhash.Sum64String(text))
}

func parseEnded(text []byte) (map[vault.BlockNumber]uint64, error) {
	ended := map[vault.BlockNumber]uint64{}
	for line := range strings.Lines(string(text)) {
		words := append(strings.SplitN(line, " ", 4), "", "")
		b, count := vault.BlockNumber{Class: words[0], Number: decimal(words[1])}, decimal(words[2])
		if endedLine(b, count) != line {
			return nil, fmt.Errorf("%w: the delta says %.80q, expected a class, two numbers and their checksum", base.ErrDamaged, line)
		}
		ended[b] = count
	}
	return ended, nil
}
