package trust

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/proof"
	"graven/internal/format/proof/timed"
	"graven/internal/format/record"
)

// disclosureOf returns what a proof file shows outside its subject. A time stamp or an anchor may bring another proof.
func disclosureOf(file []byte) (*proof.Disclosure, error) {
	d := new(proof.Disclosure)
	if !timed.Is(file) {
		return d, d.AddProof(file, nil)
	}
	f, err := timed.Parse(file)
	if err != nil {
		return nil, err
	}
	err = d.AddProof(f.Proof, nil)
	for _, part := range []*timed.Part{f.Stamp, f.Anchor} {
		if err == nil && part != nil {
			err = d.AddProof(part.Support, nil)
		}
	}
	return d, err
}

// disclosedItem returns what proofs show outside their subject, for JSON.
func disclosedItem(d *proof.Disclosure) map[string]any {
	return map[string]any{"neighbours": storedNames(d.Neighbours), "beginnings": storedNames(d.Beginnings), "ops": d.Ops, "keysOfOps": storedNames(d.Keys)}
}

// storedNames spells stored keys. One outside the users' space begins with sql, or with its space in hex.
func storedNames(stored []string) []string {
	names := make([]string, len(stored))
	for i, key := range stored {
		switch names[i] = cli.FormatKey([]byte(key[1:])); {
		case key[0] == record.SpaceSQL && utf8.ValidString(key): // it ends with a blank, so it would be in base64
			names[i] = "sql:" + key[1:]
		case key[0] != record.SpaceUser:
			names[i] = fmt.Sprintf("%02x:%s", key[0], names[i])
		}
	}
	return names
}

// noteDisclosed tells whoever makes a proof which other keys it names, before they hand it on.
func noteDisclosed(a *cli.App, d *proof.Disclosure) {
	const most = 5
	names := storedNames(slices.Concat(d.Neighbours, d.Keys, d.Beginnings))
	if len(names) == 0 {
		return
	}
	shown := names[:min(len(names), most)]
	for i := range shown {
		shown[i] = strconv.Quote(shown[i])
	}
	if len(names) > most {
		shown = append(shown, fmt.Sprintf("and %d more, which -o json lists", len(names)-most))
	}
	a.Talk("note: the proof also names other keys, or their beginnings, and may have the hashes of their values: %s", strings.Join(shown, ", "))
}
