package ledger

import (
	"errors"
	"slices"
	"strings"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/storage/index"
)

// condemned are the derived files that were found damaged while they were read, and
// could not be made again at once. What needed them has failed, with an error that
// names them; they are removed, and the next open for writing makes them again from
// the log.
type condemned struct {
	mu    sync.Mutex // guards what follows
	Files []string   // of the index
	Pages bool       // pages of the state
}

// has reports whether a file of the index was found damaged.
func (c *condemned) has(file string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.Files, file)
}

// Made notes a derived file that the open makes again, and why: for Status, and for a
// check that has asked for the open.
func (l *Ledger) Made(name, why string) {
	l.Options.Logger.Warn("recovery", "vault", l.Name, "found", name+": "+why)
	l.Notes.Remade = append(l.Notes.Remade, base.RemadeFile(name, why))
}

// MadeNothing takes back what made has noted: only the end of an open shows whether the
// vault may be written, and one that may not is left as it is.
func (l *Ledger) MadeNothing() {
	for _, f := range l.Notes.Remade {
		l.Notes.Found = append(l.Notes.Found, notice.Sprintf("%s: %s; it was left unchanged, because the vault is read-only", f.File, strings.TrimSuffix(f.What, base.NowMadeAgain)))
	}
	l.Notes.Remade = nil
}

// Condemn notes the derived file that an error says is damaged, if it does.
func (l *Ledger) Condemn(err error) {
	var d *index.DamageError
	file, pages := errors.As(err, &d), base.IsPageDamage(err)
	if !file && !pages || l.ReadOnly.Text != "" {
		return
	}
	c := &l.Condemned
	c.mu.Lock()
	defer c.mu.Unlock()
	if file && !slices.Contains(c.Files, d.File) {
		c.Files = append(c.Files, d.File)
	}
	c.Pages = c.Pages || pages
}

// DiscardCondemned removes what was found damaged. It reports whether files of the
// index were: then nothing more is built on it until the vault is opened again. Of
// pages see stateCondemned. Callers hold keeping.
func (l *Ledger) DiscardCondemned() (files bool, err error) {
	c := &l.Condemned
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, file := range c.Files {
		if file == SavedRunFile || file == spillFile {
			err = errors.Join(err, l.Dir.Discard(file))
		} else {
			err = errors.Join(err, l.Index.Discard(file))
		}
	}
	if c.Pages {
		err = errors.Join(err, l.Pages.Reset())
	}
	return len(c.Files) > 0, err
}

// StateCondemned reports whether pages of the state were found damaged: then none are
// written until the vault is opened again.
func (l *Ledger) StateCondemned() bool {
	l.Condemned.mu.Lock()
	defer l.Condemned.mu.Unlock()
	return l.Condemned.Pages
}

// AbandonCondemned removes, at the end of a vault, the pages of a state that was found
// damaged: until then the views of this process may stand on those that are whole.
func (l *Ledger) AbandonCondemned() error {
	l.Condemned.mu.Lock()
	defer l.Condemned.mu.Unlock()
	if !l.Condemned.Pages {
		return nil
	}
	return l.Pages.Abandon()
}
