package wire

import (
	"errors"
	"math"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Newest stands for the newest position where a request names a record.
const Newest = math.MaxUint64

// Start is the first request. It opens a vault, and its reply is an empty [Data].
type Start struct {
	Vault  string
	VKeys  []string // the verifier keys of the host's signing keys
	Signed uint64   // the size of the largest checkpoint that the host has signed
	Memory uint64   // the limit of the guest's memory, in bytes
	// Manual turns off the work that runs on timers, which is publishing and scrubbing. The files
	// then depend only on the requests, the clock and the random bytes.
	Manual bool
}

// Commit asks for a transaction. Its reply is a [Receipt].
type Commit struct {
	Actor string
	ID    string // the idempotency id
	Ops   []Op
}

// OpKind says what an [Op] does.
type OpKind uint8

// The kinds of ops.
const (
	Put OpKind = iota
	Delete
)

// Op is a part of a transaction. A delete has no type and no value.
type Op struct {
	Kind  OpKind
	Key   []byte
	If    record.Cond // the zero value always holds
	Type  string
	Value []byte
}

// Get asks for a key's version and a range of its value. Its reply is a [Value].
type Get struct {
	Key    []byte
	At     uint64 // the record after which the key is read, or Newest
	Offset uint64
	Length uint32 // the reply has fewer bytes if the value ends, and never more than MaxPiece
}

// Prove asks for the proof of a key's version, or of its absence. Its reply is a [Data].
type Prove struct {
	Key []byte
	At  uint64 // as in Get
}

// Checkpoint asks for the newest signed checkpoint. Its reply is a [Data].
type Checkpoint struct{}

// Tile asks for a tile or an entry bundle by its path in C2SP tlog-tiles. Its reply is a [Data].
type Tile struct{ Path string }

// Stop closes the vault. Its reply is an empty [Data], after which the guest exits.
type Stop struct{}

// Sign is the guest's request for a signature of a checkpoint. Its reply is a [Data].
type Sign struct {
	Key     uint8 // an index into Start.VKeys
	Head    proof.Checkpoint
	Seconds uint64        // the POSIX time of a cosignature; 0 for the log's key
	Old     uint64        // the size of the largest checkpoint that the host has signed
	Path    []merkle.Hash // the consistency proof between Old and Head
}

// Data is a reply that consists of bytes.
type Data struct{ Bytes []byte }

// Receipt is the reply to a [Commit]; see [vault.Receipt].
type Receipt struct {
	Seq, Size  uint64
	Root       merkle.Hash
	Time       uint64 // POSIX nanoseconds
	Replayed   bool
	Checkpoint []byte
}

// Value is the reply to a [Get].
type Value struct {
	Seq   uint64 // the record that wrote the version
	Time  uint64 // of that record, in POSIX nanoseconds
	ID    record.ID
	Size  uint64 // of the whole value
	Type  string
	Bytes []byte
}

// Failure is the reply to a request that failed. It matches the error of package base that its code stands for.
type Failure struct {
	Code    uint8
	Message string
}

// codes gives the error of each code. Code 0 is any other error. An error that matches several gets the lowest.
var codes = [...]error{
	1: base.ErrUnknown, 2: base.ErrPoisoned, 3: retention.ErrErased, 4: base.ErrConflict, 5: base.ErrLimit,
	6: base.ErrInvalid, 7: base.ErrNotFound, 8: base.ErrFuture, 9: base.ErrDenied, 10: base.ErrLocked,
	11: base.ErrBusy, 12: base.ErrFull, 13: base.ErrRefused, 14: base.ErrReadOnly, 15: base.ErrDamaged,
}

// Fail returns the reply that reports an error.
func Fail(err error) *Failure {
	for code := 1; code < len(codes); code++ {
		if errors.Is(err, codes[code]) {
			return &Failure{Code: uint8(code), Message: err.Error()}
		}
	}
	return &Failure{Message: err.Error()}
}

func (m *Failure) Error() string { return m.Message }

// Unwrap returns the error that the code stands for, or nil.
func (m *Failure) Unwrap() error { return codes[m.Code] }

// Answers reports whether a message has a type that can answer a request.
func Answers(reply, request Message) bool {
	var expected Message = &Data{}
	switch request.(type) {
	case *Commit:
		expected = &Receipt{}
	case *Get:
		expected = &Value{}
	}
	_, failed := reply.(*Failure)
	return failed || reply.kind() == expected.kind()
}

func (*Start) kind() byte      { return 1 }
func (*Commit) kind() byte     { return 2 }
func (*Get) kind() byte        { return 3 }
func (*Prove) kind() byte      { return 4 }
func (*Checkpoint) kind() byte { return 5 }
func (*Tile) kind() byte       { return 6 }
func (*Stop) kind() byte       { return 7 }
func (*Sign) kind() byte       { return 8 }
func (*Data) kind() byte       { return 128 }
func (*Receipt) kind() byte    { return 129 }
func (*Value) kind() byte      { return 130 }
func (*Failure) kind() byte    { return 131 }

func ofKind(kind byte) Message {
	switch kind {
	case 1:
		return &Start{}
	case 2:
		return &Commit{}
	case 3:
		return &Get{}
	case 4:
		return &Prove{}
	case 5:
		return &Checkpoint{}
	case 6:
		return &Tile{}
	case 7:
		return &Stop{}
	case 8:
		return &Sign{}
	case 128:
		return &Data{}
	case 129:
		return &Receipt{}
	case 130:
		return &Value{}
	case 131:
		return &Failure{}
	}
	return nil
}

func (m *Start) fields(c *codec) {
	c.text(&m.Vault)
	list(c, &m.VKeys, c.text)
	c.u64(&m.Signed)
	c.u64(&m.Memory)
	c.flag(&m.Manual)
}

func (m *Commit) fields(c *codec) {
	c.text(&m.Actor)
	c.text(&m.ID)
	list(c, &m.Ops, func(op *Op) {
		c.u8((*uint8)(&op.Kind), uint8(Delete))
		c.bytes(&op.Key)
		switch c.u8((*uint8)(&op.If.Kind), uint8(record.HasValue)); op.If.Kind {
		case record.AtSeq:
			c.u64(&op.If.Seq)
		case record.HasValue:
			c.fixed(op.If.Value[:])
		}
		if op.Kind == Put {
			c.text(&op.Type)
			c.bytes(&op.Value)
		}
	})
}

func (m *Get) fields(c *codec) {
	c.bytes(&m.Key)
	c.u64(&m.At)
	c.u64(&m.Offset)
	c.u32(&m.Length)
}

func (m *Prove) fields(c *codec) {
	c.bytes(&m.Key)
	c.u64(&m.At)
}

func (*Checkpoint) fields(*codec) {}
func (m *Tile) fields(c *codec)   { c.text(&m.Path) }
func (*Stop) fields(*codec)       {}

func (m *Sign) fields(c *codec) {
	c.u8(&m.Key, math.MaxUint8)
	c.text(&m.Head.Origin)
	c.u64(&m.Head.Size)
	c.fixed(m.Head.Root[:])
	c.u64(&m.Seconds)
	c.u64(&m.Old)
	list(c, &m.Path, func(h *merkle.Hash) { c.fixed(h[:]) })
}

func (m *Data) fields(c *codec) { c.bytes(&m.Bytes) }

func (m *Receipt) fields(c *codec) {
	c.u64(&m.Seq)
	c.u64(&m.Size)
	c.fixed(m.Root[:])
	c.u64(&m.Time)
	c.flag(&m.Replayed)
	c.bytes(&m.Checkpoint)
}

func (m *Value) fields(c *codec) {
	c.u64(&m.Seq)
	c.u64(&m.Time)
	c.fixed(m.ID[:])
	c.u64(&m.Size)
	c.text(&m.Type)
	c.bytes(&m.Bytes)
}

func (m *Failure) fields(c *codec) {
	c.u8(&m.Code, uint8(len(codes)-1))
	c.text(&m.Message)
}
