package retain

// A disposal can destroy single versions on purpose (docs/format.md §56.2). The fact that frees a version is written by
// the transaction that disposes of its block, so no permission to destroy is ever left standing.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// DestroyPrefix begins the facts of destroyed versions. The version's record, a slash and its scope follow.
const DestroyPrefix = Prefix + "destroy/"

// DestroyKey returns the key of the fact that destroys a version.
func DestroyKey(u Use) string {
	return DestroyPrefix + strconv.FormatUint(u.Seq, 10) + "/" + ScopeText(retention.VersionScope(u.Op.Key, u.Op.N))
}

// ParseDestroyKey reads what [DestroyKey] writes.
func ParseDestroyKey(key string) (seq uint64, version retention.Scope, ok bool) {
	rest, isFact := strings.CutPrefix(key, DestroyPrefix)
	number, scope, _ := strings.Cut(rest, "/")
	seq, _ = strconv.ParseUint(number, 10, 63)
	version, err := parseScope(scope)
	isCanonical := seq > 0 && strconv.FormatUint(seq, 10) == number
	return seq, version, isFact && isCanonical && err == nil && version.Kind == retention.OfVersion
}

// DestroyAction returns the action that approves the destruction of a version.
func DestroyAction(u Use) retention.Action {
	return retention.Action{Kind: retention.ActionShred, Target: strings.TrimPrefix(DestroyKey(u), Prefix)}
}

// Destroyer is who asks for the destruction of versions, and with which rights.
type Destroyer struct {
	Actor    string
	Override bool
	// WriteOnce is as in [Tx].
	WriteOnce func(storedKey []byte) bool
}

func isGovernancePeriod(r retention.Rule) bool {
	return r.Kind == retention.ByPeriod && r.Mode == retention.Governance
}

// MayDestroy returns the [*Breach] that forbids destroying a version at a time from [Reader.Now], or nil. It leaves out
// approvals, and the other versions that have the same bytes.
func (r *Reader) MayDestroy(u Use, by Destroyer, now time.Time) error {
	what := retention.VersionScope(u.Op.Key, u.Op.N).String()
	switch {
	case u.Op.Kind != record.OpPut || KindOf(u.Op) != KeyVersion:
		return breach("%s is not a value that a user has put under a key", what)
	case by.WriteOnce != nil && by.WriteOnce(u.Op.StoredKey()):
		return breach("%s cannot be destroyed, because the vault policy makes its key write-once", what).because(errreason.WriteOnce)
	}
	p, err := r.Protection(u)
	if err != nil {
		return err
	}
	rules := AppendBinding(nil, p.Rules, now)
	if firm := slices.DeleteFunc(slices.Clone(rules), isGovernancePeriod); len(firm) > 0 {
		return Retained(what, firm)
	}
	for _, rule := range rules {
		switch officers := r.classes.Get(rule.Scope.Value).Officers; {
		case !by.Override:
			return breach("%s, so destroying %s requires an override", rule.Text, what).because(errreason.NeedsOverride)
		case len(officers) > 0 && !slices.Contains(officers, by.Actor):
			return breach("actor %q is not among the officers %q, who alone can override class %q", by.Actor, officers, rule.Scope.Value).because(errreason.ClassRule)
		}
	}
	return nil
}

// DestructionApproved returns the [*Breach] for destroying a version without the approval that it requires, or nil.
func DestructionApproved(log Log, u Use, by Destroyer, now time.Time) error {
	a, err := readApprovals(log, by.Actor, now, true)
	if err != nil {
		return err
	}
	return a.checkDestruction(DestroyAction(u), u.Seq, by.Override)
}

func (a *approvals) checkDestruction(action retention.Action, written uint64, overrides bool) error {
	needed := a.required(retention.ActionShred) || overrides && a.required(retention.ActionOverride)
	if !needed {
		return nil
	}
	if allowed, err := a.allow(action, written); allowed || err != nil {
		return err
	}
	return a.refusal(action)
}

func (j *factJudge) destructionApproved(a *approvals, c change) error {
	written, _, _ := ParseDestroyKey(c.key) // it was judged
	action := retention.Action{Kind: retention.ActionShred, Target: strings.TrimPrefix(c.key, Prefix)}
	return a.checkDestruction(action, written, j.puts(OverrideKey))
}

// destroy judges one fact under [DestroyPrefix]. The transaction's [DisposalKey] judges whether the version's block goes.
func (j *factJudge) destroy(c change) error {
	seq, _, ok := ParseDestroyKey(c.key)
	switch {
	case !ok || seq >= j.log.Next() || j.tx.Ops[c.op].Size != 0 || !j.puts(DisposalKey):
		return c.malformed("it must be empty, name an earlier version, and be put with " + DisposalKey)
	case c.last.Seq != 0:
		return &Breach{Text: fmt.Sprintf("record %d has written %q already", c.last.Seq, c.key), Stale: true}
	}
	now, err := j.now()
	if err != nil {
		return err
	}
	for u, err := range Values(j.log, j.tx.DefaultClass, nil, seq, seq) {
		if err != nil {
			return err
		}
		if u.Op.Space == record.SpaceUser && u.Op.Kind == record.OpPut && DestroyKey(u) == c.key {
			return j.reader.MayDestroy(u, Destroyer{j.tx.Actor, j.puts(OverrideKey), j.tx.WriteOnce}, now)
		}
	}
	return c.malformed("its record does not put that version")
}

// destroyedKeys returns the facts under [DestroyPrefix] and [DestroyMetadataPrefix] that the transaction puts.
func (j *factJudge) destroyedKeys() (keys []string) {
	for key := range j.written {
		if strings.HasPrefix(key, DestroyPrefix) || isMetadataFact(key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// accompaniesDestruction reports whether an op may be in a disposal only if that destroys versions.
func accompaniesDestruction(op *record.Op) bool {
	if IsFact(op) {
		return string(op.Key) == OverrideKey || strings.HasPrefix(string(op.Key), DestroyPrefix) || isMetadataFact(string(op.Key))
	}
	return op.Kind == record.OpPut && op.Space == record.SpaceHidden
}

// Destroy makes the appraiser count some facts under [DestroyPrefix] as written.
func (a *Appraiser) Destroy(keys ...string) {
	a.destroying = map[string]bool{}
	for _, key := range keys {
		a.destroying[key] = false
	}
}

// isDestroyed reports whether a fact under [DestroyPrefix] names a value, or one under [DestroyMetadataPrefix] its version.
func (a *Appraiser) isDestroyed(u Use) (bool, error) {
	if !a.destroys && len(a.destroying) == 0 || u.Op.Kind != record.OpPut {
		return false, nil
	}
	key, err := a.metadataFact(u)
	if KindOf(u.Op) == KeyVersion {
		key = DestroyKey(u)
	}
	if key == "" {
		return false, err
	}
	if _, pending := a.destroying[key]; pending {
		a.destroying[key] = true
		return true, nil
	}
	f, err := a.log.Fact(key)
	return f.Live, err
}

// refusalOf is [Appraiser.Refusals] for a transaction, which is refused as a whole. Its blocks must hold each of the
// versions that it destroys.
func (a *Appraiser) refusalOf(targets []Target, destroyed []string, defaultClass string) error {
	a.Destroy(destroyed...)
	refusals, err := a.Refusals(targets, defaultClass)
	if refusal := cmp.Or(refusals...); refusal != nil {
		return refusal
	}
	for _, key := range destroyed {
		if err == nil && !a.destroying[key] && !isMetadataFact(key) {
			return breach("the fact %q names a version that none of the disposed blocks holds", key)
		}
	}
	return err
}
