package rules

import (
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/appendonly"
	"graven/internal/format/ending"
	"graven/internal/format/errreason"
	"graven/internal/format/formatgate"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/format/stampkeys"
	"graven/internal/util/slicex"
)

// Policy is a policy document from where it is in force. It never changes.
type Policy struct {
	record.Policy
	keys   map[string]proof.VKey // those of all actors, by their text
	Text   []byte                // the document
	Number uint64                // 0: that of genesis
	Seq    uint64                // its record; it is in force for the records behind it
	Leaf   merkle.Hash           // leaf hash of that record
	Lacks  string                // why this program cannot apply it; empty if it can
	Newer  bool                  // its version or one of its features is unknown here
}

// MaxPolicy bounds a document in bytes: some two thousand actors with a key of each
// type.
const MaxPolicy = 4 << 20

// ParseKeys reads the actors' keys. Its error is of the first that the record format
// lets pass and nobody can verify with; the others are there all the same.
func (p *Policy) ParseKeys() (err error) {
	p.keys = map[string]proof.VKey{}
	for i := range p.Actors {
		for _, text := range p.Actors[i].Keys {
			key, bad := proof.ParseVKey(text)
			if bad != nil && err == nil {
				err = fmt.Errorf("actor %q: %w", p.Actors[i].Actor, bad)
			}
			if bad == nil {
				p.keys[text] = key
			}
		}
	}
	return err
}

// Allows says whether a transaction with this actor, class (empty: the default),
// request, signature and ops may be written under the policy. It is asked by the caller
// of Commit, by the committer if the policy changed meanwhile, and by every check.
func (p *Policy) Allows(vault record.VaultID, actor, class string, req record.ID, sig *record.Sig, ops []record.Op) error {
	if class != "" && !slices.Contains(p.Classes, class) {
		return errreason.UnknownClass.Errorf("%w: class %q: the vault policy allows only %q", base.ErrInvalid, class, p.Classes)
	}
	if p.Closed() {
		if err := ending.AfterClosing(ops); err != nil {
			return fmt.Errorf("%w: %w", base.ErrDenied, err)
		}
	}
	keys, known := p.Keys(actor)
	switch {
	case actor == "" && sig == nil && p.IsClosingMarker(ops):
		return nil
	case p.Reads != "" && actor == "" && sig == nil && isNotice(ops):
		return nil
	case actor == "" && sig == nil && retain.OnlyBookkeeping(ops) && p.Retains():
		return nil
	case actor == "" && sig == nil && (stampkeys.OnlyBookkeeping(ops) || retain.OnlyConfirmsClock(ops)) && slices.Contains(p.Features, stampkeys.Feature):
		return nil
	case actor == "" && sig == nil && p.Newer && onlySystem(ops):
		return nil // the unknown feature may have bookkeeping of its own
	case !known && p.Refuse:
		return fmt.Errorf("%w: the vault policy does not allow actor %q to write; allowed actors: %s", base.ErrDenied, actor, p.names())
	case !known && sig != nil:
		return fmt.Errorf("%w: the vault policy has no key for actor %q, so the signature by %s cannot be verified", base.ErrDenied, actor, sig.Key)
	case !known:
		return nil
	case len(keys) == 0:
		return fmt.Errorf("%w: actor %q is retired and can no longer write", base.ErrDenied, actor)
	case sig == nil:
		return fmt.Errorf("%w: the vault policy requires actor %q to sign with %s", base.ErrDenied, actor, KeyNames(keys))
	}
	for _, text := range keys {
		if record.KeyIDOf(text) != sig.Key {
			continue
		}
		key, usable := p.keys[text]
		if !usable {
			return fmt.Errorf("%w: actor %q: the key %s in the vault policy is not a usable verifier key", base.ErrDenied, actor, sig.Key)
		}
		if err := key.VerifyMessage(record.SigMessage(vault, req), *sig); err != nil {
			return fmt.Errorf("%w: actor %q: %w", base.ErrDenied, actor, err)
		}
		return nil
	}
	return fmt.Errorf("%w: actor %q has no key %s in the vault policy, which lists %s", base.ErrDenied, actor, sig.Key, KeyNames(keys))
}

// notices are the keys of space 00 under which a server says of itself how it keeps a vault:
// what it knows of the read ledger, and how its process is kept apart. Whoever may write or
// not, a vault whose reads are recorded takes them: without them the loss of the read ledger
// would not show.
var notices = []string{"reads", "apart"}

func isNotice(ops []record.Op) bool {
	return len(ops) == 1 && ops[0].Kind == record.OpPut && ops[0].Space == record.SpaceSystem && slices.Contains(notices, string(ops[0].Key))
}

func onlySystem(ops []record.Op) bool {
	return !slices.ContainsFunc(ops, func(op record.Op) bool { return op.Kind == record.OpAppend || op.Space != record.SpaceSystem })
}

