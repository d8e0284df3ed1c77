package immudbingest

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/codenotary/immudb/embedded/store"
	"github.com/codenotary/immudb/pkg/api/schema"
	"google.golang.org/protobuf/encoding/protojson"
)

func hashOf(value string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(value))) }

// sameHistory compares each version of some keys with what immudb's own client says.
func (v *vault) sameHistory(d *database, keys ...string) {
	v.t.Helper()
	for _, key := range keys {
		var got, want []string
		for {
			page := must(d.History(d.ctx, &schema.HistoryRequest{Key: []byte(key), Offset: uint64(len(want)), Limit: resultLimit - 1})).Entries
			for _, e := range page {
				if e.Expired || e.Metadata.GetDeleted() {
					want = append(want, "")
				} else {
					want = append(want, hashOf(string(e.Value)))
				}
			}
			if len(page) < resultLimit-1 {
				break
			}
		}
		for _, version := range v.history(key) {
			got = append(got, version.Value)
		}
		equal(v.t, fmt.Sprintf("the history of %q", key), got, want)
	}
}

// cursors returns every version of both cursors, in the order of the log.
func (v *vault) cursors() []string {
	v.t.Helper()
	bySeq := map[uint64]string{}
	var last uint64
	if len(v.rows("SELECT table_name AS line FROM information_schema.tables WHERE table_name = 'graven_immudb'")) > 0 {
		type row struct {
			Document string
			Seq      uint64 `json:",string"`
		}
		for _, r := range decodeLines[row](v.t, v.ok("sql", "-o", "json", "SELECT seq, document FROM graven_immudb_history WHERE name = 'cursor'")) {
			bySeq[r.Seq], last = r.Document, max(last, r.Seq)
		}
	}
	for _, version := range v.history(".immudb/cursor") {
		bySeq[version.Seq], last = v.ok("get", ".immudb/cursor", "--at", fmt.Sprint(version.Seq)), max(last, version.Seq)
	}
	var list []string
	for seq := range last + 1 {
		if text, has := bySeq[seq]; has {
			list = append(list, text)
		}
	}
	return list
}

// recompute returns the state that immudb's own code derives from the evidence in the vault, and the number of commits.
func (v *vault) recompute() (state string, commits int) {
	v.t.Helper()
	lenient := protojson.UnmarshalOptions{DiscardUnknown: true}
	alh, id := sha256.Sum256(nil), uint64(0)
	var entries []*schema.TxEntry
	cursors := v.cursors()
	for _, text := range cursors {
		var part schema.Tx
		check(v.t, lenient.Unmarshal([]byte(text), &part))
		if entries = append(entries, part.Entries...); len(entries) < int(part.Header.Nentries) {
			continue
		}
		for _, e := range entries {
			if sum := sha256.Sum256(e.Value); len(e.Value) > 0 && string(sum[:]) != string(e.HValue) {
				v.t.Errorf("the evidence has a wrong value for %q", e.Key)
			}
		}
		header := rebuild(part.Header, entries)
		if id++; header.ID != id || header.PrevAlh != alh {
			v.t.Fatalf("the evidence for transaction %d does not follow transaction %d", header.ID, id-1)
		}
		alh, entries = header.Alh(), nil
	}
	return fmt.Sprintf("%d:%s", id, hex.EncodeToString(alh[:])), len(cursors)
}

// rebuild returns the header with the root that the entries have.
func rebuild(header *schema.TxHeader, entries []*schema.TxEntry) *store.TxHeader {
	return schema.TxFromProto(&schema.Tx{Header: header, Entries: entries}).Header()
}

// sameRows compares a table with what immudb's own SQL says. Its columns must be integers and texts.
func (v *vault) sameRows(d *database, table string, columns ...string) {
	v.t.Helper()
	reader := must(d.SQLQueryReader(d.ctx, fmt.Sprintf("SELECT %s FROM %s ORDER BY %s", strings.Join(columns, ", "), table, columns[0]), nil))
	want := []string{}
	for reader.Next() {
		var texts []string
		for _, value := range must(reader.Read()) {
			if value == nil {
				value = "NULL"
			}
			texts = append(texts, fmt.Sprint(value))
		}
		want = append(want, strings.Join(texts, "|"))
	}
	check(v.t, reader.Close())
	equal(v.t, "table "+table, v.rows(fmt.Sprintf("SELECT %s FROM %s ORDER BY %s", line(columns...), table, columns[0])), want)
}

func (v *vault) sameJSON(key, want string) {
	v.t.Helper()
	var a, b any
	check(v.t, json.Unmarshal([]byte(v.ok("get", key)), &a))
	check(v.t, json.Unmarshal([]byte(want), &b))
	equal(v.t, key, a, b)
}
