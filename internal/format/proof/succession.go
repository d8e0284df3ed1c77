package proof

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// Who speaks for a log changes: genesis names the first authority document, and each
// later one has a record that enough keys of the document before it and enough of its
// own have signed (docs/format.md §2.5). All of them together, from genesis on, show
// anybody who knows the first record or an older key of the log what its key is now:
//
//	record {"v":1,"kind":"genesis",…}
//	document {"v":1,"kind":"authority",…}     that it names
//	record {"v":1,"kind":"authority",…}       and so on, without a gap
//	document {"v":1,"kind":"authority",…}

// Succession is that text: Documents[i] is what Records[i] put into force.
type Succession struct {
	Records, Documents [][]byte
}

// Append appends the text.
func (s Succession) Append(dst []byte) []byte {
	for i := range s.Records {
		dst = fmt.Appendf(dst, "record %s\ndocument %s\n", s.Records[i], s.Documents[i])
	}
	return dst
}

// ParseSuccession reads what Append writes. Nothing in it is verified yet.
func ParseSuccession(text []byte) (Succession, error) {
	r := lineReader{rest: text}
	s, err := r.succession()
	if err == nil && len(r.rest) > 0 {
		err = r.fail("unexpected text after this line")
	}
	return s, err
}

func (r *lineReader) succession() (s Succession, err error) {
	for {
		rec, ok := r.field("record ")
		if !ok {
			break
		}
		doc, ok := r.field("document ")
		if !ok {
			return s, r.fail("expected the next line to be `document {…}`")
		}
		s.Records, s.Documents = append(s.Records, rec), append(s.Documents, doc)
	}
	if len(s.Records) == 0 {
		return s, r.fail("expected the next line to be `record {…}`")
	}
	return s, nil
}

// Succeeded is a succession that was verified.
type Succeeded struct {
	Genesis *record.Genesis
	Reigns  []Reign // the first is that of genesis
	// Origin is the log's origin at the end. Predecessors are its earlier ones, whose roots only a handover proves.
	Origin       string
	Predecessors []record.Predecessor
}

// Reign is an authority document and the record that put it into force.
type Reign struct {
	record.Authority
	Seq    uint64           // of its record
	Record *record.Document // nil: genesis
	// message is what its signatures sign.
	message []byte
}

// Verify shows that each document follows from genesis by the signatures of enough keys.
// That genesis is that of a log, its caller knows, or a checkpoint shows. Errors wrap
// ErrFormat, ErrUnknownVersion, ErrSignature or ErrDamaged.
func (s Succession) Verify() (*Succeeded, error) {
	out := &Succeeded{}
	var before *record.Record
	for i, line := range s.Records {
		rec, err := record.Parse(line)
		if err != nil {
			return nil, fmt.Errorf("%w succession: entry %d: %w", ErrFormat, i, err)
		}
		if err := record.Unsupported(rec); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnknownVersion, err)
		}
		r, want := Reign{Seq: rec.Seq}, record.ID{}
		switch b := rec.Body.(type) {
		case *record.Genesis:
			out.Genesis, out.Origin, want = b, b.Origin, b.Authority
		case *record.Document:
			r.Record, want = b, b.Doc
		}
		if (i == 0) != (rec.Kind == record.KindGenesis) || i > 0 && (rec.Kind != record.KindAuthority || rec.Seq <= before.Seq) {
			return nil, fmt.Errorf("%w succession: entry %d is record %d, a %s; expected genesis followed by authority records in order", ErrFormat, i, rec.Seq, rec.Kind)
		}
		if got := record.IDOf(s.Documents[i]); got != want {
			return nil, fmt.Errorf("%w succession: record %d names the document %v, but is followed by %v", ErrFormat, rec.Seq, want, got)
		}
		doc, err := record.ParseAuthority(s.Documents[i])
		if errors.Is(err, record.ErrUnknownVersion) {
			return nil, fmt.Errorf("%w: %w", ErrUnknownVersion, err)
		}
		if err != nil {
			return nil, fmt.Errorf("%w succession: document %v: %w", ErrFormat, want, err)
		}
		if i == 0 && doc.Predecessor != nil {
			return nil, fmt.Errorf("%w succession: the first authority names a predecessor", ErrFormat)
		}
		r.Authority = *doc
		if i > 0 {
			r.message = r.Record.SignedMessage(out.Genesis.Vault, before.Seq, merkle.LeafHash(s.Records[i-1]))
			last := &out.Reigns[i-1]
			if want := uint64(i); r.Record.Number != want {
				return nil, fmt.Errorf("%w succession: record %d: authority %d, expected %d", ErrFormat, rec.Seq, r.Record.Number, want)
			}
			if out.Origin, err = OriginAfter(out.Origin, out.Predecessors, doc, rec.Seq); err == nil {
				err = Succeeds(out.Origin, doc, &last.Authority, r.message, r.Record.Sigs)
			}
			if errors.Is(err, ErrInvalid) {
				err = fmt.Errorf("%w %d: %v", ErrDamaged, rec.Seq, err)
			}
			if err != nil {
				return nil, fmt.Errorf("record %d, authority %d: %w", rec.Seq, r.Record.Number, err)
			}
		}
		if doc.Predecessor != nil {
			out.Predecessors = append(out.Predecessors, *doc.Predecessor)
		}
		out.Reigns = append(out.Reigns, r)
		before = rec
	}
	return out, nil
}

