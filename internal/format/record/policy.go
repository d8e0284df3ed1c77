package record

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The policy in force, in the four versions of the document:
//
//	{"v":1,"kind":"policy","features":["…"],"classes":["main"]}
//	{"v":2,"kind":"policy","features":["…"],"classes":["main"],"actors":[{"actor":"alice","keys":["…"]}],"others":"allow"}
//	{"v":3,"kind":"policy","features":["…"],"classes":["main"],"actors":[],"others":"allow","reads":"strict","purpose":"free","once":["decisions/"]}
//	{"v":4,"kind":"policy","features":["…"],"classes":["main"],"actors":[],"others":"allow","successor":"…"}
//
// Of version 3 reads and purpose may be missing, or once. Version 4 may have them all. What an older version can say is written in it, so a policy has one text.

// SuccessorPolicyVersion is the version of a closed vault's policy that names one. It is the newest that is known here.
const SuccessorPolicyVersion = 4

// Policy says what is in force for new records.
type Policy struct {
	// Features are all that are in force, sorted, without duplicates, at least one.
	Features []string
	// Classes are the retention classes that a transaction may name, likewise.
	// `log` is not among them.
	Classes []string
	// Actors are those whose transactions must be signed, sorted by name,
	// without duplicates.
	Actors []PolicyActor
	// Refuse: nobody but Actors may write.
	Refuse bool
	// Reads is how a server records what it answers: one of [ReadModes]; empty: it does not.
	Reads string
	// Purpose: who reads must say what for. It wants Reads.
	Purpose bool
	// Once are beginnings of users' keys that can be written once: no second put, no
	// delete. They are sorted, and none begins with another one. Empty: every key.
	Once []string
	// Successor is the verifier key of the log that continues a closed vault, or empty. See [Policy.Closing].
	Successor string
}

// WritesOnce returns the beginning in Once that a stored key has.
func (y *Policy) WritesOnce(stored []byte) (prefix string, ok bool) {
	if len(y.Once) == 0 || stored[0] != SpaceUser {
		return "", false
	}
	key := string(stored[1:])
	// None begins with another: only the last one that is not greater can be it.
	i, exact := slices.BinarySearch(y.Once, key)
	if !exact {
		i--
	}
	if i < 0 || !strings.HasPrefix(key, y.Once[i]) {
		return "", false
	}
	return y.Once[i], true
}

// AddOnce makes the keys with a prefix write-once, unless they are. The prefix replaces narrower ones.
func (y *Policy) AddOnce(prefix string) {
	if _, once := y.WritesOnce(append([]byte{SpaceUser}, prefix...)); !once {
		kept := slices.DeleteFunc(slices.Clone(y.Once), func(narrower string) bool { return strings.HasPrefix(narrower, prefix) })
		y.Once = slices.Sorted(slices.Values(append(kept, prefix)))
	}
}

// ReadModes are what [Policy.Reads] may be. strict: no answer before its record is durable; bounded: a crash may take the
// records of the newest answers. A server may always do more than it must.
var ReadModes = []string{"strict", "bounded"}

// PolicyActor is an actor and the keys that sign for him.
type PolicyActor struct {
	// Actor is valid UTF-8, at most [MaxName] bytes, may be empty.
	Actor string
	// Keys are verifier keys of type 1 (Ed25519) or 6 (ML-DSA-44), sorted, no two
	// of the same name and key hash. With none nobody can sign for him.
	Keys []string
}

// Keys returns the keys of an actor; known is false for one that the policy does
// not name.
func (y *Policy) Keys(actor string) (keys []string, known bool) {
	i, known := slices.BinarySearchFunc(y.Actors, actor, func(a PolicyActor, name string) int { return strings.Compare(a.Actor, name) })
	if !known {
		return nil, false
	}
	return y.Actors[i].Keys, true
}

// Version is the version of the document that says this.
func (y *Policy) Version() uint64 {
	switch {
	case y.Successor != "":
		return SuccessorPolicyVersion
	case y.Reads != "" || len(y.Once) > 0:
		return 3
	case len(y.Actors) > 0 || y.Refuse:
		return 2
	}
	return 1
}

