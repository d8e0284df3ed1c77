package admin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/internal/fsx"
	"graven/internal/fsx/osfs"
	"graven/record"
)

// printDamage adds to the lines "found" of the status, which say what is wrong.
func printDamage(w io.Writer, list []graven.Damage) {
	kinds := map[byte]string{record.SpaceUser: "key", record.SpaceSQL: "SQL key", record.SpaceObject: "S3 metadata of"}
	for _, d := range list {
		if d.By != "" {
			place := graven.Finding{File: d.File, Offset: d.Offset, What: "found by " + d.By + " at " + cli.FormatTime(d.Time)}
			fmt.Fprintf(w, "damage     %s\n", cli.OneLine(place.String()))
		}
		for _, k := range d.Keys {
			what := "a value appended"
			if len(k.Key) > 0 {
				what = fmt.Sprintf("%s %q, written", cmp.Or(kinds[k.Space], "internal key"), k.Key)
			}
			fmt.Fprintf(w, "affects    %s by record %d\n", what, k.Seq)
		}
		if d.MoreKeys > 0 {
			fmt.Fprintf(w, "affects    %s not listed here\n", cli.CountOf(d.MoreKeys, "version"))
		}
	}
	if len(list) > 0 {
		fmt.Fprintln(w, "damage     is listed until it is repaired or a full check is clean; graven check says what to do")
	}
}

type damageItem struct {
	finding
	By       string           `json:"found_by"`
	Time     string           `json:"time"`
	Keys     []map[string]any `json:"keys"`
	MoreKeys int              `json:"more_keys"`
}

func damageJSON(list []graven.Damage) (items []damageItem) {
	for _, d := range list {
		item := damageItem{findingsJSON([]graven.Finding{d.Finding})[0], d.By, cli.FormatTime(d.Time), []map[string]any{}, d.MoreKeys}
		for _, k := range d.Keys {
			key := map[string]any{"seq": k.Seq}
			if len(k.Key) > 0 {
				_ = json.Unmarshal([]byte(record.FormatSubject(k.Space, k.Key)), &key) // a subject is a JSON object
			}
			item.Keys = append(item.Keys, key)
		}
		items = append(items, item)
	}
	return items
}

// noteOtherDamage names the other vaults of a local store that have known damage.
func noteOtherDamage(a *cli.App) {
	warnOfDamage(a, func(name string) bool { return name != a.Conf.Vault })
}

// warnOfDamage names the selected vaults of a local store that have known damage. It opens none of them.
func warnOfDamage(a *cli.App, selected func(name string) bool) {
	if a.Conf.Server != "" {
		return
	}
	disk, err := osfs.Open(filepath.Join(a.Conf.Store, "vaults"))
	if err != nil {
		return
	}
	defer disk.Close()
	vaults, _ := disk.ReadDir(".") // the command itself has succeeded
	for _, v := range vaults {
		if selected(v.Name) && graven.CheckName(v.Name) == nil && graven.HasKnownDamage(fsx.Under(disk, v.Name)) {
			a.Talk("warning: vault %q has known damage; see it with: graven status --vault %[1]s", v.Name)
		}
	}
}
