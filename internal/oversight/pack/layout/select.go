package layout

import (
	"bytes"
	"cmp"
	"slices"
	"unicode/utf8"

	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Selected says what a selected op is.
type Selected struct {
	Kind    string // empty if the op is not selected
	Omitted string // why the op is only listed, and is no entry
	Table   *Table // of a row or a definition
	Class   string // of a value
	Tracked bool   // the key is in the ranges, so its history is complete
	First   bool   // a filter has selected the key for the first time
	// Unlisted is set for a version whose locks and S3 deletes may be outside the ranges; see [ChangeKeys].
	Unlisted bool
	// Accompanies is set for the companion of an earlier entry of its record.
	Accompanies bool
	// Persons is set for a shared batch that is an entry only for the lines of these pseudonyms.
	Persons []string
}

// Facts is what [Plan.Select] needs beyond a transaction.
type Facts interface {
	DefaultClass() string
	// Marker returns what the marker of a data key says.
	Marker(id encryption.KeyID) (retain.DataKey, error)
	// Shares returns what the markers say of the lines of a shared batch in record seq.
	Shares(seq uint64, op *record.Op) ([]retain.DataKey, error)
}

// walk is what a plan remembers of the ops so far. Only selected ops change it, because a verifier sees no others.
type walk struct {
	filtered map[Digest]bool // the keys of which a filter has selected a value; false after another subject's value
	versions map[Digest]bool // by their names, whether versions are entries, where the ranges do not tell
	authors  map[Digest]Remarks
	omitted  map[string]uint64 // by why
	unproven bool              // the proofs would not show that a companion is missing

	seq  uint64  // the last record with an entry that can have companions
	puts putKeys // the keys of those entries
}

// putKeys is a set of keys, by the media type of their custody records. That type has a hash of the key, so it is only
// computed in a record that has a companion.
type putKeys struct {
	unhashed [][]byte
	types    map[string]bool
}

func (k *putKeys) has(mediaType string) bool {
	if k.types == nil {
		k.types = map[string]bool{}
	}
	for _, key := range k.unhashed {
		k.types[custody.RecordType(key)] = true
	}
	k.unhashed = nil
	return k.types[mediaType]
}

var companionKinds = map[retain.Kind]string{
	retain.ObjectMeta: KindObjectMeta, retain.Custody: KindCustody, retain.LaneOrigin: KindLane, retain.Reason: KindReason,
}

// companionKind returns the kind of a companion, or "" for any other op.
func companionKind(op *record.Op) string {
	if op.IsClaimedActor() {
		return KindClaimedActor
	}
	return companionKinds[retain.KindOf(op)]
}

// Select decides whether an op is an entry. Call it for the ops up to the position, in the order of the log.
func (p *Plan) Select(r *Record, op *record.Op, facts Facts) (s Selected, err error) {
	if op.Kind == record.OpIf {
		return s, nil
	}
	if op.Kind.WritesKey() && p.IsPointer(op.Space, op.Key) {
		return s, p.checkPointer(op)
	}
	s.Tracked = p.Tracks(op)
	s.Kind, s.Table = p.kindOf(op, s.Tracked)
	if p.Version == 1 {
		if s, err = p.selectValue(r, op, s, facts); err != nil {
			return s, err
		}
		return p.selectLines(r, op, s, facts) // an earlier version must not hide a shared batch
	}
	kind, attached := retain.KindOf(op), s
	attached.Kind = p.attachedKind(op, s.Kind)
	switch change, name := changeOf(op); {
	case change != "" && s.Kind != KindHold:
		s = p.selectChange(r, change, name)
	case companionKind(op) != "":
		s, err = p.selectCompanion(r, op, s, facts)
	case kind != retain.Unknown && !kind.IsCompanion():
		s, err = p.selectValue(r, op, s, facts)
	case p.selection.Pseudonym == "" || p.seq == r.Seq:
		s = Selected{Kind: KindUnknown, Omitted: UnknownKind}
	}
	if err == nil && attached.Kind != "" {
		attached.First = s.First
		s, err = p.selectAttached(r, op, attached, facts)
	}
	if err == nil {
		s, err = p.selectLines(r, op, s, facts)
	}
	if s.Kind != "" {
		p.remember(r, op, &s)
	}
	return s, err
}

// kindOf returns the kind of entry that an op would be in version 1, or "" if the prefix and the tables leave it out.
func (p *Plan) kindOf(op *record.Op, tracked bool) (string, *Table) {
	s := &p.selection
	switch {
	case op.Kind == record.OpAppend && !s.Narrowed():
		return KindKeyless, nil
	case !op.Kind.WritesKey():
	case op.Space == record.SpaceUser && (!s.Narrowed() || len(s.Prefix) > 0 && bytes.HasPrefix(op.Key, s.Prefix) || s.Events != nil && tracked):
		return KindKey, nil
	case op.Space == record.SpaceSystem && tracked && HoldRange(s.Hold).Holds(op.Space, op.Key):
		return KindHold, nil
	case op.Space == record.SpaceSQL && p.rows[rowPrefix(op.Key)] != nil:
		return KindRow, p.rows[rowPrefix(op.Key)]
	case op.Space == record.SpaceSQL && tracked:
		return KindTable, p.defined[string(op.Key)]
	}
	return "", nil
}

// filing returns the class and the pseudonym of a value.
func (p *Plan) filing(r *Record, op *record.Op, kind string, facts Facts) (retain.DataKey, error) {
	use := retain.Use{Seq: r.Seq, Op: op, Class: cmp.Or(r.Tx().Class, facts.DefaultClass())}
	switch {
	case !op.HasValue():
		return retain.DataKey{}, nil
	case p.Version == 1 && kind != KindRow && len(p.Filters) == 0: // such a package has no marker for it
		return retain.DataKey{Class: use.Class}, nil
	}
	return p.classes.FilingOf(markerLog{facts: facts}, use)
}

// selectValue selects an op for its own sake.
func (p *Plan) selectValue(r *Record, op *record.Op, s Selected, facts Facts) (Selected, error) {
	listed := s.Tracked || p.all
	if s.Kind == "" || !listed && len(p.Filters) == 0 {
		return Selected{}, nil
	}
	filed, err := p.filing(r, op, s.Kind, facts)
	if s.Kind == KindKey && p.skipsBatch(op) {
		s.Omitted = OtherDate
	}
	if s.Class = filed.Class; err != nil || s.Kind == KindHold || s.Kind == KindTable || listed && !p.dated {
		return s, err
	}
	held, during := p.holdsOn(op, filed, r.instant())
	if !listed && (s.Kind == KindKey || s.Kind == KindRow) {
		key := DigestOf(op.StoredKey())
		switch ours, known := p.filtered[key]; {
		case held:
			s.First, p.filtered[key] = !known, true
		case ours && !op.HasValue():
			held, during = true, true
		case p.selection.Pseudonym != "" && p.Named[key]:
			s.Omitted, p.filtered[key] = OtherSubject, false
			return s, nil
		}
	}
	if !held && !listed {
		return Selected{}, nil
	}
	if !during || !p.selection.Dates.Contains(r.Parsed.Time) {
		s.Omitted = OtherDate
	}
	return s, nil
}

// holdsOn reports whether a scope names an op, and whether the dates of such a scope contain a time.
func (p *Plan) holdsOn(op *record.Op, filed retain.DataKey, at retention.Dates) (held, during bool) {
	for _, scope := range p.classes.Scopes(&retain.Use{Op: op, Class: filed.Class, Pseudonym: filed.Pseudonym}, true) {
		dates := p.holds[scope]
		held = held || len(dates) > 0
		during = during || slices.ContainsFunc(dates, at.Overlaps)
	}
	return held, during
}

// selectCompanion selects a companion with the entry that it describes. Without one, it counts as any other value.
func (p *Plan) selectCompanion(r *Record, op *record.Op, s Selected, facts Facts) (Selected, error) {
	kind, inPlace := companionKind(op), s.Kind != "" || !p.selection.Narrowed()
	s.Kind, s.Accompanies = kind, p.seq == r.Seq
	switch kind {
	case KindObjectMeta:
		s.Accompanies = s.Accompanies && p.puts.has(custody.RecordType(op.Key))
	case KindCustody:
		s.Accompanies = s.Accompanies && p.puts.has(op.Type)
	}
	switch {
	case s.Accompanies, kind == KindLane && p.Named[DigestOf(op.StoredKey())]:
	case inPlace:
		return p.selectValue(r, op, s, facts)
	default:
		return Selected{}, nil
	}
	filed, err := p.filing(r, op, kind, facts)
	s.Class = filed.Class
	if subject := p.selection.Pseudonym; subject != "" && !slices.Contains([]string{"", retain.NoSubject, subject}, filed.Pseudonym) {
		s.Omitted = OtherSubject
	}
	return s, err
}

// changes are the places that say what happened to a version after it was written. Its name follows the prefix.
var changes = []struct {
	kind   string
	space  byte
	prefix string
}{
	{KindObjectDelete, record.SpaceHidden, ""},
	{KindLock, record.SpaceSystem, retain.LockKey(retention.Scope{Kind: retention.OfVersion})},
	{KindObjectHold, record.SpaceSystem, retain.VersionHolds},
}

// ChangeKeys returns the stored keys of the lock, the S3 hold and the S3 delete of the version with a name.
func ChangeKeys(name string) (keys [][]byte) {
	for _, c := range changes {
		keys = append(keys, append([]byte{c.space}, c.prefix+name...))
	}
	return keys
}

func changeOf(op *record.Op) (kind, name string) {
	for _, c := range changes {
		if op.Kind.WritesKey() && op.Space == c.space && bytes.HasPrefix(op.Key, []byte(c.prefix)) {
			return c.kind, string(op.Key[len(c.prefix):])
		}
	}
	return "", ""
}

// maxNamedKey is the longest key that the name of a version spells out (docs/format.md §37).
const maxNamedKey = 800

// changeRanges returns the ranges with the changes of the versions in a range of users' keys.
func changeRanges(r Range) (ranges []Range) {
	name := string(r.From)
	if len(name) > maxNamedKey {
		return nil
	}
	if string(r.To) == name+"\x00" {
		name += "@"
	}
	for _, key := range ChangeKeys(name) {
		ranges = append(ranges, prefixRange(key[0], key[1:]))
	}
	return ranges
}

// selectChange selects each change of a version that is an entry. That of an omitted version goes by its own date.
func (p *Plan) selectChange(r *Record, kind, name string) Selected {
	isEntry, known := p.versions[DigestOf([]byte(name))]
	key, spelled := retention.Scope{Kind: retention.OfVersion, Value: name}.VersionKey()
	during := true
	if version := (&record.Op{Kind: record.OpPut, Space: record.SpaceUser, Key: []byte(key)}); spelled && p.Tracks(version) {
		_, during = p.holdsOn(version, retain.DataKey{}, r.instant())
	} else if !known && (!p.all || p.selection.Narrowed()) {
		return Selected{}
	}
	if isEntry || during && p.selection.Dates.Contains(r.Parsed.Time) {
		return Selected{Kind: kind}
	}
	return Selected{Kind: kind, Omitted: OtherDate}
}

// needsVersion reports whether [Plan.selectChange] must know of a version. In the whole vault it selects every change.
func (p *Plan) needsVersion(s *Selected) bool {
	if p.dated {
		return s.Unlisted || s.Omitted == ""
	}
	wholeVault := p.all && !p.selection.Narrowed()
	return s.Unlisted && !wholeVault
}

// remember notes what later ops of a package of version 2 depend on.
func (p *Plan) remember(r *Record, op *record.Op, s *Selected) {
	if s.Kind == KindKey && s.Omitted != OtherSubject {
		s.Unlisted = !s.Tracked || len(op.Key) > maxNamedKey || !utf8.Valid(op.Key)
		if p.needsVersion(s) {
			p.versions[DigestOf(retain.HiddenKey(op.Key, op.N))] = s.Omitted == ""
		}
		p.unproven = p.unproven || s.Unlisted && !p.WholeLog
	}
	if s.Kind == KindTable && op.HasValue() && !p.selection.Dates.Contains(r.Parsed.Time) {
		p.otherDates++
	}
	switch {
	case s.Omitted != "":
		p.omitted[s.Omitted]++
		return
	case companionKind(op) != "", s.Kind == KindTable && p.selection.Pseudonym != "":
		return
	case p.seq != r.Seq:
		p.seq, p.puts = r.Seq, putKeys{}
	}
	if s.Kind == KindKey {
		p.puts.unhashed = append(p.puts.unhashed, op.Key)
	}
	p.unproven = p.unproven || r.Wide() != nil && !p.WholeLog
}