// Succeeds says whether an authority may follow another one: its keys are such that the
// log can go on, and enough of those before it and of its own have signed. Errors wrap
// ErrInvalid or ErrSignature.
func Succeeds(origin string, next, before *record.Authority, message []byte, sigs []record.Sig) error {
	if err := CheckAuthority(origin, next); err != nil {
		return err
	}
	if err := VerifyDocument(before, message, sigs); err != nil {
		return fmt.Errorf("the previous authority: %w", err)
	}
	if err := VerifyDocument(next, message, sigs); err != nil {
		return fmt.Errorf("the new authority: %w", err)
	}
	return nil
}

// CheckAuthority says whether an authority document can follow another one of a log: it
// has one key for the log and at most one for cosignatures, both named by the origin; no
// public key stands there twice, whatever it is called; and all keys of authority can
// sign, so that the threshold can be reached. Errors wrap ErrInvalid.
func CheckAuthority(origin string, a *record.Authority) error {
	seen := map[string]string{} // names, by identity: a stranger's document may have very many
	logs, cosigners := 0, 0
	for i := range a.Keys {
		k := &a.Keys[i]
		key, err := ParseVKey(k.VKey)
		if err != nil {
			return fmt.Errorf("%w authority: %w", ErrInvalid, err)
		}
		if key.typ == TypeCosignEd25519 {
			return fmt.Errorf("%w authority: %s is a witness's key, of type %d; expected %d or %d", ErrInvalid, key.KeyName(), key.typ, TypeEd25519, TypeMLDSA44)
		}
		if other, twice := seen[key.identity()]; twice {
			return fmt.Errorf("%w authority: %s and %s are one key under two names, which would count twice", ErrInvalid, other, key.KeyName())
		}
		seen[key.identity()] = key.KeyName()
		for role, typ := range map[string]byte{record.RoleLog: TypeEd25519, record.RoleCosigner: TypeMLDSA44} {
			if k.Has(role) && (key.typ != typ || key.name != origin) {
				return fmt.Errorf("%w authority: the %s key %s has the name %q and type %d, expected %q and %d", ErrInvalid, role, key.KeyName(), key.name, key.typ, origin, typ)
			}
		}
		if k.Has(record.RoleLog) {
			logs++
		}
		if k.Has(record.RoleCosigner) {
			cosigners++
		}
	}
	if logs != 1 || cosigners > 1 {
		return fmt.Errorf("%w authority: %d log keys and %d cosigner keys, expected 1 and at most 1", ErrInvalid, logs, cosigners)
	}
	if _, err := a.Append(nil); err != nil { // a threshold that nobody can reach, for one
		return fmt.Errorf("%w authority: %w", ErrInvalid, err)
	}
	return nil
}

// VerifyDocument says whether enough keys of an authority have signed a document's
// message. A key counts once, also if it stands there under two names. The error wraps
// ErrSignature.
func VerifyDocument(a *record.Authority, message []byte, sigs []record.Sig) error {
	signed := map[string]bool{}
	for i := range a.Keys {
		if !a.Keys[i].Has(record.RoleAuthority) {
			continue
		}
		key, err := ParseVKey(a.Keys[i].VKey)
		if err != nil || signed[key.identity()] {
			continue // a type that this program does not know, or one that has signed
		}
		if key.signed(message, sigs) {
			signed[key.identity()] = true
		}
	}
	if n := uint64(len(signed)); n < a.Threshold {
		return fmt.Errorf("%w: %d valid signatures by authority keys, expected %d", ErrSignature, n, a.Threshold)
	}
	return nil
}

// signed reports whether one of the signatures is the key's.
func (k VKey) signed(message []byte, sigs []record.Sig) bool {
	name := k.KeyName()
	return slices.ContainsFunc(sigs, func(s record.Sig) bool { return s.Key == name && k.VerifyMessage(message, s) == nil })
}

// identity is the same for two keys that are one, whatever their names.
func (k VKey) identity() string { return string(k.typ) + string(k.public) }

// KeysOf are the verifier keys of an authority with a role, in its order.
func KeysOf(a *record.Authority, role string) (vkeys []string) {
	for i := range a.Keys {
		if a.Keys[i].Has(role) {
			vkeys = append(vkeys, a.Keys[i].VKey)
		}
	}
	return vkeys
}

// Newest is the authority at the end.
func (s *Succeeded) Newest() *Reign { return &s.Reigns[len(s.Reigns)-1] }

// LogKey is the log's key now, for somebody who knows it by an older one. That one must
// itself have signed the record that took it out of force: otherwise anybody who has
// never been the log could say that he follows it. Errors wrap ErrSignature.
// For a key of an earlier origin the error is a [*NewOriginError].
func (s *Succeeded) LogKey(known string) (string, error) {
	if e := s.ended(known); e != nil {
		return "", e
	}
	return s.successor(known)
}

// successor is LogKey across all origins.
func (s *Succeeded) successor(known string) (string, error) {
	last := -1
	for i := range s.Reigns {
		// Of several in genesis only the first is the log's. Anybody can write a key behind his own.
		if slices.Index(KeysOf(&s.Reigns[i].Authority, record.RoleLog), known) == 0 {
			last = i
		}
	}
	if last < 0 {
		return "", fmt.Errorf("%w: the key %s was never the verifier key of the log %q", ErrSignature, record.KeyIDOf(known), s.Origin)
	}
	if last < len(s.Reigns)-1 {
		next := &s.Reigns[last+1]
		key, err := ParseVKey(known)
		if err != nil {
			return "", err
		}
		if !key.signed(next.message, next.Record.Sigs) {
			return "", fmt.Errorf("%w: the key %s has not signed authority %d, which replaced it; get the new verifier key from a source that you trust", ErrSignature, key.KeyName(), next.Record.Number)
		}
	}
	return KeysOf(&s.Newest().Authority, record.RoleLog)[0], nil
}
