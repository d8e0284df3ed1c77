package vault

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/storage/fsx"
)

// Config says which vault to open, and how.
type Config struct {
	Name    string
	Dir     fsx.Dir // the vault's folder
	Host    base.Host
	Options base.Options     // with their defaults
	Task    NewTask          // may be nil
	Damage  *damage.Register // shared by all that open the folder in this process; may be nil

	// Alone is set if no other process can write to the folder meanwhile.
	Alone bool
	// Mirror says, for people, what the vault is a mirror of. It is empty if the vault is none.
	Mirror string
	// Following opens a mirror for a sync, which alone adds to it.
	Following bool
	// After is the same vault as it was opened for writing a moment ago, or nil. The new one reports what that open did.
	After *Vault
	// Lapse is why that open could not recover the vault, if it could not.
	Lapse notice.Notice
}

// Task is work that a vault does in the background and that another package implements, such as the scrubber.
type Task interface {
	// Run works until ctx ends. It is called once, and only for a vault that is written by itself.
	Run(ctx context.Context)
	// Found hears of a derived file that the vault has rebuilt.
	Found(f base.Finding)
	// Report adds the task's state to the vault's status.
	Report(s *Status)
}

// NewTask makes the task of a vault that is being opened. It must not use the vault yet.
type NewTask func(v *Vault) Task

type noTask struct{}

func (noTask) Run(context.Context) {}

func (noTask) Found(base.Finding) {}

func (noTask) Report(*Status) {}

// Open opens a vault, recovers it if that is needed, and starts its goroutines.
func Open(c Config) (*Vault, error) {
	v := newVault(c)
	if err := v.open(c.Alone); err != nil {
		if errors.Is(err, base.ErrDamaged) {
			err = cmp.Or(logscan.NewerCommits(c.Dir), err)
		}
		return nil, errors.Join(v.ledger.Damaged(err), v.closeRooms())
	}
	v.rememberAbsentBlocks()
	v.start()
	v.damage.Clear(func(e damage.Entry) bool { // this also logs the entries
		return slices.ContainsFunc(v.ledger.Notes.Remade, func(f base.Finding) bool { return f.File == e.File })
	})
	if !c.Following {
		return v, nil
	}
	if err := v.publisher.showAgain(); err != nil {
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}

// newVault returns a vault that is not open yet.
func newVault(c Config) *Vault {
	v := &Vault{mirror: c.Mirror, following: c.Following, newTask: c.Task, damage: c.Damage}
	if v.damage == nil {
		v.damage = damage.New(c.Name, c.Dir, c.Host.Now, c.Options.Logger)
	}
	v.attach(ledger.New(c.Name, c.Dir, c.Host, c.Options, owner{v}))
	v.recovery.lapse = c.Lapse
	if c.After != nil {
		earlier := &c.After.ledger.Notes
		v.ledger.Notes = ledger.Notes{Recovered: earlier.Recovered, Remade: earlier.Remade, Found: slices.Clip(earlier.Found)}
	}
	return v
}

// HasUnsettledWAL reports whether the write-ahead log in the vault's own folder holds records after its published
// checkpoint.
func HasUnsettledWAL(c Config) (bool, error) {
	g, err := vaultdir.ReadGenesis(c.Dir)
	if err != nil {
		return false, err
	}
	log, err := vaultdir.OpenOwnWAL(c.Dir, g, &c.Options, c.Host.Rand)
	if err != nil {
		return false, markDamage(err)
	}
	held, err := vaultdir.Survey(log)
	if err = errors.Join(err, log.Close()); err != nil {
		return false, markDamage(err)
	}
	return held.Next > vaultdir.CheckpointSize(c.Dir), nil
}

func markDamage(err error) error {
	if errors.Is(err, base.ErrDamaged) {
		return err
	}
	return base.WrapDamage(err)
}

// owner is a vault as the [ledger.Owner] of its ledger.
type owner struct{ v *Vault }

func (o owner) Writable() error { return o.v.Writable() }

func (o owner) Damaged(from damage.Source, err error) { o.v.ReportDamage(from, err) }

func (o owner) KnownDamage() []damage.Entry { return o.v.damage.List() }

func (o owner) Repaired(f base.Finding) { o.v.task.Found(f) }

func (o owner) RecoveryStart() uint64 { return o.v.committer.crashFrom() }

func (o owner) Standalone() bool { return o.v.replica.shared == nil && !o.v.following }

func (o owner) Replica() bool { return o.v.replica.shared != nil }
