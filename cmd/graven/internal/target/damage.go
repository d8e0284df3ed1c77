package target

import (
	"graven"
	"graven/internal/wire/ledgerpb"
)

// damageOf converts the damage in a server's status.
func damageOf(list []*ledgerpb.Damage) (all []graven.Damage) {
	for _, m := range list {
		d := graven.Damage{Finding: graven.Finding{File: m.File, Offset: m.Offset, What: m.What}, By: m.FoundBy, Time: timeOf(m.Time), MoreKeys: int(m.MoreKeys)}
		for _, k := range m.Keys {
			d.Keys = append(d.Keys, graven.DamagedKey{Space: byte(k.Space), Key: k.Key, Seq: k.Seq})
		}
		all = append(all, d)
	}
	return all
}
