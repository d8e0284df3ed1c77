package archive

import (
	"fmt"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
)

// A read ledger has no retention rules of its own. All its objects are locked like the log of the vault whose reads it
// records, according to that vault's newest index.

// knownKeep is what covers every value of a vault, and when this process learned it.
type knownKeep struct {
	backupwire.Keep
	at time.Time
}

// longest returns what covers every value of the vault.
func (x *index) longest() (all backupwire.Keep) {
	for _, keep := range x.Keeps {
		all = all.Add(keep)
	}
	return all
}

func (a *Archive) remember(name string, keep backupwire.Keep) {
	a.keepsMu.Lock()
	defer a.keepsMu.Unlock()
	a.keeps[name] = knownKeep{keep, a.now()}
}

// inheritance returns what this process knows of a read ledger's vault. It is zero for any other vault.
func (v *Vault) inheritance() knownKeep {
	v.keepsMu.Lock()
	defer v.keepsMu.Unlock()
	return v.keeps[v.readsOf()]
}

// readsOf returns the name of a read ledger's vault, or "".
func (v *Vault) readsOf() string {
	if name, is := strings.CutSuffix(v.name, base.ReadsSuffix); is {
		return name
	}
	return ""
}

// inherit returns what a read ledger must be kept for. Another node may archive its vault, so what is known expires.
func (p *pass) inherit() (backupwire.Keep, error) {
	if known := p.inheritance(); p.readsOf() == "" || p.now().Sub(known.at).Abs() < idleEvery {
		return known.Keep, nil
	}
	found, notes, err := p.parent.newest(p.ctx, time.Time{})
	switch {
	case p.concernsOneObject(err):
		p.failure = fmt.Errorf("the locks of a read ledger follow vault %q: %w", p.readsOf(), err)
	case err != nil:
		return backupwire.Keep{}, err
	case found.index != nil:
		p.remember(p.readsOf(), found.longest())
		return found.longest(), nil
	case len(notes) > 0:
		p.failure = fmt.Errorf("the locks of a read ledger follow vault %q: %w", p.readsOf(), ErrIndex)
	case p.listing != nil:
		p.note("the locks of a read ledger follow vault %q, which this archive does not have yet", p.readsOf())
	}
	return backupwire.Keep{Hold: p.self.Lock.Hold}, nil // nothing shows that a hold has ended
}
