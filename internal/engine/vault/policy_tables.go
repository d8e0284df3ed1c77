package vault

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/format/appendonly"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/index"
)

// AppendOnlyTables returns the names of the SQL tables that the vault's policy protects, in byte order.
func (v *Vault) AppendOnlyTables() ([]string, error) {
	w := v.View()
	if !w.Policy().ProtectsTables() {
		return nil, nil
	}
	set, err := v.ledger.ReadProtected(w.State())
	var names []string
	for _, e := range set.Entries() {
		if e.Table.AppendOnly {
			names = append(names, e.Table.Name)
		}
	}
	slices.Sort(names)
	return names, err
}

// sequenceTables refuses a request that breaches the rule of a table, and returns the protected tables after it.
// Before the vault's first such table it writes the policy with the rule's feature into the group. The policy
// and the table thus become durable together, also when a replica has forwarded the request.
func (c *committer) sequenceTables(g *group, r *Request, chain []rules.Link, known *ledger.ProtectedTables) (*ledger.ProtectedTables, error) {
	if !c.ledger.Tip.Policy.ConcernsTables(r.Ops) {
		return known, nil
	}
	known, err := c.ledger.TablesAtTip(known)
	if err != nil {
		return nil, err
	}
	src := ledger.TableSource{Edit: g.edit, Ops: r.Ops, Chain: chain, Read: func(op int) ([]byte, error) { return r.Contents[op].bytes, nil }}
	next, err := known.Apply(r.Ops, src)
	if err == nil {
		err = known.CheckNames(next, r.Ops, c.ledger.Tip.Next, src, tablePast{c.ledger, g, c.syncing})
	}
	if errors.As(err, new(*appendonly.Breach)) {
		return nil, fmt.Errorf("%w: %w", base.ErrDenied, err)
	}
	if err != nil {
		return nil, c.ledger.Damaged(err)
	}
	for _, feature := range c.ledger.Tip.Policy.LacksForTables(next) {
		flag, reason := "--append-only-tables", errreason.AppendOnly
		if feature == rules.FeatureAuthorship {
			flag, reason = authorshipFlag, errreason.NeedsReason
		}
		if err := c.extendPolicy(g, feature, flag); errors.Is(err, errreason.NeedsFeature) {
			return nil, errreason.With(err, reason)
		} else if err != nil {
			return nil, err
		}
	}
	return &ledger.ProtectedTables{Set: next}, nil
}

const authorshipFlag = "--authorship"

// announceClaim adds [rules.FeatureAuthorship] to the policy before a claimed actor in a vault that binds all keys. Without
// it, an older verifier would apply that binding to the op, and report damage. facts may be nil.
func (c *committer) announceClaim(g *group, r *Request, facts *ledger.Retention) error {
	if facts == nil || facts.Classes.KeyBinding(nil) == nil || !hasClaimedActor(r.Ops) {
		return nil
	}
	return c.extendPolicy(g, rules.FeatureAuthorship, authorshipFlag)
}

func hasClaimedActor(ops []record.Op) bool {
	return slices.ContainsFunc(ops, func(op record.Op) bool { return op.IsClaimedActor() })
}

// tablePast is the log, with the groups that are being built and synced, as [appendonly.Past].
type tablePast struct {
	ledger         *ledger.Ledger
	group, syncing *group
}

func sqlKey(key string) []byte { return append([]byte{record.SpaceSQL}, key...) }

func (p tablePast) Last(key string, seq uint64) (appendonly.Stored, error) {
	v, ok, err := p.ledger.Index.At(sqlKey(key), seq-1)
	for err == nil && ok && !v.Live {
		seq = v.Seq
		v, ok, err = p.ledger.Index.At(sqlKey(key), seq-1)
	}
	if err != nil || !ok || v.Chunks != nil {
		return appendonly.Stored{}, err
	}
	doc := p.group.artifact(v.Value)
	if doc == nil && p.syncing != nil {
		doc = p.syncing.artifact(v.Value)
	}
	if doc == nil {
		doc, err = p.ledger.Artifact(v.Value)
	}
	return appendonly.Stored{Doc: doc, Since: v.Seq, Until: seq}, err
}

func (p tablePast) Written(prefix string, seq uint64) (keys []string, err error) {
	err = p.scan(prefix, seq, func(it index.Item) bool {
		if it.Version.Seq == seq {
			keys = append(keys, string(it.Key[1:]))
		}
		return true
	})
	return keys, err
}

func (p tablePast) Any(prefix string, seq uint64) (found bool, err error) {
	err = p.scan(prefix, seq-1, func(it index.Item) bool {
		found = it.Version.Live
		return !found
	})
	return found, err
}

func (p tablePast) scan(prefix string, seq uint64, visit func(index.Item) bool) error {
	r := state.Under(sqlKey(prefix))
	return p.ledger.Index.Scan(r.From, r.To, seq, false, visit)
}

// Artifact implements arriving.
func (e *arrivals) Artifact(id record.ID) []byte { return e.g.artifact(id) }

// artifact returns the bytes of an artifact that enters the blocks with this group, or nil.
func (g *group) artifact(id record.ID) []byte {
	for _, artifacts := range g.artifacts {
		for _, a := range artifacts {
			if a.ID == id {
				return a.Bytes
			}
		}
	}
	return nil
}
