package lanes

// This file has the stored formats, which docs/format.md specifies.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"mime"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

const version = 1

// Prefix begins the keys in which home keeps its records of lanes. They are users' keys, because a client of a server
// can write no others. No lane may write them.
const Prefix = retain.LanePrefix

// Provisional is added to the number of a lane's record where it appears among the numbers of home's records.
const Provisional = 1_000_000_000_000

// Keys in a lane's system space.
const (
	identityKey = "lane"
	noteKey     = "lane/tx"
)

// Folders under Prefix.
const (
	lanesFolder     = Prefix + "lanes/"
	receiptsFolder  = retain.LaneReceipts
	conflictsFolder = Prefix + "conflicts/"
	valuesFolder    = Prefix + "values/"
	resolvedFolder  = retain.LaneResolutions
)

const jsonType = "application/json"

// Reserved reports whether a key is under [Prefix].
func Reserved(key []byte) bool { return bytes.HasPrefix(key, []byte(Prefix)) }

// IsNote reports whether op is the note that ends a lane transaction.
func IsNote(op *record.Op) bool {
	return op.Kind == record.OpPut && op.Space == record.SpaceSystem && string(op.Key) == noteKey
}

// keyFor returns the key in a folder for one record of a lane. These keys sort as the records do.
func keyFor(folder, lane string, seq uint64) []byte {
	return fmt.Appendf(nil, "%s%s/%016d", folder, lane, seq)
}

// parseKey is the inverse of keyFor.
func parseKey(folder string, key []byte) (lane string, seq uint64, ok bool) {
	lane, number, _ := strings.Cut(strings.TrimPrefix(string(key), folder), "/")
	seq, err := strconv.ParseUint(number, 10, 53)
	return lane, seq, err == nil && bytes.Equal(key, keyFor(folder, lane, seq))
}

// Identity is what a lane's first transaction says about it. Home keeps a copy.
type Identity struct {
	V       int    `json:"v"`
	Name    string `json:"name"`     // for people; two lanes may have the same
	Key     string `json:"key"`      // the lane's verifier key
	Home    string `json:"home"`     // the id of home's vault
	HomeKey string `json:"home_key"` // home's verifier key when the lane was created
	// Where and HomeVault say where the device looks for home.
	Where     string `json:"where"`
	HomeVault string `json:"home_vault"`
}

// ID identifies the lane at home. It follows from the lane's key, so no other lane can claim it.
func (i *Identity) ID() string { return IDOf(i.Key) }

// IDOf returns the id of the lane that has a verifier key.
func IDOf(vkey string) string { return record.IDOf([]byte(vkey)).Hex()[:32] }

func (i *Identity) check() error {
	if _, err := proof.ParseVKey(i.Key); err != nil {
		return err
	}
	if len(i.Home) != 32 || strings.Trim(i.Home, "0123456789abcdef") != "" {
		return fmt.Errorf("home %.80q: expected the id of a vault", i.Home)
	}
	return base.CheckName(i.Name)
}

// note is the last op of a lane transaction. A base is the number of the record that wrote the version which the device
// saw: one of home's, one of the lane's plus Provisional, or 0 if the key had no version.
type note struct {
	V        int       `json:"v"`
	HomeSeq  uint64    `json:"home_seq"`  // the newest record in the device's mirror
	HomeLine record.ID `json:"home_line"` // the SHA-256 of that commit line, which binds all earlier records
	Class    string    `json:"class,omitempty"`
	Bases    []uint64  `json:"bases"` // of each op before the note; 0 for an append
	Reads    []read    `json:"reads,omitempty"`
}

// read is a key that a transaction depends on, but does not write.
type read struct {
	Key  []byte `json:"key"`
	Base uint64 `json:"base"`
}

func (n *note) check() error {
	for _, r := range n.Reads {
		if len(r.Key) == 0 || len(r.Key) > record.MaxKey {
			return fmt.Errorf("it depends on a key of %d bytes", len(r.Key))
		}
	}
	return nil
}

// receipt says that home has dealt with one record of a lane, and proves that the lane has signed it.
type receipt struct {
	V       int    `json:"v"`
	Name    string `json:"name"`
	Key     string `json:"key"`
	Applied bool   `json:"applied"`
	Proof   string `json:"proof"`
	Ops     string `json:"ops,omitempty"` // the op lines of a wide transaction
}

func (r *receipt) check() error { return base.CheckName(r.Name) }

// receiptType is the media type of a receipt. It names the lane's checkpoint, so that the cursor is in home's log and
// outlives values that are encrypted or disposed of.
func receiptType(head proof.Checkpoint) string {
	return fmt.Sprintf("%s; lane-size=%d; lane-root=%q", jsonType, head.Size, head.Root.String())
}

