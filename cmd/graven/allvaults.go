package main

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

	"graven"
	"graven/reads"
)

// coverage says which vaults check, rebuild and backup work on: the chosen one, or else all.
type coverage struct {
	all   []string // of the store
	names []string // to work on: the default vault first, the others by name
	info  map[string]graven.VaultInfo
}

// cover looks at the store's vaults without opening any.
func (a *app) cover(ctx context.Context) (c coverage, err error) {
	if a.conf.Server != "" {
		return c, usage("this command needs the store's files: run it on the machine that serves %s, with --store DIR", a.conf.Server)
	}
	s, err := a.openWith(ctx, graven.Options{ReadOnly: true})
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return a.coverStore(ctx, s)
}

func (a *app) coverStore(ctx context.Context, s *graven.Store) (c coverage, err error) {
	if c.all, err = s.Vaults(ctx); err != nil {
		return c, err
	}
	c.names = []string{a.conf.Vault} // also in a store without vaults, where opening it gives the error
	if !a.conf.VaultGiven && len(c.all) > 0 {
		c.names = slices.Clone(c.all)
		if i := slices.Index(c.names, a.conf.Vault); i > 0 {
			c.names = slices.Insert(slices.Delete(c.names, i, i+1), 0, a.conf.Vault)
		}
		a.noteStrays(c.all)
	}
	a.noteNarrowed(c.names, c.all)
	c.info = map[string]graven.VaultInfo{}
	for _, name := range c.names {
		c.info[name] = s.Describe(name)
	}
	return c, nil
}

// noteNarrowed names the vaults that a setting leaves out, because the command line does not show it.
func (a *app) noteNarrowed(chosen, all []string) {
	left := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(chosen, name) })
	if a.conf.VaultGiven && !a.conf.VaultFlag && len(left) > 0 {
		a.talk("note: %s selects vault %s and leaves out %s; to cover all vaults, pass --vault ''",
			oneLine(a.conf.VaultSetting), oneLine(a.conf.Vault), strings.Join(left, ", "))
	}
}

// noteStrays names entries of the store's vaults folder that are not vaults, such as symbolic links.
func (a *app) noteStrays(vaults []string) {
	dir := filepath.Join(a.conf.Store, "vaults")
	entries, _ := os.ReadDir(dir) // the store has just listed it
	for _, e := range entries {
		if name := e.Name(); !slices.Contains(vaults, name) && !strings.HasPrefix(name, ".") && name != "lost+found" {
			a.talk("note: %s is left out: a vault must be a directory, not a link or a file, and must have a valid name", oneLine(filepath.Join(dir, name)))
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
func (a *app) opener(ctx context.Context) (func(readOnly bool) (*graven.Store, error), error) {
	options, err := a.withKeys(ctx, graven.Options{LockWait: a.conf.LockWait, SnapshotCommits: -1, SnapshotEvery: -1})
	return func(readOnly bool) (*graven.Store, error) {
		o := options
		if o.ReadOnly = readOnly; readOnly && a.conf.PassphraseFile == "" {
			o.OpenKey, o.SealKey = nil, nil // a reader is never asked for the passphrase
		}
		return a.openWith(ctx, o)
	}, err
}

// outcomes collects the results of a command for each of its vaults.
type outcomes struct {
	a       *app
	several bool
	items   []map[string]any // the JSON of each vault
	lines   []string         // the text of each vault
	failed  []string
	errs    []error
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
	if !o.several {
		return
	}
	text := oneLine(strings.ReplaceAll(err.Error(), "\n", "; "))
	if vault := fmt.Sprintf("vault %q", name); !strings.Contains(text, vault) {
		text = vault + ": " + text
	}
	o.a.talk("graven: %s", text)
	if hint := o.a.hint(err); hint != "" {
		o.a.talk("%s", hint)
	}
	i := slices.IndexFunc(o.items, func(item map[string]any) bool { return item["vault"] == name })
	if i < 0 {
		i = len(o.items)
		o.add(map[string]any{"vault": name}, "FAILED: vault "+name)
	}
	o.items[i]["ok"], o.items[i]["error"] = false, text
}

// summary is the one JSON value of the command. With several vaults it has the fields of the first, as
// it has for a single vault, and adds the results of all and whether all succeeded.
func (o *outcomes) summary() map[string]any {
	out := maps.Clone(o.items[0])
	if o.several {
		for _, item := range o.items {
			item["ok"] = item["error"] == nil
		}
		out["vaults"], out["ok"] = o.items, len(o.errs) == 0
	}
	return out
}

// print writes summary as JSON, or one line for each vault.
func (o *outcomes) print(summary func() map[string]any) error {
	if len(o.items) == 0 {
		return nil
	}
	return o.a.print(summary(), func(w io.Writer) { fmt.Fprintln(w, strings.Join(o.lines, "\n")) })
}

// err is the command's error. It matches the errors of all vaults, so the gravest gives the exit code.
func (o *outcomes) err(command string) error {
	if !o.several || len(o.errs) == 0 {
		return errors.Join(o.errs...)
	}
	text := fmt.Sprintf("the %s is incomplete; see the errors above", command)
	if len(o.failed) > 0 {
		text = fmt.Sprintf("the %s failed for %d of %s: %s", command, len(o.failed), countOf(max(len(o.items), len(o.failed)), "vault"), strings.Join(o.failed, ", "))
	}
	return withHint(&summaryError{text, o.errs}, "")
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
	return err != nil && (ctx.Err() != nil || errors.Is(err, syscall.EPIPE))
}

// vaultNote prints a note about one vault, with its name if there are several.
func (o *outcomes) vaultNote(name, text string) {
	if o.several {
		text = fmt.Sprintf("vault %q: %s", name, text)
	}
	o.a.talk("note: %s", oneLine(text))
}
