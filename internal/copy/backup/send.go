package backup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/util/iox"
)

// Send writes what a target lacks of a vault that this process has open, for [Receive]. It verifies what it reads as
// [Run] does, and has its errors. It never sends signing keys. After an error, the output is incomplete.
func Send(ctx context.Context, v *vault.Vault, held *Held, w io.Writer) error {
	const buffer = 256 << 10
	t := &sender{ctx: ctx, held: held, out: bufio.NewWriterSize(w, buffer)}
	report, err := backup(ctx, openVault{v: v}, v.Ledger().Name, t, Options{})
	if err != nil {
		return err
	}
	if err := json.NewEncoder(t.out).Encode(notice.WithDetails(transferEnd{Notes: report.Notes, Warnings: report.Warnings})); err != nil {
		return err
	}
	return t.out.Flush()
}

// openVault stands in for the store of a vault. A backup without a progress report needs only these two methods.
type openVault struct {
	Store
	v *vault.Vault
}

func (openVault) Unrecovered(string) string { return "" }

// forWarnings returns the vault that a backup asks for warnings. One that stays open has compared its keyring with the ledger
// already, whereas the reader of each round would read all data keys again.
func forWarnings(s Store, reader *vault.Vault) *vault.Vault {
	if served, is := s.(openVault); is {
		return served.v
	}
	return reader
}

// ReaderOf publishes the vault, and opens it again at that checkpoint.
func (s openVault) ReaderOf(ctx context.Context, name string) (*vault.Vault, error) {
	if err := s.v.Publish(); err != nil && !errors.Is(err, base.ErrReadOnly) {
		return nil, err
	}
	l := s.v.Ledger()
	c := vault.Config{Name: name, Dir: l.Dir, Host: l.Host, Options: l.Options, Mirror: s.v.Mirror(), Damage: s.v.Damage()}
	c.Options.ReadOnly = true
	for tries := 4; ; tries-- { // the writer may seal a block while the reader opens it
		reader, err := vault.Open(c)
		if err == nil {
			return reader, nil
		}
		if tries == 1 || ctx.Err() != nil {
			if f := damage.FindingOf(err, true); tries == 1 && f.File != "" {
				c.Damage.Add(damage.Source{By: "backup"}, 0, f)
			}
			return nil, base.OfVault(name, err)
		}
	}
}

// sender is a backupTarget on another machine.
type sender struct {
	ctx  context.Context
	held *Held
	out  *bufio.Writer

	plan     *backupPlan
	manifest *Manifest

	evictedTo map[record.ID]string // for an archive; set with its head
}

func (t *sender) before() *Held { return t.held }

func (t *sender) trusted() *earlierBackup {
	if t.held.ReadsAll() {
		return nil
	}
	return &earlierBackup{t.held.earlier, t.held.states}
}

func (t *sender) begin(p *backupPlan, m *Manifest) error {
	size, _ := m.measure()
	t.plan, t.manifest = p, m
	archive, err := t.archiveHead()
	if err != nil {
		return err
	}
	if err := json.NewEncoder(t.out).Encode(transferHead{Version: transferVersion, Manifest: size, States: p.states, Archive: archive}); err != nil {
		return err
	}
	return m.Write(t.out)
}

func (t *sender) put(ctx context.Context, f *planned) (int64, error) {
	from := t.from(f)
	archive, err := t.archiveFile(f)
	if err != nil {
		return 0, err
	}
	if err := json.NewEncoder(t.out).Encode(transferFile{Name: f.Name, Archive: archive, Fault: f.fault, Anew: f.anew}); err != nil || from == f.Size {
		return 0, err
	}
	if f.tail == nil || f.tail.from != from {
		return f.Size - from, f.copyTo(ctx, iox.SkipFirst(t.out, from))
	}
	sum := f.tail.sum()
	err = f.tail.write(iox.ContextWriter(ctx, io.MultiWriter(sum, t.out)))
	if got := record.ID(sum.Sum(nil)); err == nil && got != f.Hash {
		err = f.explain(got)
	}
	return f.Size - from, err
}

func (t *sender) finish(*Manifest) ([]notice.Notice, error) { return nil, nil }
