package immudb

import (
	"strings"
	"testing"
)

func TestParseAddress(t *testing.T) {
	for text, want := range map[string]Address{
		"immudb://ada:p%40ss%2F@db:9000/shop": {"db:9000", "shop", "ada", "p@ss/", false},
		"immudbs://ada@[::1]/shop/":           {"[::1]:8080", "shop", "ada", "", true},
		"immudb://db":                         {"db:8080", "defaultdb", "", "", false},
	} {
		if got, err := ParseAddress(text); got != want || err != nil || strings.Contains(got.String(), "ada") {
			t.Errorf("%s: got %#v, %v", text, got, err)
		}
	}
	for _, text := range []string{
		"immudb://ada:secret%zz@db/shop", "immudb://ada:12/secret@db/shop", "immudb://ada:12?secret@db/shop", "immudb://ada:12#secret@db",
		"immudb://ada:secret/shop", "immudb://ada:secret@/shop", "immudb://db/shop/secret", "http://ada:secret@db/shop",
	} {
		if _, err := ParseAddress(text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestParseState(t *testing.T) {
	const hex, base64 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855", "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU="
	for _, text := range []string{
		"7:" + hex, "7:" + base64 + "\n",
		`{"db":"shop","txId":"7","txHash":"` + base64 + `","precommittedTxId":"8"}`,
		"database:   shop\r\ntxID:   7\r\nhash:   " + hex + "\r\nprecommittedTxID: 8\r\nprecommittedHash: 00\r\n",
	} {
		if got, err := ParseState(text); got != (State{7, emptyHash}) || err != nil {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", hex, "0:" + hex, "7:" + hex[2:], "99999999999999999999:" + hex, `{"txId":"7"}`, `{"message":"not logged in"}`, "{"} {
		if got, err := ParseState(text); err == nil {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
}

// FuzzEntries gives the decoders what a hostile source could put into a valid chain. Each entry must get an outcome.
func FuzzEntries(f *testing.F) {
	const ids = "\x00\x00\x00\x01\x00\x00\x00\x01"
	one := "\x00\x00\x00\x01"
	for _, seed := range [][2]string{
		{"\x00key", "\x00value"},
		{"\x00key", "\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00other"},
		{"\x01\x00\x00\x00\x00\x00\x00\x00\x01s" + ids + "\x00\x00\x00\x00\x00\x00\x00\x02\x00k" + ids, ""},
		{"\x02CTL.TABLE." + ids, "name"},
		{"\x02CTL.COLUMN." + ids + one + "INTEGER", "\x04\x00\x00\x00\x08\x00\x01a7"},
		{"\x02CTL.INDEX." + ids + "\x00\x00\x00\x00", "\x01" + one + "\x00"},
		{"\x02CTL.VIEW.x", "v"},
		{"\x02R." + ids + "\x00\x00\x00\x00\x80" + ids + "\x80ab" + one, one + one + "\x00\x00\x00\x08" + ids},
		{"\x09", ""},
	} {
		for n := range len(seed[0]) {
			f.Add([]byte(seed[0][:n+1]), []byte(seed[1]))
		}
		for n := range len(seed[1]) {
			f.Add([]byte(seed[0]), []byte(seed[1][:n]))
		}
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if len(key) == 0 || key[0] == spaceDocuments { // documents need a server
			return
		}
		tx := &transaction{Entries: []entry{testEntry(key, value)}}
		c := &cursor{Entries: []evidence{{entry: tx.Entries[0]}}}
		var err error
		if key[0] == spaceSQL {
			known := &catalog{Tables: map[uint32]*table{1: {"t", map[uint32]column{1: {"a", "FLOAT", 8}, 2: {"b", "VARCHAR", 2}}, []uint32{1, 2}}}}
			_, _, err = (&tableWriter{catalog: known, surveyed: known}).translate(t.Context(), tx, tx.Entries, c)
		} else {
			_, err = (&keyWriter{}).translate(t.Context(), tx, &c.Entries[0])
		}
		if outcomes := c.Entries[0].Outcomes; err != nil || len(outcomes) == 0 || outcomes[0] == "" {
			t.Errorf("outcomes %q, %v", outcomes, err)
		}
	})
}
