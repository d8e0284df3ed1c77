package mirror

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/proof"
	"graven/internal/oversight/witness"
	"graven/internal/storage/fsx"
	"graven/internal/wire/tlog"
)

// Options say what a mirror keeps, and as whom it signs.
type Options struct {
	// Logs, Origins, Name, Keys and Logger are those of [witness.Options].
	Logs    []proof.PolicyLog
	Origins map[string]string
	Name    string
	Keys    base.Options
	Logger  *slog.Logger
	// Vaults are those of the logs, by origin, of which the values are kept too, in Store. That
	// stays the caller's, who may offer it to readers.
	Vaults map[string]Vault
	Store  *store.Store
}

// Vault is a log of Graven.
type Vault struct {
	Name string // of its mirror in the store
	From delta.Source
}

// Mirror keeps logs. It is safe for concurrent use.
type Mirror struct {
	pending   *witness.Witness
	opts      Options
	now       func() time.Time
	cosigners []*proof.Cosigner
	vkeys     []proof.VKey        // of cosigners
	logs      map[string]*logCopy // fixed: by the SHA-256 of the origin
	secret    [32]byte            // for tickets, which end with the process
	room      *semaphore.Weighted // bytes of long packages and bundles that may be in memory
	requests  *prometheus.CounterVec
}

// Open opens the folder of a mirror, the host's disk. It is the only one there until Close. What
// is damaged of single logs is said to the logger, and they are refused; all else is an error.
func Open(host base.Host, o Options) (m *Mirror, err error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	m = &Mirror{opts: o, now: host.Now, logs: map[string]*logCopy{}, room: semaphore.NewWeighted(roomBytes), requests: newRequests()}
	dir := fsx.NewDir(host.Disk, rules)
	keys, err := witness.KeysByOrigin(o.Logs, o.Origins)
	if err != nil {
		return nil, err
	}
	for origin, keys := range keys {
		hash := tlog.OriginHash(origin)
		m.logs[hash] = &logCopy{origin: origin, keys: keys, dir: dir.Sub(copiesFolder + "/" + hash), log: o.Logger}
	}
	for origin, v := range o.Vaults {
		if m.logs[tlog.OriginHash(origin)] == nil {
			return nil, fmt.Errorf("%w: the vault %q has the origin %q, which does not match the key name of any configured log", base.ErrInvalid, v.Name, origin)
		}
	}
	if m.pending, err = witness.Open(host, witness.Options{Logs: o.Logs, Origins: o.Origins, Unsigned: true, Logger: o.Logger}); err != nil {
		return nil, err
	}
	if err := m.openKeys(host, dir); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	for _, l := range m.logs {
		if err := l.load(m.vkeys, m.newest(l).Size); err != nil {
			_ = l.refuse(err)
		}
	}
	return m, nil
}

// openKeys makes or finds the folder of the copies, and then the keys. So keys without it are a witness's,
// whose signatures say less, or have lost what they have signed for.
func (m *Mirror) openKeys(host base.Host, dir fsx.Dir) error {
	hasKeys, errKeys := dir.Exists(witness.KeysFolder)
	hasCopies, err := dir.Exists(copiesFolder)
	if err = errors.Join(errKeys, err); err != nil {
		return err
	}
	if hasKeys && !hasCopies {
		return fmt.Errorf("%w: keys exist but the folder %s does not: a mirror must not use a witness's keys; if the folder was lost, create an empty one, and the logs will upload everything again", base.ErrDamaged, copiesFolder)
	}
	if err := dir.MakeFolder(copiesFolder); err != nil {
		return err
	}
	if m.cosigners, err = witness.OpenKeys(host.Disk, host.Rand, m.opts.Name, m.opts.Keys); err != nil {
		return err
	}
	for _, c := range m.cosigners {
		m.vkeys = append(m.vkeys, c.Key())
	}
	_, err = io.ReadFull(host.Rand, m.secret[:])
	return err
}

// VKeys are the verifier keys, which logs and their readers need.
func (m *Mirror) VKeys() (texts []string) {
	for _, k := range m.vkeys {
		texts = append(texts, k.String())
	}
	return texts
}

// Forked is [witness.Witness.Forked].
func (m *Mirror) Forked() error { return m.pending.Forked() }

// Close gives the folder back. Nobody may be served any more.
func (m *Mirror) Close() error { return m.pending.Close() }

// checkpoint is one with its signed note. The zero value is none.
type checkpoint struct {
	proof.Checkpoint
	note []byte
}

// parseCheckpoint reads a note that was verified before.
func parseCheckpoint(note []byte) (c checkpoint) {
	if head, _, err := proof.ParseAnyCheckpoint(note); err == nil {
		c = checkpoint{head, note}
	}
	return c
}

// newest is the pending checkpoint of a log.
func (m *Mirror) newest(l *logCopy) checkpoint { return parseCheckpoint(m.pending.Newest(l.origin)) }

// ticket lets an upload go on to a checkpoint when a newer one is pending: its HMAC and its note.
// The log's signature would not do, since the log may have signed a second history.
func (m *Mirror) ticket(note []byte) []byte {
	if sha256.Size+len(note) > tlog.MaxTicket {
		return nil
	}
	mac := hmac.New(sha256.New, m.secret[:])
	mac.Write(note)
	return append(mac.Sum(nil), note...)
}

// redeem is the checkpoint of a ticket.
func (m *Mirror) redeem(ticket []byte) checkpoint {
	if len(ticket) < sha256.Size || !hmac.Equal(ticket, m.ticket(ticket[sha256.Size:])) {
		return checkpoint{}
	}
	return parseCheckpoint(ticket[sha256.Size:])
}

// holdValues returns nil when the store has the vault of a log up to a checkpoint, durably, or if
// the log is none of Options.Vaults. What it has fetched when ctx ends is kept.
func (m *Mirror) holdValues(ctx context.Context, l *logCopy, head proof.Checkpoint) error {
	vault, is := m.opts.Vaults[l.origin]
	if !is {
		return nil
	}
	holds := func() error {
		v, err := m.opts.Store.Vault(ctx, vault.Name)
		if err != nil {
			return err
		}
		has, err := v.View().HeadAt(head.Size)
		if err == nil && has != head {
			err = fmt.Errorf("%w: at size %d the fetched vault has root %v, but the log submitted root %v", base.ErrFork, head.Size, has.Root, head.Root)
		}
		return err
	}
	if !l.fetching.TryLock() {
		return errValues
	}
	defer l.fetching.Unlock()
	err := holds()
	if err != nil {
		if _, err = delta.Sync(ctx, vault.From, delta.NewMirror(m.opts.Store, vault.Name, delta.Options{VKey: l.keys[0].String()})); err == nil {
			err = holds()
		}
	}
	l.lacksValues.Store(err != nil)
	if errors.Is(err, base.ErrDamaged) || errors.Is(err, base.ErrFork) {
		l.log.Error("a checkpoint was not cosigned: the records or values that it covers failed verification", "log", l.origin, "size", head.Size, "why", err)
		return errDamagedValues
	}
	if err != nil {
		l.log.Error("a checkpoint was not cosigned: the values that it covers could not be fetched", "log", l.origin, "size", head.Size, "why", err)
		return errValues
	}
	return nil
}
