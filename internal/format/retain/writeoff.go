package retain

// A write-off records that a data key is gone without a shred in this log. The key's marker stays live, so its values
// are kept, shredded and disposed of like any others.

import (
	"cmp"
	"fmt"
	"strings"

	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// The facts of a write-off.
const (
	LostPrefix  = Prefix + "lost/"     // + kind of loss/data key
	WriteOffKey = Prefix + "write-off" // its history lists the transactions that write off
)

// WriteOffAction is what must be approved for a write-off, if shreds must be.
func WriteOffAction() retention.Action {
	return retention.Action{Kind: retention.ActionShred, Target: "lost-keys"}
}

// GoneKey returns the key of the fact that accounts for a data key: its write-off, or its shred if loss is empty.
func GoneKey(loss retention.Loss, dataKey string) string {
	if loss == "" {
		return ShredPrefix + dataKey
	}
	return LostPrefix + string(loss) + "/" + dataKey
}

// Losses are the arguments of [GoneKey].
var Losses = [...]retention.Loss{"", retention.LostShred, retention.LostKey}

// ParseLostKey reads what [GoneKey] writes for a write-off.
func ParseLostKey(key string) (loss retention.Loss, id encryption.KeyID, err error) {
	rest, under := strings.CutPrefix(key, LostPrefix)
	kind, text, _ := strings.Cut(rest, "/")
	if loss = retention.Loss(kind); !under || loss != retention.LostKey && loss != retention.LostShred {
		return "", id, fmt.Errorf("%.40q is no kind of loss", kind)
	}
	id, err = encryption.ParseKeyID(text)
	return loss, id, err
}

// WrittenOff returns the write-off of a data key, or zero values. A lost shred takes precedence over a lost key.
func WrittenOff(log Log, id encryption.KeyID) (Fact, retention.Loss, error) {
	for _, loss := range []retention.Loss{retention.LostShred, retention.LostKey} {
		if f, err := log.Fact(GoneKey(loss, id.String())); err != nil || f.Live {
			return f, loss, err
		}
	}
	return Fact{}, "", nil
}

// PseudonymKeyOf returns the key that a version of [PseudonymKey] names.
func PseudonymKeyOf(log Log, f Fact) (encryption.KeyID, error) {
	n, err := NoteOf(log, f)
	if err != nil {
		return encryption.KeyID{}, err
	}
	return encryption.ParseKeyID(n.DataKey)
}

func (j *factJudge) lost(c change) error {
	switch _, _, err := ParseLostKey(c.key); {
	case err != nil:
		return c.malformed(err)
	case !j.puts(WriteOffKey) || j.puts(ErasureKey) || j.encrypted || j.tx.Ops[c.op].Size != 0:
		return c.malformed("a write-off must be empty and put " + WriteOffKey + ", and can neither shred nor write encrypted values")
	case c.last.Seq != 0:
		return &Breach{Text: fmt.Sprintf("record %d has the fact %q already", c.last.Seq, c.key), Stale: true}
	}
	_, err := j.lastUse(c)
	return err
}

// lastUse returns the newest record that marks the key of a write-off, or that made it the key for pseudonyms.
func (j *factJudge) lastUse(c change) (uint64, error) {
	loss, id, _ := ParseLostKey(c.key) // it was judged
	_, marker, err := MarkerOf(j.log, id)
	if err != nil || marker.Live {
		return marker.Seq, err
	}
	f, err := j.log.Fact(PseudonymKey)
	if err == nil && f.Live && loss == retention.LostKey && j.puts(PseudonymKey) {
		if old, err := PseudonymKeyOf(j.log, f); err != nil || old == id {
			return f.Seq, err
		}
	}
	return 0, cmp.Or[error](err, &Breach{Text: fmt.Sprintf("data key %v is not in use, or is shredded already", id), Stale: true})
}

// nextPseudonyms judges the replacement of the key for pseudonyms by the key next.
func (j *factJudge) nextPseudonyms(c change, next encryption.KeyID) error {
	old, err := PseudonymKeyOf(j.log, c.last)
	if err != nil {
		return err
	}
	if !j.puts(GoneKey(retention.LostKey, old.String())) {
		return c.malformed("it can be written only once, unless its key is written off")
	}
	_, marker, err := MarkerOf(j.log, next)
	if err != nil {
		return err
	}
	lost, _, err := WrittenOff(j.log, next)
	if err == nil && (next == old || marker.Seq != 0 || lost.Live) {
		return c.malformed("the data key is taken")
	}
	return err
}

func (j *factJudge) writeOffApproved(a *approvals, c change) error {
	if !a.required(retention.ActionShred) {
		return nil
	}
	seq, err := j.lastUse(c)
	if err != nil {
		return err
	}
	if allowed, err := a.allow(WriteOffAction(), seq); allowed || err != nil {
		return err
	}
	return a.refusal(WriteOffAction())
}
