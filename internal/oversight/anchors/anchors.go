// Package anchors submits a vault's signed checkpoints to another transparency log, and records the proofs of their
// inclusion.
//
// # Model
//
// The other log is a vault of a Graven server, or a C2SP tlog-tiles log that takes entries at /add. An anchor is an
// ordinary transaction under "timestamp/anchor/" in the system space, written after that log has answered. So no commit
// waits for the other log, and a cluster needs nothing special. docs/format.md §30 has the formats.
//
// # Invariants
//
//   - An anchor is recorded only after package [graven/internal/format/proof/anchor] has verified it with the key in the settings.
//   - A crash loses at most one answer. The next run submits a checkpoint that covers the same records.
//   - The access token is never stored, and is sent only to a Graven server.
//
// # Example
//
//	anchorer := anchors.New(vault, anchors.Options{})
//	_, err := anchorer.Set(ctx, &settings, retention.Change{Actor: "admin"})
//	anchor, err := anchorer.Anchor(ctx, false)
package anchors

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/proof/anchor"
	"graven/internal/format/record"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/format/stampkeys"
)

// DefaultTimeout is how long the other log has to include a checkpoint.
const DefaultTimeout = time.Minute

// Options configure an [Anchorer]. The zero value is ready to use.
type Options struct {
	// Client reaches the other log. The default follows no redirects, and uses the proxy of the environment.
	Client *http.Client
	// Token returns the access token for another Graven server. It is called for each request, and may be nil.
	Token func() (string, error)
	// Timeout replaces [DefaultTimeout].
	Timeout time.Duration
	// Now is the host's clock. The default is [time.Now].
	Now func() time.Time
}

// Anchorer implements [anchoring.Manager]. It has no state and starts no goroutine. It is safe for concurrent use, also
// beside anchorers on other nodes of a cluster.
type Anchorer struct {
	with    Opener
	options Options
}

var _ anchoring.Manager = (*Anchorer)(nil)

// Opener opens a vault, for reading or for writing, runs fn with it, and closes it.
type Opener func(readOnly bool, fn func(*vault.Vault) error) error

// New returns the anchorer of an open vault.
func New(v *vault.Vault, o Options) *Anchorer {
	return Unlocked(func(_ bool, fn func(*vault.Vault) error) error { return fn(v) }, o)
}

// Unlocked returns an anchorer that keeps the vault closed while it waits for the other log, so that other processes can
// write to the store.
//
//safeguard:anchor
func Unlocked(open Opener, o Options) *Anchorer {
	if o.Client == nil {
		o.Client = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	}
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Anchorer{open, o}
}

// Status implements [anchoring.Manager].
func (a *Anchorer) Status(context.Context) (status *anchoring.Status, err error) {
	err = a.with(true, func(v *vault.Vault) (err error) {
		status, err = StatusOf(v.View(), a.options.Now())
		return err
	})
	return status, err
}

// List implements [anchoring.Manager].
func (a *Anchorer) List(_ context.Context, after uint64) ([]anchoring.Anchor, error) {
	list, q := []anchoring.Anchor{}, ledger.Query{From: append(anchorKey(after), 0), Limit: anchoring.MaxList}
	err := a.with(true, func(v *vault.Vault) error {
		return each(v.View(), q, func(s *Stored) { list = append(list, s.Anchor) })
	})
	return list, err
}

// Set implements [anchoring.Manager].
func (a *Anchorer) Set(ctx context.Context, settings *anchoring.Settings, by retention.Change) (seq uint64, err error) {
	if len(by.Reason) > retention.MaxReason || !utf8.ValidString(by.Reason) {
		return 0, fmt.Errorf("%w: the reason must be at most %d bytes of UTF-8", base.ErrInvalid, retention.MaxReason)
	}
	if settings != nil {
		if err := a.try(ctx, settings); err != nil {
			return 0, err
		}
	}
	tx := &vault.Tx{Actor: by.Actor, ID: by.ID, Sign: by.Sign}
	if tx.In(record.SpaceSystem); by.Sign != nil && by.ID == "" {
		tx.ID = rand.Text() // a signature counts once, and the same settings may be set again
	}
	err = a.with(false, func(v *vault.Vault) (err error) {
		if settings != nil {
			seq, err = put(ctx, v, tx, []byte(stampkeys.Anchoring), storedSettings{version, *settings, by.Reason}, nil)
			return err
		}
		tx.Delete([]byte(stampkeys.Anchoring), vault.DeleteOptions{})
		if seq, err = commit(ctx, v, tx); errors.Is(err, base.ErrNotFound) {
			return anchoring.ErrNoLog
		}
		return err
	})
	return seq, err
}