const (
	purposeFree   = `,"purpose":"free"`
	purposeWanted = `,"purpose":"wanted"`
)

const (
	othersAllow  = `,"others":"allow"`
	othersRefuse = `,"others":"refuse"`
)

// Append appends the document. On error, which wraps [ErrInvalid], dst is
// returned as it was.
func (y *Policy) Append(dst []byte) ([]byte, error) {
	if e := y.check(); e != nil {
		return dst, e
	}
	dst = appendInt(dst, `{"v":`, y.Version())
	dst = appendStrings(dst, `,"kind":"policy","features":`, y.Features)
	dst = appendStrings(dst, `,"classes":`, y.Classes)
	if y.Version() > 1 {
		dst = y.appendActors(dst)
	}
	if y.Reads != "" {
		dst = appendStringField(dst, `,"reads":`, y.Reads)
		dst = append(dst, map[bool]string{false: purposeFree, true: purposeWanted}[y.Purpose]...)
	}
	if len(y.Once) > 0 {
		dst = appendStrings(dst, `,"once":`, y.Once)
	}
	if y.Successor != "" {
		dst = appendStringField(dst, `,"successor":`, y.Successor)
	}
	return append(dst, '}'), nil
}

func (y *Policy) appendActors(dst []byte) []byte {
	dst = append(dst, `,"actors":[`...)
	for i := range y.Actors {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendStringField(dst, `{"actor":`, y.Actors[i].Actor)
		dst = appendStrings(dst, `,"keys":`, y.Actors[i].Keys)
		dst = append(dst, '}')
	}
	dst = append(dst, ']')
	if y.Refuse {
		return append(dst, othersRefuse...)
	}
	return append(dst, othersAllow...)
}

// ParsePolicy reads what [Policy.Append] writes and nothing else. The error
// wraps [ErrUnknownVersion] for another version of the document, and those of
// [Parse] otherwise.
func ParsePolicy(doc []byte) (*Policy, error) {
	p := scanner{b: doc}
	v, err := p.documentStart(KindPolicy, SuccessorPolicyVersion)
	if err != nil {
		return nil, err
	}
	y := new(Policy)
	y.Features = p.strings(`,"features":`)
	y.Classes = p.strings(`,"classes":`)
	if v > 1 {
		p.actors(y)
	}
	if v > 2 {
		p.rules(y)
	}
	if v > 3 {
		y.Successor = p.string(`,"successor":`)
	}
	p.lit("}")
	if p.end() == nil {
		p.refuse(0, y.check())
	}
	if p.err == nil && v != y.Version() {
		p.refuse(0, invalid("v", strconv.FormatUint(v, 10), "version "+strconv.FormatUint(y.Version(), 10)+", the lowest version that can express this policy"))
	}
	if p.err != nil {
		return nil, p.err
	}
	return y, nil
}

// rules reads what version 3 has more.
func (p *scanner) rules(y *Policy) {
	at := p.i
	if p.has(`,"reads":`) {
		if y.Reads = p.string(""); y.Reads == "" {
			p.refuse(at, invalidText("reads", "", strings.Join(ReadModes, ", ")))
		}
		if y.Purpose = p.has(purposeWanted); !y.Purpose {
			p.lit(purposeFree)
		}
	}
	if at = p.i; p.has(`,"once":`) {
		if y.Once = p.strings(""); len(y.Once) == 0 {
			p.refuse(at, invalid("once", "empty", "at least one"))
		}
	}
}

// actors reads what version 2 has more.
func (p *scanner) actors(y *Policy) {
	p.lit(`,"actors":[`)
	for p.err == nil && !p.has("]") {
		if len(y.Actors) > 0 {
			p.lit(",")
		}
		a := PolicyActor{Actor: p.string(`{"actor":`)}
		a.Keys = p.strings(`,"keys":`)
		p.lit("}")
		y.Actors = append(y.Actors, a)
	}
	if y.Refuse = p.has(othersRefuse); !y.Refuse {
		p.lit(othersAllow)
	}
}

