package server

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// getInventory is a recorded read only with values, because only then does it name keys and tables.
func (l *retentionService) getInventory(r *http.Request) (any, error) {
	ctx := r.Context()
	d, err := l.s.desk(ctx, r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	if _, err := d.May(readLog, nil); err != nil { // the keyring is part of the vault's status
		return nil, err
	}
	values, err := strconv.ParseBool(cmp.Or(r.URL.Query().Get("values"), "false"))
	if err != nil {
		return nil, invalid("values: expected true or false")
	}
	admit := d.May
	if values {
		admit = d.vault
	}
	v, err := admit(read, nil)
	if err == nil {
		err = reserve(ctx, pageMemory)
	}
	if err != nil {
		return nil, err
	}
	done, err := l.turn(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	inventory, err := retentionadmin.New(v).Inventory(ctx, values)
	if err != nil || !values {
		return inventory, err
	}
	text, _ := json.Marshal(inventory) // it has only strings and numbers
	return json.RawMessage(text), bodyOf(ctx).showLines(r.URL.RequestURI(), text)
}

func (l *retentionService) putHoldsConfirmed(r *http.Request) (any, error) {
	var q retention.Change
	return l.plainChange(r, &q, &q, func(v *vault.Vault, by retention.Change) (uint64, error) {
		return retentionadmin.New(v).ConfirmHolds(r.Context(), by)
	})
}
