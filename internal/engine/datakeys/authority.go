package datakeys

import (
	"fmt"

	"graven/internal/format/notice"
	"graven/internal/format/record/encryption"
)

// Ledger tells a keyring what its copy of the vault knows. Its methods do not use the keyring.
type Ledger interface {
	// MarkFacts is about a shred mark that names the record seq, for a key that the ledger has not shredded.
	MarkFacts(id encryption.KeyID, seq uint64) (MarkFacts, error)
	History() (History, error)
	// ShredRecord returns the record that shredded a key, or 0. Unlike [Config.Shredded], it does not read that record.
	ShredRecord(id encryption.KeyID) (uint64, error)
	// Uses reports whether the ledger has ever used a key of a batch.
	Uses(id BatchID) (bool, error)
}

// MarkFacts is what a ledger knows about a shred mark for which it has no record.
type MarkFacts struct {
	Used bool   // the ledger needs the key
	Rule string // a hold, period or lock that keeps a value under the key
	// Lost says that the record may be one that an adoption or a [Rollback] has given up, and Later that it may follow the ledger's end.
	Lost, Later bool
	Passive     bool // see [Writer]
}

// Explained reports whether the mark may come from this vault's own history. Otherwise a key that it has destroyed is
// missing, and any copy of the key may replace the mark.
func (f MarkFacts) Explained() bool {
	ownHistory := f.Lost || f.Later
	return !f.Used || f.Rule == "" && ownHistory
}

// refusal decides whether the mark may destroy a key that this keyring has. It returns "" if so, and otherwise the reason.
// A replica needs no mark, because it will receive the record.
func (f MarkFacts) refusal(from *Source) string {
	switch {
	case !f.Used:
		return ""
	case f.Rule != "":
		return f.Rule
	case from.foreign:
		return "the backup belongs to another history"
	case f.Lost, f.Later && f.Passive:
		return ""
	}
	return "this ledger has lost no record that could have shredded it"
}

func (r *Ring) markFacts(id encryption.KeyID, seq uint64) (MarkFacts, error) {
	if r.Ledger == nil {
		return MarkFacts{}, nil
	}
	return r.Ledger.MarkFacts(id, seq)
}

// Source is where shred marks come from. It collects those that were refused. The zero value is a source of unknown history.
type Source struct {
	foreign bool
	refused map[encryption.KeyID]bool
	example string
}

// Source returns the source for a backup with some owner.
func (r *Ring) Source(o Owner) (*Source, error) {
	me, err := r.Ledger.History()
	if err != nil {
		return nil, err
	}
	rolledBack, err := r.noteRollback(me, &o)
	return &Source{foreign: !rolledBack && o.isForeignTo(me)}, err
}

func (s *Source) refuse(id encryption.KeyID, reason string) {
	if s.refused == nil {
		s.refused, s.example = map[encryption.KeyID]bool{}, fmt.Sprintf("data key %v: %s", id, reason)
	}
	s.refused[id] = true
}

// Refused describes the marks that were not taken, or returns "".
func (s *Source) Refused() notice.Notice {
	if len(s.refused) == 0 {
		return notice.Notice{}
	}
	return notice.Sprintf(`%d of its shred marks were refused, and those keys are kept (%s); if those erasures are meant for this vault, repeat them with "%s"`, len(s.refused), s.example, notice.Run("graven shred"))
}
