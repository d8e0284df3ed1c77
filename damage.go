package graven

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
)

// Damage is a finding that a vault remembers until [Store.Repair] replaces the file, or a full check finds it intact.
type Damage struct {
	Finding
	By   string    // what found it first, such as "read", "check", "scrub", "backup" or "sync"
	Time time.Time // when that was; zero if the entry cannot be read
	// Keys are up to 20 affected versions, as far as they can be determined. MoreKeys counts up to 10,000 others.
	Keys     []DamagedKey
	MoreKeys int
}

// DamagedKey is a version of a key whose value or record is damaged.
type DamagedKey struct {
	Space byte
	Key   []byte // empty for an appended value
	Seq   uint64 // the record that wrote it
}

func damageOf(e damage.Entry) Damage {
	return Damage{Finding: findingOf(e.Finding), By: e.By, Time: e.Time}
}

// Damage returns [Status.Damage] with the affected keys. The first lookup for each entry costs as much as [View.Find].
// If ctx ends, keys are missing from the result.
func (v *Vault) Damage(ctx context.Context) []Damage {
	entries := v.engine().Damage().List()
	affected := v.engine().Affected(ctx, entries)
	return each(entries, func(e damage.Entry) Damage {
		d, a := damageOf(e), affected[e]
		d.Keys = each(a.Keys, func(k vault.AffectedKey) DamagedKey { return DamagedKey{k.Space, slices.Clone(k.Key), k.Seq} })
		d.MoreKeys = a.More
		return d
	})
}

// ExtendCheck begins a further part of a check, for what the engine cannot verify itself, such as time stamps. end
// remembers the findings that r has gained since, as damage. If there are none and the part was complete, it clears what
// earlier checks have found under the same scope.
func (v *Vault) ExtendCheck(scope string, r *Report) (end func(complete bool)) {
	pass := v.engine().Damage().Begin(damage.Source{By: "check", Scope: scope})
	before := len(r.Findings)
	return func(complete bool) {
		found := each(r.Findings[before:], func(f Finding) base.Finding { return base.Finding{Offset: -1, What: f.What} })
		if pass.Record(r.Size, found) && complete {
			pass.Clear(r.Size)
		}
	}
}

// HasKnownDamage reports whether [Vault.Damage] would list anything for the vault in a folder, without opening the vault.
func HasKnownDamage(folder Disk) bool {
	return len(damage.New("", fsx.NewDir(folder, nil), nil, slog.New(slog.DiscardHandler)).List()) > 0
}
