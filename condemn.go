package graven

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"graven/internal/index"
	"graven/internal/statestore"
	"graven/state"
)

// condemned are the derived files that were found damaged while they were read, and
// could not be made again at once. What needed them has failed, with an error that
// names them; they are removed, and the next open for writing makes them again from
// the log.
type condemned struct {
	mu    sync.Mutex // guards what follows
	files []string   // of the index
	pages bool       // pages of the state
}

// made notes a derived file that the open makes again, and why: for Status, and for a
// check that has asked for the open.
func (l *Ledger) made(name, why string) {
	l.opts.Logger.Warn("recovery", "vault", l.name, "found", name+": "+why)
	l.notes.remade = append(l.notes.remade, remadeFile(name, why))
}

// madeNothing takes back what made has noted: only the end of an open shows whether the
// vault may be written, and one that may not is left as it is.
func (l *Ledger) madeNothing() {
	for _, f := range l.notes.remade {
		l.notes.found = append(l.notes.found, fmt.Sprintf("%s: %s; it was left unchanged, because the vault is read-only", f.File, strings.TrimSuffix(f.What, nowMadeAgain)))
	}
	l.notes.remade = nil
}

const nowMadeAgain = "; it was rebuilt"

// remadeFile says that a derived file was made again, and why.
func remadeFile(name, why string) Finding {
	return Finding{File: name, Offset: -1, What: strings.ReplaceAll(why, "\n", "; ") + nowMadeAgain, Mended: true}
}

// isPageDamage reports whether an error is about pages of the state.
func isPageDamage(err error) bool {
	return errors.Is(err, state.ErrPage) || errors.Is(err, statestore.ErrDamaged)
}

// isDerivedDamage reports whether an error is about files of index or state, which
// follow from the log.
func isDerivedDamage(err error) bool { return isPageDamage(err) || errors.Is(err, index.ErrDamaged) }

// condemn notes the derived file that an error says is damaged, if it does.
func (l *Ledger) condemn(err error) {
	var d *index.DamageError
	file, pages := errors.As(err, &d), isPageDamage(err)
	if !file && !pages || l.readOnly != "" {
		return
	}
	c := &l.condemned
	c.mu.Lock()
	defer c.mu.Unlock()
	if file && !slices.Contains(c.files, d.File) {
		c.files = append(c.files, d.File)
	}
	c.pages = c.pages || pages
}

// discardCondemned removes what was found damaged. It reports whether files of the
// index were: then nothing more is built on it until the vault is opened again. Of
// pages see stateCondemned. Callers hold keeping.
func (l *Ledger) discardCondemned() (files bool, err error) {
	c := &l.condemned
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, file := range c.files {
		err = errors.Join(err, l.index.Discard(file))
	}
	if c.pages {
		err = errors.Join(err, l.pages.Reset())
	}
	return len(c.files) > 0, err
}

// stateCondemned reports whether pages of the state were found damaged: then none are
// written until the vault is opened again.
func (l *Ledger) stateCondemned() bool {
	l.condemned.mu.Lock()
	defer l.condemned.mu.Unlock()
	return l.condemned.pages
}

// abandonCondemned removes, at the end of a vault, the pages of a state that was found
// damaged: until then the views of this process may stand on those that are whole.
func (l *Ledger) abandonCondemned() error {
	l.condemned.mu.Lock()
	defer l.condemned.mu.Unlock()
	if !l.condemned.pages {
		return nil
	}
	return l.pages.Abandon()
}
