package object

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
)

// bypassReason is recorded with each override.
const bypassReason = "x-amz-bypass-governance-retention"

// forever stands for the end of a period that has none, or none yet.
var forever = time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)

// LockedError says that a rule of retention forbids a change. It does not name legal matters, because the caller may
// have no right to read.
type LockedError struct{ Rule retention.Rule }

func (e *LockedError) Error() string {
	l := lockOf(e.Rule)
	text := fmt.Sprintf("the version is kept in %s mode until %s", l.Mode, l.Until.UTC().Format(time.RFC3339))
	switch {
	case e.Rule.Kind == retention.ByHold:
		return "the version is under a legal hold"
	case e.Rule.Kind != retention.ByLock:
		return text + ` by the vault's own rules, which S3 cannot shorten; see "graven retention show KEY"`
	case l.Mode == retention.Governance:
		return text + "; a caller with the roles admin and governance can send " + bypassReason
	}
	return text
}

// lockOf returns a period as S3 shows it. An extension has no mode, and nobody can shorten it.
func lockOf(r retention.Rule) retention.Lock {
	if r.Until.IsZero() {
		r.Until = forever
	}
	return retention.Lock{Mode: cmp.Or(r.Mode, retention.Compliance), Until: r.Until}
}

// Protection is all that keeps a version: its own lock and hold, and the vault's periods, extensions and holds.
type Protection struct {
	// Erased is set if the version was shredded or disposed of.
	Erased *retention.ErasedError
	// Lost is set if its data key is written off. Its locks still apply.
	Lost *retention.ErasedError
	// HasSubject is set if the version was written for a data subject.
	HasSubject bool

	bucket *Bucket
	entry  ledger.Entry
	rules  []retention.Rule
	now    time.Time

	encryptedIn string // its class, if the version is encrypted
}

// Protection returns what keeps a live version.
func (b *Bucket) Protection(e ledger.Entry) (*Protection, error) {
	v, now, err := retentionadmin.New(b.vault).Explain(b.view, e)
	p := &Protection{Erased: v.Erased, Lost: v.Lost, HasSubject: v.Pseudonym != "", bucket: b, entry: e, rules: v.Rules, now: now}
	if v.DataKey != "" {
		p.encryptedIn = v.Class
	}
	return p, err
}

// Shown returns the retention that S3 shows: the version's own lock as it was set, or else [Protection.Retention].
func (p *Protection) Shown() retention.Lock {
	if own := p.own(); own.Mode != "" {
		return own
	}
	return p.Retention()
}

// own returns the version's lock, or zero.
func (p *Protection) own() retention.Lock {
	if i := slices.IndexFunc(p.rules, func(r retention.Rule) bool { return r.Kind == retention.ByLock }); i >= 0 {
		return lockOf(p.rules[i])
	}
	return retention.Lock{}
}

// Retention returns the period that ends last, even if it has ended. It is zero if there is none.
func (p *Protection) Retention() (last retention.Lock) {
	for _, r := range p.rules {
		if l := lockOf(r); r.Kind != retention.ByHold && l.Until.After(last.Until) {
			last = l
		}
	}
	return last
}

// Held reports whether a legal hold of any matter covers the version.
func (p *Protection) Held() bool {
	return slices.ContainsFunc(p.rules, func(r retention.Rule) bool { return r.Kind == retention.ByHold })
}

// allowsDeletion reports whether a deletion must remove the version's lock, or returns the rule that forbids it.
func (p *Protection) allowsDeletion(bypass bool) (unlock bool, err error) {
	for _, r := range p.rules {
		switch {
		case !r.Binds(p.now):
		case r.Kind == retention.ByLock && r.Mode == retention.Governance && bypass:
			unlock = true
		default:
			return false, &LockedError{r}
		}
	}
	return unlock, nil
}

// depend makes a transaction fail if the version is hidden, or its rules change, first.
func (p *Protection) depend(tx *vault.Tx) {
	p.bucket.requireVisible(tx, p.entry)
	retentionadmin.RequireRules(tx, p.bucket.Seq(), scopeOf(p.entry))
}

// SetLock adds a new lock to a transaction, or the removal of the lock if next is zero. As in S3, changing the mode of a
// lock in governance mode requires bypass. It adds nothing if nothing changes.
func (p *Protection) SetLock(tx *vault.Tx, next retention.Lock, bypass bool) error {
	own := p.own()
	extends := own.Mode != "" && !next.Until.Before(own.Until) // the vault's own rules go on beside the lock
	var override bool
	for _, r := range p.rules {
		switch l := lockOf(r); {
		case r.Kind == retention.ByHold || !r.Binds(p.now):
		case r.Kind != retention.ByLock:
			if next.Until.Before(l.Until) && !extends {
				return &LockedError{r}
			}
		case next.Weakens(l) || next.Mode != l.Mode:
			if override = true; !bypass || l.Mode == retention.Compliance {
				return &LockedError{r}
			}
		}
	}
	if next.Mode == own.Mode && next.Until.Equal(own.Until) {
		return nil
	}
	p.depend(tx)
	if override {
		if err := retentionadmin.Override(tx, bypassReason); err != nil {
			return err
		}
	}
	return retentionadmin.Lock(tx, scopeOf(p.entry), next)
}

// SetHold adds the placing or the release of the version's own hold to a transaction, unless nothing changes. Holds of
// other matters and scopes stay.
func (p *Protection) SetHold(tx *vault.Tx, on bool) error {
	version := scopeOf(p.entry)
	if on == slices.ContainsFunc(p.rules, func(r retention.Rule) bool { return r.Matter == retention.ObjectLockMatter && r.Scope == version }) {
		return nil
	}
	p.depend(tx)
	return retentionadmin.Hold(tx, version, on)
}

// Default is the lock of new objects whose request names none. Without a mode there is none. At most one of Days and
// Years is set.
type Default struct {
	V     int            `json:"v"`
	Mode  retention.Mode `json:"mode,omitempty"`
	Days  int            `json:"days,omitempty"`
	Years int            `json:"years,omitempty"`
}

// Lock returns the lock of an object that is written now.
func (d Default) Lock(now time.Time) retention.Lock { return retain.Default(d).Lock(now) }

// Default returns the bucket's default retention.
func (b *Bucket) Default() (d Default, err error) {
	e, err := b.view.In(record.SpaceSystem).Get([]byte(retain.DefaultKey))
	if errors.Is(err, base.ErrNotFound) {
		return d, nil
	}
	var text []byte
	if err == nil {
		text, err = b.read(e)
	}
	stored, known := retain.ParseDefault(text)
	if err == nil && !known {
		err = fmt.Errorf("%w: the default retention in record %d is not of version 1; upgrade Graven", base.ErrUnsupported, e.Seq)
	}
	return Default(stored), err
}

// SetDefault adds a new default retention to a transaction.
func SetDefault(tx *vault.Tx, d Default) {
	d.V = 1
	text, _ := json.Marshal(d) // it has only strings and numbers
	Setting(retain.DefaultKey).put(tx, text)
}
