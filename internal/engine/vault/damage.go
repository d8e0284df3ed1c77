package vault

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// Damage returns the vault's register of damage.
func (v *Vault) Damage() *damage.Register { return v.damage }

// ReportDamage records that the log or the blocks are damaged, and tells the vault's cluster, if it has one.
func (v *Vault) ReportDamage(from damage.Source, err error) {
	if w := v.View(); w != nil && !v.Closed() { // startup may still recover, or fails with the error
		v.damage.Add(from, w.Size(), damage.FindingOf(err, v.ledger.Startup.Longer))
	}
	if d, is := errors.AsType[*block.Damage](err); !is || !d.InArchive { // a new replica would read the same archive
		v.replica.tellDamage(err)
	}
}

// rememberAbsentBlocks records the sealed blocks that startup has neither found nor rebuilt. A replica or a mirror may
// still be fetching them.
func (v *Vault) rememberAbsentBlocks() {
	if v.replica.shared != nil || v.mirror != "" {
		return
	}
	for _, rec := range v.ledger.Notes.Absent {
		v.ledger.Blocks.CheckSealed(rec, func(d *block.Damage) { v.ReportDamage(damage.Source{By: "startup"}, base.WrapDamage(d)) })
	}
}

const (
	maxAffected = 20     // versions that are listed for one entry
	maxCounted  = 10_000 // further versions that are counted
)

// AffectedKey is a version of a key whose value or record is damaged. Key is nil for an appended value.
type AffectedKey struct {
	Space byte
	Key   []byte
	Seq   uint64
}

// Affected are the versions that an entry of the register affects.
type Affected struct {
	Keys []AffectedKey
	More int
}

func (a *Affected) add(seq uint64, op *record.Op) {
	if len(a.Keys) < maxAffected {
		a.Keys = append(a.Keys, AffectedKey{op.Space, slices.Clone(op.Key), seq})
	} else {
		a.More++
	}
}

// affectedCache keeps the last result of [Vault.Affected], because a console asks every few seconds.
type affectedCache struct {
	mu sync.Mutex
	of map[damage.Entry]Affected
}

// Affected looks up the keys of entries, as far as the damage allows. The caller must not change the result.
//
// The lookup is not done when damage is found, because the finder may hold locks of the indexes or have no open vault.
func (v *Vault) Affected(ctx context.Context, entries []damage.Entry) map[damage.Entry]Affected {
	v.affected.mu.Lock()
	defer v.affected.mu.Unlock()
	all := map[damage.Entry]Affected{}
	for _, e := range entries {
		if a, known := v.affected.of[e]; known {
			all[e] = a
		} else if seq, inLog := e.Record(); inLog {
			all[e] = v.writtenBy(seq)
		} else if a := v.holding(ctx, e); ctx.Err() == nil {
			all[e] = a
		}
	}
	v.affected.of = all
	return all
}

// holding returns the versions whose value an entry is about.
func (v *Vault) holding(ctx context.Context, e damage.Entry) (a Affected) {
	if id, err := record.ParseID("sha256:" + strings.TrimSuffix(path.Base(e.File), path.Ext(e.File))); err == nil {
		if whole, chunked := v.ledger.Blocks.ChunkedValueIn(id); chunked {
			e.Value = whole
		}
	}
	if e.Value == (record.ID{}) {
		return a
	}
	for hit, err := range v.View().Find(ctx, e.Value, 0) {
		if err != nil || a.More == maxCounted {
			break
		}
		a.add(hit.Seq, &hit.Op)
	}
	return a
}

// writtenBy returns the versions in the damaged records of a group, from last backwards. Their lines are not trusted,
// so the index must confirm each key.
func (v *Vault) writtenBy(last uint64) (a Affected) {
	for seq := last; seq > 0 && seq < v.View().Size(); seq-- {
		rec, line, err := v.ledger.RecordAt(seq)
		if err != nil || seq < last && rec.Kind == record.KindCommit {
			break
		}
		tx, isTx := rec.Body.(*record.Tx)
		leaf, err := v.View().Hashes().ReadHashes([]merkle.NodeID{{Index: seq}})
		if !isTx || err == nil && leaf[0] == merkle.LeafHash(line) {
			continue
		}
		ops, _, _ := v.ledger.OpsOf(line, seq, tx) // none if they cannot be read
		for _, op := range ops {
			if version, ok, _ := v.ledger.Index.At(op.StoredKey(), seq); ok && version.Seq == seq {
				a.add(seq, &op)
			}
		}
	}
	return a
}

// KnownDamage is a finding that a vault remembers until a repair replaces the file, or a full check finds it intact.
type KnownDamage struct {
	base.Finding
	By   string    // what found it first, such as "read", "check", "scrub", "backup" or "sync"
	Time time.Time // when that was; zero if the entry cannot be read
	// Keys are up to 20 affected versions, as far as they can be determined. MoreKeys counts up to 10,000 others.
	Keys     []AffectedKey
	MoreKeys int
}

// KnownDamage returns [Status.Damage] with the affected keys, which the caller must not change. The first lookup for each
// entry costs as much as [ledger.View.Find]. If ctx ends, keys are missing from the result.
func (v *Vault) KnownDamage(ctx context.Context) []KnownDamage {
	entries := v.damage.List()
	return knownDamage(entries, v.Affected(ctx, entries))
}

func knownDamage(entries []damage.Entry, affected map[damage.Entry]Affected) (list []KnownDamage) {
	for _, e := range entries {
		list = append(list, KnownDamage{e.Finding, e.By, e.Time, affected[e].Keys, affected[e].More})
	}
	return list
}