// AllowsOnce says whether the policy lets ops write their keys: what begins with one of
// its write-once prefixes gets one version and no other. Without chain, which says what
// version each op makes, only what would be wrong of any is found: a caller asks so, the
// committer and every check know more.
func (p *Policy) AllowsOnce(ops []record.Op, chain []Link) error {
	for i := range ops {
		op := &ops[i]
		if len(p.Once) == 0 || !op.Kind.WritesKey() {
			continue
		}
		prefix, once := p.WritesOnce(op.StoredKey())
		if once && op.Kind == record.OpDelete {
			return &base.OpError{Op: i, Err: errreason.WriteOnce.Errorf("%w: key %s cannot be deleted: the vault policy makes keys with the prefix %q write-once", base.ErrDenied, base.KeyText(op.Key), prefix)}
		}
		if once && chain != nil && chain[i].N > 1 {
			return &base.OpError{Op: i, Err: errreason.WriteOnce.Errorf("%w: key %s was already written by record %d: the vault policy makes keys with the prefix %q write-once", base.ErrDenied, base.KeyText(op.Key), chain[i].Prev, prefix)}
		}
	}
	return nil
}

// names lists the known actors, for a message.
func (p *Policy) names() string {
	const most = 8
	var names []string
	for i := range p.Actors {
		if i == most {
			names = append(names, "…")
			break
		}
		names = append(names, fmt.Sprintf("%q", p.Actors[i].Actor))
	}
	if len(names) == 0 {
		return "nobody"
	}
	return strings.Join(names, ", ")
}

func KeyNames(keys []string) string {
	return strings.Join(slicex.Map(keys, record.KeyIDOf), " or ")
}

// FeatureAppendOnly is the policy feature under which a vault can have append-only SQL tables. The vault then
// refuses every transaction that would change or remove their rows. Like all features it cannot be removed, and
// programs that do not know it open the vault read-only.
//
// The vault adds the feature together with its first append-only table, if its own key is enough to sign a
// policy. Otherwise add it to [record.Policy.Features] with [vault.Vault.ProposePolicy] first.
const FeatureAppendOnly = "append-only/1"

// FeatureAuthorship is, in the same way, the policy feature under which SQL tables can require a reason, and under which a
// claimed actor is exempt from the binding of all keys.
const FeatureAuthorship = "authorship/1"

// KnowsFeature reports whether this program applies a feature that a policy lists.
func KnowsFeature(f string) bool { return formatgate.Known(f) }

// With returns the document with a feature and some classes added, and whether it lacked any of them.
func (p *Policy) With(feature string, classes []string) (doc record.Policy, changed bool) {
	doc = p.Policy
	doc.Features = append(slices.Concat(p.Features, retain.FeaturesUpTo(feature)), feature)
	doc.Features = slices.Compact(slices.Sorted(slices.Values(doc.Features)))
	doc.Classes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Classes, classes))))
	return doc, len(doc.Features) != len(p.Features) || len(doc.Classes) != len(p.Classes)
}

// Retains reports whether the rule of package [retain] is in force.
func (p *Policy) Retains() bool { return slices.Contains(p.Features, retain.Feature) }

// Prunes reports whether a disposal may have freed values of an open class.
func (p *Policy) Prunes() bool { return slices.Contains(p.Features, retain.PruneFeature) }

// Moves reports whether a disposal may move values into copies, and dispose of those.
func (p *Policy) Moves() bool { return slices.Contains(p.Features, retain.MoveFeature) }

// IsWriteOnce reports whether the policy makes a stored key write-once.
func (p *Policy) IsWriteOnce(storedKey []byte) bool {
	_, once := p.WritesOnce(storedKey)
	return once
}

// LacksFeature reports whether the policy does not list the feature of retention that a transaction needs.
func (p *Policy) LacksFeature(ops []record.Op) bool {
	return !slices.Contains(p.Features, retain.FeatureFor(ops))
}

func (p *Policy) ProtectsTables() bool {
	return slices.Contains(p.Features, FeatureAppendOnly) || slices.Contains(p.Features, FeatureAuthorship)
}

// LacksForTables returns the features that the marks of some tables need, and that the policy does not list.
func (p *Policy) LacksForTables(set appendonly.Set) (features []string) {
	if set.HasAppendOnly() && !slices.Contains(p.Features, FeatureAppendOnly) {
		features = append(features, FeatureAppendOnly)
	}
	if set.RequiresReasons() && !slices.Contains(p.Features, FeatureAuthorship) {
		features = append(features, FeatureAuthorship)
	}
	return features
}

// ConcernsTables reports whether the rule must look at a transaction. Without the feature there is no protected
// table, and only a definition can change that.
func (p *Policy) ConcernsTables(ops []record.Op) bool {
	protects := p.ProtectsTables()
	for i := range ops {
		if ops[i].Space == record.SpaceSQL && (protects || appendonly.Defines(&ops[i])) {
			return true
		}
	}
	return false
}

// Link is how a version is tied to the ones before it: the fields of its op.
type Link struct {
	Prev, Skip, N uint64
	Created       uint64 // seq of the key's first version; 0: there is none, or nobody has looked
}
