package disposal

// Whoever destroys a version must know what is left of it, and where.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// equalValues returns the values with the stored bytes of a version that are not erased, and that the plan does not name.
func (p *destruction) equalValues(ctx context.Context, u retain.Use) (equal []retain.Use, err error) {
	for o, err := range p.search.Values(retain.Selection{{By: retain.ByValue, Value: u.Op.Value}}) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		isNamed := func(v retain.Use) bool { return v.Seq == o.Seq && slices.Equal(v.Op.StoredKey(), o.Op.StoredKey()) }
		if o.Op.Value != u.Op.Value || slices.ContainsFunc(p.versions, isNamed) {
			continue
		}
		where, err := p.view.Locate(o)
		if err != nil {
			return nil, err
		}
		if where.State != retention.Erased {
			equal = append(equal, o)
		}
	}
	return equal, nil
}

func listValues(values []retain.Use) string {
	const most = 10
	var names []string
	for _, u := range values[:min(most, len(values))] {
		if retain.KindOf(u.Op) == retain.KeyVersion {
			names = append(names, scopeOf(u).String())
		} else {
			names = append(names, fmt.Sprintf("a value of record %d", u.Seq))
		}
	}
	if len(values) > most {
		names = append(names, fmt.Sprintf("and %d more", len(values)-most))
	}
	return strings.Join(names, ", ")
}

// findRemains lists what still has the versions, or says something about them.
func (p *destruction) findRemains(ctx context.Context, v *vault.Vault) error {
	inClear := false
	for _, u := range p.versions {
		equal, err := p.equalValues(ctx, u)
		if err != nil {
			return err
		}
		if len(equal) > 0 {
			p.remains = append(p.remains, fmt.Sprintf("the bytes of %v stay readable in another class, as %s", scopeOf(u), listValues(equal)))
		}
		inClear = inClear || u.Op.Enc == ""
	}
	if p.description.kept {
		p.remains = append(p.remains, "some file metadata, S3 headers or tags of these versions stay, because other versions share them or a rule keeps them")
	}
	if inClear {
		p.remains = append(p.remains, "the ledger keeps each version's key, reason, size and SHA-256, with which a guess can be confirmed; if the value is a secret, change it")
	} else {
		p.remains = append(p.remains, "the ledger keeps each version's key, reason and size; its data key stays for other values, and also decrypts the copies below")
	}
	p.remains = append(p.remains, v.OwnRemains()...)
	p.remains = append(p.remains,
		"backups, archives and disk snapshots from before now have the value, and so does a mirror until it syncs; "+
			"make a new backup, and delete the old ones unless they are locked",
		"other vaults, exports, audit packages and earlier readers may have copies, and so may the source of an import, which stores the file again if it changes")
	return nil
}
