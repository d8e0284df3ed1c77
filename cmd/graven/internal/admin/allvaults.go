package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/lanes"
	"graven/internal/server/reads"
	"graven/internal/util/oserr"
)

// coverage says which vaults check, rebuild and backup work on: the chosen one, or else all.
type coverage struct {
	all   []string // of the store
	names []string // to work on: the default vault first, the others by name, copies for lanes last
	info  map[string]vaultdir.VaultInfo

	warning  string // why a vault may be missing from all
	gap      error  // ends the command, if such a vault may be one to work on
	listed   target.VaultList
	backedUp recovery.BackedUp
	lost     error // some vaults have vanished from the store
}

// take adopts a list of vaults. What it may lack does not concern a command about one vault that it has.
func (c *coverage) take(a *cli.App, list target.VaultList) {
	c.all, c.listed, c.backedUp = list.Names, list, target.BackedUp(a)
	mayBeStale := list.Warning != "" && list.Gap == nil // so no later request waits for the node either
	if a.Conf.VaultGiven && slices.Contains(c.all, a.Conf.Vault) && !mayBeStale {
		return
	}
	c.warning, c.gap = list.Warning, list.Gap
	list.Tell(a)
}

// compareWithKey compares the vaults to work on with the user's verifier key.
func (c *coverage) compareWithKey(ctx context.Context, a *cli.App) error {
	if slices.Contains(c.names, a.Conf.Vault) && len(c.names) > 1 { // a key is required for the chosen vault
		if err := target.CompareStore(ctx, a); err != nil {
			return err
		}
	}
	return target.CompareVaults(ctx, a, c.names)
}

// withWarning returns a vault's warnings for the JSON output, with that about the list of vaults.
func (c *coverage) withWarning(vault string, warnings []notice.Notice) (all []notice.Notice) {
	for _, warning := range warnings {
		all = append(all, warning.InVault(vault))
	}
	if c.warning == "" {
		return all
	}
	return append(all, notice.PartialList.Of(c.warning))
}

// cover looks at the store's vaults without opening any.
func cover(ctx context.Context, a *cli.App) (c coverage, err error) {
	s, err := target.OpenWith(ctx, a, base.Options{ReadOnly: true})
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return coverStore(ctx, a, s)
}

func coverStore(ctx context.Context, a *cli.App, s *store.Store) (c coverage, err error) {
	list, err := target.VaultsIn(ctx, s, a.Conf.Store)
	if err != nil {
		return c, err
	}
	c.take(a, list)
	if !a.Conf.VaultGiven && len(c.all) > 0 {
		noteStrays(a, c.all)
	}
	c.choose(a, s.Describe)
	if !a.Conf.VaultGiven && list.Warning == "" {
		c.lost = lostVaults(recovery.LostVaults(s, c.backedUp.Vaults, c.all)...)
	}
	return c, nil
}

// choose selects the vaults to work on from all.
func (c *coverage) choose(a *cli.App, describe func(name string) vaultdir.VaultInfo) {
	c.names = target.WithReadLedger(a.Conf.Vault, c.all) // also in a store without vaults, where opening it gives the error
	if !a.Conf.VaultGiven && len(c.all) > 0 {
		// The first vault is the one at the top of a backup, so the copies that belong to lanes come last.
		c.names = slices.DeleteFunc(slices.Clone(c.all), lanes.IsCopy)
		c.names = append(c.names, slices.DeleteFunc(slices.Clone(c.all), func(name string) bool { return !lanes.IsCopy(name) })...)
		if i := slices.Index(c.names, a.Conf.Vault); i > 0 {
			c.names = slices.Insert(slices.Delete(c.names, i, i+1), 0, a.Conf.Vault)
		}
	}
	c.info = map[string]vaultdir.VaultInfo{}
	for _, name := range c.names {
		c.info[name] = describe(name)
	}
}

// noteStrays names entries of the store's vaults folder that are not vaults, such as symbolic links.
func noteStrays(a *cli.App, vaults []string) {
	dir := filepath.Join(a.Conf.Store, "vaults")
	entries, _ := os.ReadDir(dir) // the store has just listed it
	for _, e := range entries {
		if name := e.Name(); !slices.Contains(vaults, name) && !strings.HasPrefix(name, ".") && name != "lost+found" {
			a.Talk("note: %s is left out: a vault must be a directory, not a link or a file, and must have a valid name", cli.OneLine(filepath.Join(dir, name)))
		}
	}
}

// ledgerOf returns the name of a vault's read ledger, and whether it is among names.
func ledgerOf(vault string, names []string) (ledger string, found bool) {
	ledger = vault + reads.Suffix
	return ledger, slices.Contains(names, ledger)
}

