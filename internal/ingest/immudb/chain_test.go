package immudb

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"testing"

	"graven/internal/engine/base"
)

func readTestdata(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.TrimSpace(text)
}

// answer returns the transactions of a file, which is what immudb 1.11.1 answered to POST /api/db/tx.
func answer(t *testing.T, name string) []transaction {
	t.Helper()
	var list struct{ Txs []transaction }
	if err := json.Unmarshal(readTestdata(t, name), &list); err != nil || len(list.Txs) == 0 {
		t.Fatalf("%s has no transactions: %v", name, err)
	}
	return list.Txs
}

func TestHashesAreThoseOfImmudb(t *testing.T) {
	for name, want := range map[string]string{
		"version0.json": "2:557fa0dc828de9c5e3390e46475ead9dab341c97a722ca3c1878dd17cc9fca80",
		"version1.json": "3:37398133b838e6a1015d8b5aed0d4cab31b3a8aad37693965d19e32ab218bfbf",
	} {
		state := State{Hash: emptyHash}
		for _, tx := range answer(t, name) {
			if err := tx.verify(); err != nil || Hash(tx.Header.Previous) != state.Hash {
				t.Fatalf("%s: transaction %d does not follow %s: %v", name, tx.Header.ID, state, err)
			}
			state = State{tx.Header.ID, tx.hash}
		}
		if state.String() != want {
			t.Errorf("%s leads to %s, want %s", name, state, want)
		}
	}
}

// Header version 0 hashes no metadata, so none may be believed.
func TestEveryFieldIsCovered(t *testing.T) {
	for field, change := range map[string]func(*transaction){
		"id":           func(tx *transaction) { tx.Header.ID++ },
		"time":         func(tx *transaction) { tx.Header.Time++ },
		"version":      func(tx *transaction) { tx.Header.Version ^= 1 },
		"previous":     func(tx *transaction) { tx.Header.Previous[0]++ },
		"short root":   func(tx *transaction) { tx.Header.Root = nil },
		"linked":       func(tx *transaction) { tx.Header.Linked[0]++ },
		"linked tx":    func(tx *transaction) { tx.Header.LinkedTx++ },
		"truncation":   func(tx *transaction) { tx.Header.Metadata.TruncatedTo = 1 },
		"extra":        func(tx *transaction) { tx.Header.Metadata.Extra = []byte("x") },
		"order":        func(tx *transaction) { tx.Entries[0], tx.Entries[1] = tx.Entries[1], tx.Entries[0] },
		"empty key":    func(tx *transaction) { tx.Entries[0].Key = nil },
		"short digest": func(tx *transaction) { tx.Entries[0].Digest = []byte{1} },
		"value":        func(tx *transaction) { tx.Entries[0].Value = []byte("x") },
		"deleted":      func(tx *transaction) { tx.Entries[0].Metadata.Deleted = true },
		"unindexed":    func(tx *transaction) { tx.Entries[0].Metadata.Unindexed = true },
		"expiration":   func(tx *transaction) { tx.Entries[0].Metadata.Expiration = &expiration{} },
	} {
		for _, name := range []string{"version0.json", "version1.json"} {
			list := answer(t, name)
			change(&list[0])
			if err := list[0].verify(); !errors.Is(err, ErrAltered) && list[0].hash == Hash(list[1].Header.Previous) {
				t.Errorf("%s: a change of %s is not noticed: %v", name, field, err)
			}
		}
	}
}

func TestStoredDocuments(t *testing.T) {
	var c cursor
	for name, into := range map[string]any{"cursor1.json": &c, "catalog1.json": &catalog{}} {
		text := readTestdata(t, name)
		if err := decodeStored(name, text, into); err != nil {
			t.Fatal(err)
		}
		if again, err := json.Marshal(into); err != nil || !bytes.Equal(again, text) {
			t.Errorf("%s is written as %s, %v", name, again, err)
		}
		newer := bytes.Replace(text, []byte(`"version":1`), []byte(`"version":2`), 1)
		if err := decodeStored(name, newer, &cursor{}); !errors.Is(err, base.ErrUnsupported) {
			t.Errorf("%s with version 2: %v", name, err)
		}
	}
	tx := transaction{Header: c.Header, Entries: []entry{c.Entries[0].entry}}
	if err := tx.verify(); err != nil || tx.hash != c.Hash {
		t.Errorf("the evidence leads to %x, want %x: %v", tx.hash, c.Hash, err)
	}
	for _, foreign := range []string{"", "text", "{}", `{"version":1,"hash":7}`} {
		if err := decodeStored("key", []byte(foreign), &cursor{}); !errors.Is(err, ErrOccupied) {
			t.Errorf("%q as a cursor: %v", foreign, err)
		}
	}
}
