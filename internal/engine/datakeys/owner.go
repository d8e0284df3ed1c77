package datakeys

import (
	"fmt"
	"math"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/storage/fsx"
)

// OwnerFile names the [Owner] in a vault's folder of either kind of backup.
const OwnerFile = "owner"

// maxWriters bounds each list of an [Owner].
const maxWriters = 64

// TakeOverAdvice ends a message about a backup that this copy does not own alone.
var TakeOverAdvice = notice.Of(`a test copy or a replaced server needs a backup of its own; only if this is the vault in service, run "`, notice.Run("graven keyring backup --take-over"), `" with that backup`)

// Guest is a copy that adds keys to a backup which it does not own.
type Guest struct {
	Writer
	Shared uint64 `json:"shared"` // how many records it has in common with the owner
}

// Owner says which copy of a vault may remove keys from a backup (docs/format.md §46). Line is empty while that is unknown.
type Owner struct {
	Writer
	Position
	Seat       Seat      `json:"seat,omitzero"`
	Created    time.Time `json:"created,omitzero"`    // of its folder
	ShreddedAt time.Time `json:"shreddedAt,omitzero"` // see [History]
	// Fork says that the owner was copied from a vault whose backup it has not taken over.
	Fork      bool     `json:"fork,omitempty"`
	Guests    []Guest  `json:"guests,omitempty"`
	Dismissed []Writer `json:"dismissed,omitempty"`
	Removed   uint64   `json:"removed,omitempty"` // the record that removed the vault
}

// Request is what a copy that wants to write has observed.
type Request struct {
	Name string // of the backup
	// Empty says that the backup has no files, and Disputed that it has marks of another history. They matter only while
	// the owner is unknown.
	Empty, Disputed bool
	// Served says that a server asks. Watching adds that it has been the sole owner until just now, so no guest has replaced it.
	Served, Watching bool
}

// Rights say what a copy may do to a backup, besides adding files.
type Rights struct {
	// Sole lets it change the backup's protection, and put back keys that foreign marks have removed.
	Sole bool
	// Outlived says that it was the owner before, and has just dismissed its guests as test copies.
	Outlived bool

	below      uint64 // the records whose shreds it may carry out
	writer     Writer
	owns       bool
	shared     bool // an operator must decide between several copies
	takeOver   bool
	copiedNode bool
	succeeded  string // see [Copy.Succeeded]
}

// TakeOver makes the next backup under a name replace that backup's owner.
func (r *Ring) TakeOver(name string) { r.takeOver.Store(&name) }

// TookOver ends that, once the new owner is stored.
func (r *Ring) TookOver(rights Rights) {
	if rights.takeOver {
		r.takeOver.Store(nil)
	}
}

// Admit decides what this copy may do to a backup, and updates its owner, which the caller must store before any other
// file. A refusal matches [base.ErrConflict].
func (r *Ring) Admit(o *Owner, q Request) (Rights, error) {
	me, err := r.Ledger.History()
	if err == nil && me.Complete {
		_, err = r.noteRollback(me, o)
	}
	if err != nil {
		return Rights{}, err
	}
	if name := r.takeOver.Load(); name != nil && *name == q.Name {
		rights := o.passAloneTo(me)
		rights.takeOver = true
		return rights, nil
	}
	if began := o.Line == "" && q.Empty; began || o.Fork {
		me.fork = slices.ContainsFunc(r.Copies(), func(c Copy) bool { return c.Foreign && c.Name != q.Name && c.Seen == "" })
	}
	note, continues := r.Copy(q.Name), me.Has(o.Position)
	inherits := o.Passive && me.Path != "" && me.SameFolder(o.Writer) // such as a mirror whose source was adopted
	isOwner := me.Is(o.Writer) || inherits
	behind := me.Size < o.Size && !me.Complete
	follows := me.Passive && (o.Line == "" || o.Line == me.Line)
	switch {
	case isOwner && me.CopiedNode: // the whole cluster may have been copied
		return Rights{below: note.Shredded + 1, shared: true, copiedNode: true}, nil
	case isOwner && me.sees(o.Seat, fsx.Twin):
		return Rights{}, o.refusal()
	case o.Line == "" && o.wasLeftBy(me, note, q), isOwner && continues:
		if q.Watching {
			return o.passAloneTo(me), nil
		}
		return o.passTo(me), nil
	case isOwner && behind, follows && behind:
		return Rights{writer: me.Writer, owns: isOwner}, nil
	case follows && continues, follows && o.Size == 0:
		return Rights{below: o.undisputed()}, nil
	case isOwner:
		return Rights{}, o.refusal()
	case o.isGoneFor(me) && o.mayBeSucceededBy(me, note):
		former := o.Seat.Folder
		rights := o.passAloneTo(me)
		rights.succeeded = former
		return rights, nil
	}
	return o.admitGuest(me, note, q)
}

