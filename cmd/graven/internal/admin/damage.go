package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
)

// printDamage adds to the lines "found" of the status, which say what is wrong.
func printDamage(w io.Writer, list []vault.KnownDamage, withKeys bool) {
	for _, d := range list {
		if d.By != "" {
			place := base.Finding{File: d.File, Offset: d.Offset, What: "found by " + d.By + " at " + cli.FormatTime(d.Time)}
			fmt.Fprintf(w, "damage     %s\n", cli.OneLine(place.String()))
		}
		if withKeys {
			for _, what := range affectedBy(d) {
				fmt.Fprintf(w, "affects    %s\n", what)
			}
		}
	}
	if len(list) > 0 {
		cli.Fprintf(w, "damage     is listed until it is repaired or a full check is clean; %s says what to do\n", notice.Run("graven check"))
	}
}

// affectedBy describes the versions that a damage affects.
func affectedBy(d vault.KnownDamage) (list []string) {
	kinds := map[byte]string{record.SpaceUser: "key", record.SpaceSQL: "SQL key", record.SpaceObject: "S3 metadata of"}
	for _, k := range d.Keys {
		what := "a value appended"
		if len(k.Key) > 0 {
			what = fmt.Sprintf("%s %q, written", cmp.Or(kinds[k.Space], "internal key"), k.Key)
		}
		list = append(list, fmt.Sprintf("%s by record %d", what, k.Seq))
	}
	if d.MoreKeys > 0 {
		list = append(list, cli.CountOf(d.MoreKeys, "version")+" not listed here")
	}
	return list
}

// printAffected names each damaged version once, with a suffix.
func printAffected(w io.Writer, list []vault.KnownDamage, suffix string) {
	seen := map[string]bool{}
	for _, d := range list {
		for _, what := range affectedBy(d) {
			if !seen[what] {
				fmt.Fprintf(w, "damaged    %s\n", cli.OneLine(what+suffix))
			}
			seen[what] = true
		}
	}
}

// nameDamaged tells a person which keys the known damage of a vault affects, before a command lists files and hashes.
// It reports whether it has named any. It cannot if the vault does not open, which the command then says itself.
func nameDamaged(ctx context.Context, a *cli.App, name string) (named bool) {
	if !a.ForPerson() {
		return false
	}
	quiet := a.InAnyVault(name).With(func(*cli.Config) {})
	quiet.Err = io.Discard // the command has its own notes on the vault
	err := target.WithLedger(ctx, quiet, true, func(v target.Ledger) error {
		status, err := v.Status()
		printAffected(a.Out, status.Damage, " (vault "+name+")")
		named = slices.ContainsFunc(status.Damage, func(d vault.KnownDamage) bool { return len(d.Keys) > 0 })
		return err
	})
	return named && err == nil
}

type damageItem struct {
	finding
	By       string           `json:"found_by"`
	Time     string           `json:"time"`
	Keys     []map[string]any `json:"keys"`
	MoreKeys int              `json:"more_keys"`
}

func damageJSON(list []vault.KnownDamage) (items []damageItem) {
	for _, d := range list {
		item := damageItem{findingsJSON([]base.Finding{d.Finding})[0], d.By, cli.FormatTime(d.Time), []map[string]any{}, d.MoreKeys}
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
	for _, name := range damagedVaults(a, selected) {
		a.Talk("warning: vault %q has known damage; see it with: %s", name, notice.Run("graven status --vault %s", name))
	}
}

func damagedVaults(a *cli.App, selected func(name string) bool) (names []string) {
	disk, err := osfs.Open(filepath.Join(a.Conf.Store, "vaults"))
	if err != nil {
		return nil
	}
	defer disk.Close()
	vaults, _ := disk.ReadDir(".") // the command itself has succeeded
	for _, v := range vaults {
		if selected(v.Name) && base.CheckName(v.Name) == nil && damage.IsKnown(fsx.Under(disk, v.Name)) {
			names = append(names, v.Name)
		}
	}
	return names
}
