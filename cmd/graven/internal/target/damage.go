package target

import (
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/wire/ledgerpb"
)

// damageOf converts the damage in a server's status.
func damageOf(list []*ledgerpb.Damage) (all []vault.KnownDamage) {
	for _, m := range list {
		d := vault.KnownDamage{Finding: base.Finding{File: m.File, Offset: m.Offset, What: m.What}, By: m.FoundBy, Time: timeOf(m.Time), MoreKeys: int(m.MoreKeys)}
		for _, k := range m.Keys {
			d.Keys = append(d.Keys, vault.AffectedKey{Space: byte(k.Space), Key: k.Key, Seq: k.Seq})
		}
		all = append(all, d)
	}
	return all
}