// isGoneFor reports whether a copy can see that the owner's folder is gone, or has taken its place, and has no rival.
func (o *Owner) isGoneFor(me History) bool {
	if me.Seat.Mounts == "" || me.Passive || len(o.Guests) > 0 {
		return false
	}
	if me.Seat == o.Seat {
		return true
	}
	// The folder may only have been renamed. But an adoption under the same origin declares that its log has ended.
	continuesLog := me.Line != o.Line && me.Origin == o.Origin
	return continuesLog && me.sees(o.Seat, fsx.Nothing)
}

func (o *Owner) hasGuest(me History) bool {
	return slices.ContainsFunc(o.Guests, func(g Guest) bool { return me.Is(g.Writer) })
}

// wasLeftBy reports whether a backup without an owner is this copy's.
func (o *Owner) wasLeftBy(me History, note Copy, q Request) bool {
	switch {
	case q.Empty:
		return true
	case q.Disputed, o.Size > 0 && !me.Has(o.Position), me.wasCopied(note):
		return false
	case note.Name != "" && !note.Foreign:
		return true
	}
	wroteLast := o.Size > me.Epochs[me.Epoch].Start
	return !me.Passive && (me.Epoch == 0 || wroteLast)
}

func (o *Owner) passTo(me History) Rights {
	o.Writer, o.Position, o.Seat, o.Removed = me.Writer, me.Position, me.Seat, 0
	o.Created, o.ShreddedAt, o.Fork = me.created.UTC(), me.ShreddedAt, me.fork
	o.Guests = slices.DeleteFunc(o.Guests, func(g Guest) bool { return me.Is(g.Writer) })
	sole := len(o.Guests) == 0
	return Rights{Sole: sole, below: o.undisputed(), writer: me.Writer, owns: true, shared: !sole}
}

func (o *Owner) passAloneTo(me History) Rights {
	outlived := len(o.Guests) > 0 && me.Is(o.Writer) && me.Has(o.Position)
	o.dismissOthers(me.Writer)
	rights := o.passTo(me)
	rights.Outlived = outlived
	return rights
}

// undisputed returns how many records all writers have in common.
func (o *Owner) undisputed() uint64 {
	size := uint64(math.MaxUint64)
	for _, g := range o.Guests {
		size = min(size, g.Shared)
	}
	return size
}

func (o *Owner) dismissOthers(me Writer) {
	all := append(o.Dismissed, o.Writer)
	for _, g := range o.Guests {
		all = append(all, g.Writer)
	}
	all = slices.DeleteFunc(all, func(w Writer) bool { return w.Line == "" || me.Is(w) })
	o.Guests, o.Dismissed = nil, all[max(0, len(all)-maxWriters):]
}