// opener returns a function that opens the store. The commands open it once for each vault, so that
// their memory does not grow with the number of vaults, and each vault is recovered if it needs to be.
// The passphrase is read, or asked for, only once.
func opener(ctx context.Context, a *cli.App, options base.Options) func(readOnly bool) (*store.Store, error) {
	return func(readOnly bool) (*store.Store, error) {
		o := options
		if o.ReadOnly = readOnly; readOnly && !a.Conf.Passphrase().Given() {
			o.OpenKey, o.SealKey = nil, nil // a reader is never asked for the passphrase
		}
		return target.OpenWith(ctx, a, o)
	}
}

// outcomes collects the results of a command for each of its vaults.
type outcomes struct {
	a       *cli.App
	several bool
	items   []map[string]any // the JSON of each vault
	lines   []string         // the text of each vault
	failed  []string
	errs    []error
	errsOf  map[string]error // those of each failed vault
	missed  error            // why the command may have missed a vault

	distrusted bool // the user's key does not vouch for a vault that is intact
}

// add records the result of a vault.
func (o *outcomes) add(item map[string]any, line string) {
	o.items, o.lines = append(o.items, item), append(o.lines, line)
}

// fail records the error of a vault. If there are several vaults, it prints the error now, with its advice.
func (o *outcomes) fail(name string, err error) {
	if !slices.Contains(o.failed, name) {
		o.failed = append(o.failed, name)
	}
	o.errs = append(o.errs, err)
	if o.errsOf == nil {
		o.errsOf = map[string]error{}
	}
	o.errsOf[name] = errors.Join(o.errsOf[name], err)
	if !o.several {
		return
	}
	text := notice.Of(err).Map(func(text string) string { return cli.OneLine(strings.ReplaceAll(text, "\n", "; ")) })
	if vault := fmt.Sprintf("vault %q", name); !strings.Contains(text.Text, vault) {
		text.Text = vault + ": " + text.Text
	}
	in := o.in(name)
	in.Talk("%s", notice.Of("graven: ", text, "\n", in.Hint(err)).Map(strings.TrimSpace))
	i := slices.IndexFunc(o.items, func(item map[string]any) bool { return item["vault"] == name })
	if i < 0 {
		i = len(o.items)
		o.add(map[string]any{"vault": name}, "FAILED: vault "+name)
	}
	o.items[i]["ok"], o.items[i]["error"] = false, text.Text
}

// summary is the one JSON value of the command. With several vaults it has the fields of the first, as
// it has for a single vault, and adds the results of all and whether all succeeded.
func (o *outcomes) summary() map[string]any {
	out := maps.Clone(o.items[0])
	if o.several {
		for _, item := range o.items {
			item["ok"] = item["error"] == nil && (!o.distrusted || len(o.errs) > 0)
		}
		out["vaults"], out["ok"] = o.items, len(o.errs) == 0 && !o.distrusted
	}
	if o.missed != nil {
		out["ok"], out["incomplete"] = false, true
	}
	return out
}

// print writes summary as JSON, or one line for each vault.
func (o *outcomes) print(summary func() map[string]any) error {
	if len(o.items) == 0 {
		return nil
	}
	if o.missed != nil {
		o.lines = append(o.lines, "INCOMPLETE: "+o.missed.Error())
	}
	return o.a.PrintReport(summary(), func(w io.Writer) { fmt.Fprintln(w, strings.Join(o.lines, "\n")) })
}

// err is the command's error. It matches the errors of all vaults, so the gravest gives the exit code.
func (o *outcomes) err(command string) error {
	if !o.several || len(o.errs) == 0 {
		return errors.Join(o.errs...)
	}
	text := fmt.Sprintf("the %s is incomplete; see the errors above", command)
	if len(o.failed) > 0 {
		text = fmt.Sprintf("the %s failed for %d of %s: %s", command, len(o.failed), cli.CountOf(max(len(o.items), len(o.failed)), "vault"), strings.Join(o.failed, ", "))
	}
	return cli.WithHint(&summaryError{text, o.errs}, "")
}

// summaryError stands for errors that were printed already.
type summaryError struct {
	text string
	errs []error
}

func (e *summaryError) Error() string   { return e.text }
func (e *summaryError) Unwrap() []error { return e.errs }

// endsCommand reports whether an error concerns the whole command, so that no other vault is tried.
func endsCommand(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || oserr.Is(err, syscall.EPIPE))
}

// vaultNote prints a note about one vault, with its name if there are several.
func (o *outcomes) vaultNote(name string, note notice.Notice) {
	if prefix := fmt.Sprintf("vault %q: ", name); o.several && !strings.HasPrefix(note.Text, prefix) {
		note.Text = prefix + note.Text
	}
	o.in(name).Talk("note: %s", note.Map(cli.OneLine))
}

// in returns the App whose advice is about that vault.
func (o *outcomes) in(vault string) *cli.App { return o.a.InAnyVault(vault) }