// try checks new settings, and that their log answers.
func (a *Anchorer) try(ctx context.Context, settings *anchoring.Settings) error {
	if err := settings.Check(); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	err := a.with(false, func(v *vault.Vault) error {
		if settings.Key == v.VKeys()[0] {
			return fmt.Errorf("%w: this is the vault's own verifier key; an anchor needs another log", base.ErrInvalid)
		}
		return writable(v)
	})
	if err != nil {
		return err
	}
	return a.ask(ctx, settings.Log, func(ctx context.Context, log otherLog, _ proof.VKey) error { return log.try(ctx) })
}

func writable(v *vault.Vault) error {
	if status := v.Status(); !status.Writable {
		return fmt.Errorf("vault %q: %w: %w", status.Name, base.ErrReadOnly, status.Why)
	}
	return nil
}

// Anchor implements [anchoring.Manager].
func (a *Anchorer) Anchor(ctx context.Context, force bool) (recorded *anchoring.Anchor, err error) {
	var made *Stored
	var head proof.Checkpoint
	err = a.with(false, func(v *vault.Vault) error {
		w := v.View()
		status, err := StatusOf(w, a.options.Now())
		switch {
		case err != nil:
			return err
		case status.Settings == nil:
			return anchoring.ErrNoLog
		case status.Waiting.IsZero() && !force:
			return nil
		}
		head = w.Head()
		made = &Stored{V: version, Anchor: anchoring.Anchor{Size: head.Size, Log: status.Settings.Log}, Checkpoint: string(w.Checkpoint())}
		return writable(v) // the other log keeps every entry for good, so submit nothing that cannot be recorded
	})
	if err != nil || made == nil {
		return nil, err
	}
	err = a.ask(ctx, made.Log, func(ctx context.Context, log otherLog, key proof.VKey) error {
		note := []byte(made.Checkpoint)
		receipt, err := log.submit(ctx, head, note)
		if err != nil {
			return err
		}
		result, err := anchor.Verify(receipt, note, anchor.Trust{Logs: []proof.VKey{key}})
		if err == nil {
			made.Index, made.Proof = result.Index, string(receipt)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	err = a.with(false, func(v *vault.Vault) (err error) {
		recorded, err = store(ctx, v, head, made)
		return err
	})
	return recorded, err
}

// store records an anchor. A crash before its commit leaves only an entry in the other log that nothing refers to.
func store(ctx context.Context, v *vault.Vault, head proof.Checkpoint, made *Stored) (*anchoring.Anchor, error) {
	if have, err := v.View().HeadAt(head.Size); err != nil || have != head {
		return nil, fmt.Errorf("%w: the vault was replaced while its checkpoint was submitted", base.ErrConflict)
	}
	tx := &vault.Tx{}
	tx.In(record.SpaceSystem)
	_, err := put(ctx, v, tx, anchorKey(made.Size), made, &record.Cond{Kind: record.Absent})
	if err != nil && !errors.Is(err, base.ErrConflict) { // in a conflict, another anchorer has recorded this checkpoint
		return nil, err
	}
	recorded, unreadable := Covering(v.View(), made.Size-1)
	if recorded == nil {
		return nil, errors.Join(err, unreadable)
	}
	return &recorded.Anchor, nil
}

// ask runs an exchange with the other log.
func (a *Anchorer) ask(ctx context.Context, l anchoring.Log, exchange func(context.Context, otherLog, proof.VKey) error) error {
	key, err := l.VKey()
	if err != nil {
		return err
	}
	log, err := a.open(l, key)
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, a.options.Timeout)
	defer cancel()
	switch err = exchange(limited, log, key); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case limited.Err() != nil:
		err = fmt.Errorf("it did not finish within %v: %w", a.options.Timeout, err)
	case errors.Is(err, proof.ErrSignature), errors.Is(err, proof.ErrOrigin):
		err = fmt.Errorf(`%w; give the log's current key to "graven anchor set"`, err)
	}
	// The cause is not wrapped: a bad proof of the other log is not damage of this vault.
	return fmt.Errorf("%w: %v: %v", anchoring.ErrUnavailable, l, err)
}

// put commits a transaction with one value as JSON.
func put(ctx context.Context, v *vault.Vault, tx *vault.Tx, key []byte, value any, cond *record.Cond) (uint64, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return 0, err
	}
	content, err := v.StageBytes(ctx, text, "")
	if err != nil {
		return 0, err
	}
	defer content.Discard()
	tx.Put(key, content, vault.PutOptions{Type: "application/json", If: cond})
	return commit(ctx, v, tx)
}

func commit(ctx context.Context, v *vault.Vault, tx *vault.Tx) (uint64, error) {
	receipt, err := v.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	return receipt.Seq, nil
}
