package reads

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// Event is an answer that shows something of a vault, or one that was refused to somebody who is known there.
type Event struct {
	// How is the method, or the route, that answered.
	How string
	// Auth is how the reader was known: admin, token, cert or oidc.
	Auth string
	// Self: the read ledger itself was read.
	Self bool
	// Key is what was asked for, or with Range what all keys begin with that were; nil with neither: the log, or
	// what Query says.
	Key   []byte
	Range bool
	// Query is a question in other words, such as a statement of SQL.
	Query string
	// Purpose and Case are what the reader gives as his reason.
	Purpose, Case string
	// Outcome is empty for an answer, else the code of the error.
	Outcome string
	// Size and Root are the log that was read, as the answer knew it.
	Size uint64
	Root merkle.Hash
	// Count, Bytes and Items say what was in the answer: see [Items].
	Count, Bytes uint64
	Items        merkle.Hash
}

const continued = " (continued)"

// Continuation returns an event that counts a further part of the same download.
func (e *Event) Continuation() Event {
	next := *e
	next.How += continued
	return next
}

// IsContinuation reports whether an event counts a further part of a download, and so is no read of its own.
func (e *Event) IsContinuation() bool { return strings.HasSuffix(e.How, continued) }

// Show says what an answer has.
func (e *Event) Show(s *Items) { e.Count, e.Bytes, e.Items = s.Count(), s.bytes, s.Root() }

// Items count what an answer has shown, and hash it. The zero value has none.
type Items struct {
	tree  merkle.Tree
	bytes uint64

	withheld bool   // see [Event.Conceal]
	unhashed uint64 // items that are not in the tree
}

// Entry adds a version of a key. given: its value was there too, which has size bytes.
func (s *Items) Entry(key []byte, seq uint64, given bool, size uint64) {
	line := fmt.Appendf(appendBytes([]byte("{"), "key", key), `,"seq":%d,"given":%t}`, seq, given)
	s.tree.Append(merkle.LeafHash(line))
	if given {
		s.bytes += size
	}
}

// Value adds a value by itself.
func (s *Items) Value(id record.ID, size uint64) {
	s.tree.Append(merkle.LeafHash([]byte(id.String())))
	s.bytes += size
}

// Line adds what is a line by itself: a record, an op, a row.
func (s *Items) Line(line []byte) {
	s.tree.Append(merkle.LeafHash(line))
	s.bytes += uint64(len(line))
}

// AddUnhashed adds items by their number and their total length in bytes. The root is then withheld.
func (s *Items) AddUnhashed(count, bytes uint64) {
	s.unhashed += count
	s.bytes += bytes
	s.withheld = true
}

// Count is how many there are.
func (s *Items) Count() uint64 { return s.tree.Size() + s.unhashed }

// Root is the RFC 6962 root over them, or that of the empty tree if it is withheld.
func (s *Items) Root() merkle.Hash {
	if s.withheld {
		return new(merkle.Tree).Root()
	}
	return s.tree.Root()
}

// appendBytes appends a member that is text, or in base64 with 64 behind its name.
func appendBytes(dst []byte, name string, b []byte) []byte {
	if utf8.Valid(b) {
		return record.AppendString(append(dst, `"`+name+`":`...), string(b))
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, `"`+name+`64":"`...), b), '"')
}

// maxQuery is the longest query that is kept as it is, in bytes. Of a longer one its hash is.
const maxQuery = 16 << 10

// Bounds of what readers say themselves, in bytes.
const maxReason = 1000

// kept is an event as there is room for it: texts are UTF-8 and short, and what is too long goes by its hash.
func (e Event) kept() *Event {
	if len(e.Query) > maxQuery {
		e.Query = record.IDOf([]byte(e.Query)).String()
	}
	if len(e.Key) > record.MaxKey {
		e.Key, e.Range, e.Query = nil, false, record.IDOf(e.Key).String()
	}
	for _, text := range []*string{&e.Purpose, &e.Case} {
		*text = (*text)[:min(len(*text), maxReason)]
	}
	for _, text := range []*string{&e.How, &e.Auth, &e.Query, &e.Purpose, &e.Case, &e.Outcome} {
		*text = strings.ToValidUTF8(*text, "\uFFFD")
	}
	return &e
}

// text is the event as it is kept, in the canonical JSON of records.
func (e *Event) text() []byte {
	dst := record.AppendString([]byte(`{"v":1,"how":`), e.How)
	dst = record.AppendString(append(dst, `,"auth":`...), e.Auth)
	if e.Self {
		dst = append(dst, `,"self":true`...)
	}
	switch {
	case e.Range:
		dst = appendBytes(append(dst, ','), "prefix", e.Key)
	case e.Key != nil:
		dst = appendBytes(append(dst, ','), "key", e.Key)
	}
	for _, m := range []struct{ name, text string }{{"query", e.Query}, {"purpose", e.Purpose}, {"case", e.Case}, {"outcome", e.Outcome}} {
		if m.text != "" {
			dst = record.AppendString(append(dst, `,"`+m.name+`":`...), m.text)
		}
	}
	dst = fmt.Appendf(dst, `,"size":%d,"root":%q`, e.Size, e.Root)
	return fmt.Appendf(dst, `,"count":%d,"bytes":%d,"items":%q}`, e.Count, e.Bytes, e.Items)
}

// MarshalJSON gives the event as it is kept.
func (e *Event) MarshalJSON() ([]byte, error) { return e.text(), nil }

// parse reads an event, and refuses what text would write in another way.
func parse(doc []byte) (*Event, error) {
	var m struct {
		V                                        int
		How, Auth, Query, Purpose, Case, Outcome string
		Self                                     bool
		Key, Prefix                              *string
		Key64, Prefix64                          []byte
		Size, Count, Bytes                       uint64
		Root, Items                              string
	}
	if err := json.Unmarshal(doc, &m); err != nil {
		return nil, err
	}
	if m.V != 1 {
		return nil, fmt.Errorf("version %d: %w", m.V, record.ErrUnknownVersion)
	}
	e := &Event{How: m.How, Auth: m.Auth, Self: m.Self, Query: m.Query, Purpose: m.Purpose, Case: m.Case, Outcome: m.Outcome, Size: m.Size, Count: m.Count, Bytes: m.Bytes}
	switch {
	case m.Key != nil:
		e.Key = []byte(*m.Key)
	case m.Key64 != nil:
		e.Key = m.Key64
	case m.Prefix != nil:
		e.Key, e.Range = []byte(*m.Prefix), true
	case m.Prefix64 != nil:
		e.Key, e.Range = m.Prefix64, true
	}
	var err1, err2 error
	e.Root, err1 = merkle.ParseHash(m.Root)
	e.Items, err2 = merkle.ParseHash(m.Items)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	if again := e.text(); !bytes.Equal(again, doc) {
		return nil, fmt.Errorf("%.200q is not in canonical form: expected %.200q", doc, again)
	}
	return e, nil
}
