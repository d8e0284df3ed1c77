package record

import (
	"fmt"

	"graven/internal/format/merkle"
)

// Predecessor is the statement with which a log continues under a new origin after a loss. It is the last member of an
// authority document of version 2:
//
//	"predecessor":{"origin":"…","size":17,"root":"<b64>","lost":{"size":23,"root":"<b64>"},"reason":"…"}
type Predecessor struct {
	// Origin, Size and Root are the last recovered checkpoint, which is the tree before the document's record.
	Origin string
	Size   uint64
	Root   merkle.Hash
	// LostSize and LostRoot are the newest checkpoint of Origin that is known to be lost. They are zero if none is known.
	LostSize uint64
	LostRoot merkle.Hash
	// Reason is the operator's explanation, 1 to [MaxLossReason] bytes of UTF-8.
	Reason string
}

// MaxLossReason is the longest [Predecessor.Reason], in bytes.
const MaxLossReason = 1024

// String describes the loss in one line.
func (p Predecessor) String() string {
	loss := "any later records are lost"
	if p.LostSize > 0 {
		loss = fmt.Sprintf("records %d to %d, and any later ones, are lost", p.Size, p.LostSize-1)
	}
	return fmt.Sprintf("the first %d records of %q were recovered; %s; reason: %q", p.Size, p.Origin, loss, p.Reason)
}

func (p *Predecessor) append(dst []byte) []byte {
	dst = appendStringField(dst, `,"predecessor":{"origin":`, p.Origin)
	dst = appendHash(appendInt(dst, `,"size":`, p.Size), `,"root":`, &p.Root)
	if p.LostSize > 0 {
		dst = append(appendHash(appendInt(dst, `,"lost":{"size":`, p.LostSize), `,"root":`, &p.LostRoot), '}')
	}
	return append(appendStringField(dst, `,"reason":`, p.Reason), '}')
}

func (p *scanner) predecessor() *Predecessor {
	out := &Predecessor{Origin: p.string(`,"predecessor":{"origin":`), Size: p.int(`,"size":`)}
	p.hash(`,"root":`, &out.Root)
	if at := p.i; p.has(`,"lost":{`) {
		if out.LostSize = p.int(`"size":`); out.LostSize == 0 {
			p.refuse(at, invalidInt("predecessor.lost.size", 0, "more than size"))
		}
		p.hash(`,"root":`, &out.LostRoot)
		p.lit("}")
	}
	out.Reason = p.string(`,"reason":`)
	p.lit("}")
	return out
}

func (p *Predecessor) check() *FieldError {
	if !isKeyName(p.Origin) {
		return invalidText("origin", p.Origin, limitOrigin)
	}
	if e := checkInts(intField{"size", p.Size}, intField{"lost.size", p.LostSize}); e != nil {
		return e
	}
	if p.LostSize <= p.Size && (p.LostSize > 0 || p.LostRoot != merkle.Hash{}) {
		return invalidInt("lost.size", p.LostSize, "more than size")
	}
	return checkText("reason", p.Reason, 1, MaxLossReason, "1 to 1024 bytes of UTF-8")
}
