package tenants

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/server/reads"
)

// Level says how well a worker is kept apart from the rest of the machine, as it has found out by
// trying.
type Level struct {
	// Number is the highest of these that holds with all below it:
	//
	//	0  a process and a folder of its own
	//	1  from inside, no byte of others can be read, no sealed file changed, no socket made, no
	//	   other process touched
	//	2  sealed files are immutable also for who has their user, or a file of theirs open
	Number int `json:"level"`
	// Lacks is why it is not higher, and what else could not be had.
	Lacks []string `json:"lacks,omitempty"`
}

// levelKey is the key of space 00 where a vault has the level of the process that writes it
// (docs/format.md §21).
const levelKey = "apart"

// Record writes the level into a vault, unless it stands there already: so the log tells how it was
// kept, and since when. A read ledger holds only events, and is left alone.
func (l Level) Record(ctx context.Context, v *vault.Vault) error {
	if _, isLedger := reads.Of(v.Name()); isLedger {
		return nil
	}
	text, err := json.Marshal(struct {
		V int `json:"v"`
		Level
	}{1, l})
	if err != nil {
		return err
	}
	w := v.View().In(record.SpaceSystem)
	e, err := w.Get([]byte(levelKey))
	if err == nil && e.Value == record.IDOf(text) || err != nil && !errors.Is(err, base.ErrNotFound) {
		return err
	}
	tx := &vault.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte(levelKey), vault.Bytes(text), vault.PutOptions{Type: "application/json"})
	_, err = v.Commit(ctx, tx)
	return err
}

// String is the level as people write it, with what it lacks.
func (l Level) String() string {
	text := "W" + string(rune('0'+l.Number))
	if len(l.Lacks) > 0 {
		text += " (lacking: " + strings.Join(l.Lacks, "; ") + ")"
	}
	return text
}