func (y *Policy) check() *FieldError {
	if y.Reads != "" && !slices.Contains(ReadModes, y.Reads) {
		return invalidText("reads", y.Reads, strings.Join(ReadModes, ", "))
	}
	if y.Purpose && y.Reads == "" {
		return invalid("purpose", "required", "read recording to be enabled as well")
	}
	for i, prefix := range y.Once {
		field := "once[" + strconv.Itoa(i) + "]"
		if e := checkText(field, prefix, 0, MaxKey, "a key prefix of at most 1,024 bytes of UTF-8"); e != nil {
			return e
		}
		if i > 0 && (y.Once[i-1] >= prefix || strings.HasPrefix(prefix, y.Once[i-1])) {
			return invalidText(field, prefix, "a value that sorts after "+short(y.Once[i-1])+", the previous entry, and does not begin with it")
		}
	}
	if e := checkSet("features", y.Features, isFeature, "kind/version"); e != nil {
		return e
	}
	if e := checkSet("classes", y.Classes, isUserClass, "a class other than log: "+limitClass); e != nil {
		return e
	}
	for i := range y.Actors {
		field := "actors[" + strconv.Itoa(i) + "]"
		if e := y.Actors[i].check(); e != nil {
			return e.in(field)
		}
		if i > 0 && y.Actors[i-1].Actor >= y.Actors[i].Actor {
			return invalidText(field+".actor", y.Actors[i].Actor, "a value that sorts after "+short(y.Actors[i-1].Actor)+", the previous entry")
		}
	}
	return y.checkSuccessor()
}

func (a *PolicyActor) check() *FieldError {
	if e := checkText("actor", a.Actor, 0, MaxName, limitName); e != nil {
		return e
	}
	ids := make(map[string]bool, len(a.Keys))
	for i, key := range a.Keys {
		field := "keys[" + strconv.Itoa(i) + "]"
		if e := checkVKey(key); e != nil {
			return e.in(field)
		}
		id := KeyIDOf(key)
		switch {
		case !signsMessages(key):
			return invalidText(field, key, "a key of type 1 (Ed25519) or 6 (ML-DSA-44)")
		case i > 0 && a.Keys[i-1] >= key:
			return invalidText(field, key, "a value that sorts after "+short(a.Keys[i-1])+", the previous entry")
		case ids[id]:
			return invalidText(field, key, "a name and key hash that no other key has")
		}
		ids[id] = true
	}
	return nil
}

// KeyIDOf returns the NAME+HHHHHHHH of a verifier key, by which a [Sig] names it.
func KeyIDOf(vkey string) string {
	name, rest, _ := strings.Cut(vkey, "+")
	id, _, _ := strings.Cut(rest, "+")
	return name + "+" + id
}

// signsMessages reports whether a well-formed verifier key is of a type whose
// keys sign requests and documents.
func signsMessages(vkey string) bool {
	_, rest, _ := strings.Cut(vkey, "+")
	_, text, _ := strings.Cut(rest, "+") // which may hold + itself
	key, err := base64.StdEncoding.DecodeString(text)
	return err == nil && (key[0] == 1 && len(key) == 33 || key[0] == 6 && len(key) == 1313)
}

func isUserClass(s string) bool { return s != ClassLog && isClass(s) }

// documentStart reads version and kind of a document, of which the versions up to
// newest are known.
func (p *scanner) documentStart(kind string, newest uint64) (v uint64, err error) {
	v = p.int(`{"v":`)
	p.lit(`,"kind":"` + kind + `"`)
	if p.err == nil && (v < 1 || v > newest) {
		return v, fmt.Errorf("%w: the document is %s; the supported versions are 1 to %d", ErrUnknownVersion, Feature(kind, v), newest)
	}
	return v, p.err
}

// PolicyID returns the id of the policy document that a record puts into force. ok is false unless the record is a
// genesis or a policy.
func (r *Record) PolicyID() (id ID, ok bool) {
	switch body := r.Body.(type) {
	case *Genesis:
		return body.Policy, true
	case *Document:
		return body.Doc, body.Kind == KindPolicy
	}
	return id, false
}
