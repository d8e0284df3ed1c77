package ledger

// This file implements [retain.Writer]. A transaction that may need an approval begins its group, so the newest view has all
// transactions before it.

import (
	"encoding/json"
	"slices"
	"time"

	"graven/internal/format/appendonly"
	"graven/internal/format/people"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

var _ retain.Writer = factLog{}

// VaultName implements [retain.Writer].
func (f factLog) VaultName() string { return f.ledger.Name }

// FilledTables implements [retain.Writer].
func (f factLog) FilledTables() (tables []retain.FilledTable, err error) {
	w := f.ledger.View().In(record.SpaceSQL)
	for e, err := range w.List(Query{Prefix: []byte(appendonly.TablePrefix)}) {
		if err != nil {
			return nil, err
		}
		text, err := w.valueBytes(e)
		if err != nil {
			return nil, err
		}
		d, err := retain.ParseDefinition(e.Key, text)
		if err != nil {
			return nil, err
		}
		for _, err := range w.List(Query{Prefix: []byte(d.RowPrefix())}) {
			if err != nil {
				return nil, err
			}
			tables = append(tables, retain.FilledTable{Definition: d, Seq: e.Seq})
			break
		}
	}
	return tables, nil
}

// Revoked implements [retain.Writer].
func (f factLog) Revoked(seq uint64, now time.Time) (bool, error) {
	w := f.ledger.View()
	_, tx, err := w.Transaction(seq)
	if err != nil {
		return false, err
	}
	if !w.stillAdmits(tx) {
		return true, nil
	}
	return w.In(record.SpaceSystem).grantsEnded(tx.Actor, seq, now)
}

// stillAdmits reports whether the policy has the key that signed a transaction, or else lets its actor write at all.
func (w *View) stillAdmits(tx *record.Tx) bool {
	switch keys, listed := w.policy.Keys(tx.Actor); {
	case tx.Sig != nil:
		return slices.ContainsFunc(keys, func(key string) bool { return record.KeyIDOf(key) == tx.Sig.Key })
	case listed:
		return len(keys) > 0
	}
	return !w.policy.Refuse
}

// grantPrefix begins the keys of a server's grants in the system space.
const grantPrefix = "grant/"

// grant is the part of a server's grant that decides whether it can approve.
type grant struct {
	Actor   string    `json:"actor"`
	Roles   []string  `json:"roles"`
	Prefix  string    `json:"prefix"`
	Expires time.Time `json:"expires"`
}

func (g grant) makesAdmin(credential, actor string) bool {
	return people.Covers(credential, g.Actor, actor) && g.Prefix == "" && slices.Contains(g.Roles, "admin")
}

func (g grant) expired(now time.Time) bool { return !g.Expires.IsZero() && !now.Before(g.Expires) }

// grantsEnded looks at the grants that made an actor an admin at a record. It reports whether all have expired, or any was
// taken back: a record does not name its credential, and the revoked one may have been stolen.
func (w *View) grantsEnded(actor string, seq uint64, now time.Time) (bool, error) {
	then, err := w.TimeOf(seq)
	if err != nil {
		return false, err
	}
	var had, has bool
	for e, err := range w.List(Query{Prefix: []byte(grantPrefix), Deleted: true}) {
		if err != nil {
			return false, err
		}
		versions, err := w.grantSince(e.Key, seq)
		if err != nil {
			return false, err
		}
		credential := string(e.Key[len(grantPrefix):])
		if first := versions[len(versions)-1]; !first.makesAdmin(credential, actor) || first.expired(then) {
			continue
		}
		if slices.ContainsFunc(versions, func(g grant) bool { return !g.makesAdmin(credential, actor) }) {
			return true, nil
		}
		had, has = true, has || !versions[0].expired(now)
	}
	return had && !has, nil
}

// grantSince returns the versions of a grant, from the newest to the one in force at a record. A version that is absent or
// malformed is the zero value.
func (w *View) grantSince(key []byte, seq uint64) (versions []grant, err error) {
	for e, err := range w.History(key) {
		var text []byte
		if err == nil && e.Live {
			text, err = w.valueBytes(e)
		}
		if err != nil {
			return nil, err
		}
		var g grant
		if json.Unmarshal(text, &g) != nil {
			g = grant{}
		}
		versions = append(versions, g)
		if e.Seq < seq {
			return versions, nil
		}
	}
	return append(versions, grant{}), nil
}