// cursor is a lane's last receipt. The zero value means that nothing was merged.
type cursor struct {
	seq  uint64 // the lane's record
	size uint64 // of the lane's checkpoint at that merge
	root merkle.Hash
}

func parseCursor(e ledger.Entry) (c cursor, err error) {
	_, seq, ok := parseKey(receiptsFolder, e.Key)
	_, params, _ := mime.ParseMediaType(e.Type) // an error leaves the parameters empty
	size, badSize := strconv.ParseUint(params["lane-size"], 10, 53)
	root, badRoot := merkle.ParseHash(params["lane-root"])
	if !ok || badSize != nil || badRoot != nil || size <= seq {
		return c, fmt.Errorf("%w: key %q, which record %d of home wrote, is not a receipt; delete it, or put its earlier version back", base.ErrDamaged, e.Key, e.Seq)
	}
	return cursor{seq, size, root}, nil
}

// Conflict is a lane transaction that home did not apply.
type Conflict struct {
	V      int    `json:"v"`
	Name   string `json:"name"` // of the lane
	Reason string `json:"reason"`
	Actor  string `json:"actor,omitempty"`
	Class  string `json:"class,omitempty"`
	// Partial is set if Ops lacks something that cannot be merged. It remains in the lane's log.
	Partial bool       `json:"partial,omitempty"`
	Ops     []Disputed `json:"ops"`

	Lane    string `json:"-"` // the lane's id
	LaneSeq uint64 `json:"-"` // the lane's record
	Seq     uint64 `json:"-"` // home's record, by which people name the conflict

	UsesStandIn  bool `json:"-"` // this merge has kept values under [Conflict.StandIn]
	NeedsSubject bool `json:"-"` // this merge was refused a value for lack of its data subject
}

// Disputed is one op of a conflict, with both sides.
type Disputed struct {
	Op    string `json:"op"` // put, delete, append, or if
	Key   []byte `json:"key,omitempty"`
	Base  uint64 `json:"base"` // as in the lane's note
	Stale bool   `json:"stale,omitempty"`
	// Lane and Home are the values of the two sides. nil means that the side has none.
	Lane    *Side  `json:"lane,omitempty"`
	Home    *Side  `json:"home,omitempty"`
	HomeSeq uint64 `json:"home_seq"` // the record of home's version, which may be a delete; 0 if there was none
}

// Side describes a value.
type Side struct {
	Value record.ID `json:"value"`
	Size  uint64    `json:"size"`
	Type  string    `json:"type,omitempty"`
}

var opKinds = map[string]record.OpKind{"put": record.OpPut, "delete": record.OpDelete, "append": record.OpAppend, "if": record.OpIf}

func (c *Conflict) check() error {
	for i, d := range c.Ops {
		op := record.Op{Kind: opKinds[d.Op]}
		if op.Kind == 0 || op.HasValue() != (d.Lane != nil) || op.Kind.WritesKey() && Reserved(d.Key) {
			return fmt.Errorf("op %d is not one that a lane can write", i)
		}
	}
	return base.CheckName(c.Name)
}

// ValueKey returns the key under which home keeps a value of the lane's side.
func (c *Conflict) ValueKey(s *Side) []byte {
	return fmt.Appendf(keyFor(valuesFolder, c.Lane, c.LaneSeq), "/%s", s.Value.Hex())
}

// resolution closes a conflict.
type resolution struct {
	V    int    `json:"v"`
	Take string `json:"take"` // lane or home
}

// encode returns a document as one line of JSON.
func encode(doc any) []byte {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	if err := e.Encode(doc); err != nil {
		panic(err) // these types always encode
	}
	return text.Bytes()
}

type document interface{ check() error }

// decode reads a document. The error is [base.ErrUnsupported] for a later version, and otherwise [base.ErrInvalid].
func decode(text []byte, doc document) error {
	var head struct{ V int }
	err := json.Unmarshal(text, &head)
	switch {
	case err != nil:
	case head.V > version:
		return fmt.Errorf("%w: a lane document of version %d", base.ErrUnsupported, head.V)
	case head.V != version:
		err = fmt.Errorf("version %d", head.V)
	default:
		d := json.NewDecoder(bytes.NewReader(text))
		d.DisallowUnknownFields()
		if err = d.Decode(doc); err == nil {
			err = doc.check()
		}
	}
	if err != nil {
		return fmt.Errorf("%w: a malformed lane document: %v", base.ErrInvalid, err)
	}
	return nil
}