// admitGuest admits a copy that may be the owner's successor. Nothing tells that from a test copy, so it destroys nothing.
func (o *Owner) admitGuest(me History, note Copy, q Request) (Rights, error) {
	if !o.hasGuest(me) {
		guest := Guest{me.Writer, o.sharedWith(me)}
		if o.Line == "" && !note.Foreign && note.Shredded > 0 { // the backup has those shreds already
			guest.Shared = max(guest.Shared, note.Shredded+1)
		}
		// A guest keeps the owner's shreds from the backup, so a command refuses a restore that may be rehearsing an erasure.
		// A server, and a folder that may have moved, must go on saving new keys.
		moved := o.Line == me.Line || o.Line == "" && me.wasCopied(note)
		rehearses := !q.Served && !moved && me.LastShred != 0 && me.LastShred >= guest.Shared
		if rehearses || len(o.Guests) >= maxWriters || !o.mayBeSucceededBy(me, note) {
			return Rights{}, o.refusal()
		}
		o.Guests = append(o.Guests, guest)
	}
	return Rights{below: o.undisputed(), shared: true}, nil
}

func (o *Owner) mayBeSucceededBy(me History, note Copy) bool {
	switch {
	case slices.ContainsFunc(o.Dismissed, me.Is):
		return false
	case o.Line == "":
		return true
	case o.Line == me.Line: // a folder that was copied, or moved to another disk
		return me.Has(o.Position)
	case me.Epoch == 0:
		return false
	case note.Seen != "": // an owner that has written since the restore is alive
		return note.Seen == o.Root
	}
	return me.Epoch >= o.Epoch
}

// epochIn returns the number of the owner's epoch if a history has it, or -1.
func (o *Owner) epochIn(me History) int {
	return slices.IndexFunc(me.Epochs, func(e Epoch) bool { return e.Line == o.Line })
}

func (o *Owner) sharedWith(me History) uint64 {
	if o.Line == me.Line {
		return o.Size
	}
	next := max(o.epochIn(me), 0) + 1
	return me.Epochs[min(next, len(me.Epochs)-1)].Start
}

// isForeignTo reports whether the owner can be seen to be neither this copy nor one that it continues.
func (o *Owner) isForeignTo(me History) bool {
	switch {
	case o.Line == "":
		return false
	case o.Line != me.Line:
		own := o.epochIn(me)
		return own < 0 || o.Fork || o.ShreddedAt.After(me.Epochs[own+1].Began) // the adoption cannot have lost a later shred
	case me.Passive:
		mayContinue := o.Size > me.Size && !o.Fork
		return !mayContinue && !me.Has(o.Position)
	}
	return !me.Has(o.Position) || !me.SameFolder(o.Writer) || me.sees(o.Seat, fsx.Twin)
}

func (o *Owner) refusal() error {
	which := ""
	if o.Line != "" {
		which = fmt.Sprintf(" (origin %.200q, epoch %d, size %d)", o.Origin, o.Epoch, o.Size)
	}
	return fmt.Errorf("%w: the backup belongs to another copy of this vault%s, so nothing was written; %w", base.ErrConflict, which, TakeOverAdvice)
}

// ErrProtection refuses a writer that is not [Rights.Sole].
var ErrProtection = fmt.Errorf("%w: another copy of this vault uses the backup, under another master key or recovery key, so nothing was written; %w",
	base.ErrConflict, TakeOverAdvice)

// Note records in what is known of a backup that this copy has written to it.
func (g Rights) Note(c *Copy) {
	c.Writer, c.Foreign, c.Shared, c.Refused = g.writer, !g.owns, g.shared, ""
	c.CopiedNode, c.Succeeded = g.copiedNode, g.succeeded
}

// NoteRestore returns the change to what is known of a backup, after a restore from it.
func (r *Ring) NoteRestore(name string, o Owner, from *Source) (func(*Copy), error) {
	me, err := r.Ledger.History()
	if err != nil {
		return nil, err
	}
	owns := me.Is(o.Writer) && !from.foreign
	if o.Line == "" {
		owns = o.wasLeftBy(me, r.Copy(name), Request{Disputed: len(from.refused) > 0})
	}
	return func(c *Copy) {
		c.Writer, c.Foreign, c.Seen, c.Refused, c.Ahead = me.Writer, !owns, o.Root, from.Refused().Text, false
	}, nil
}
