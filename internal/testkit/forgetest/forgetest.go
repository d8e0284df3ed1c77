// Package forgetest lets tests play an operator who has a vault's signing key and edits its files. A forged
// transaction has correct links, hashes, state root and checkpoint, so only a rule about its content can expose it.
// The package also reads the vectors of the rule for append-only tables.
package forgetest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/local"
	"graven/internal/storage/block"
)

// Write is a put of a key, or a delete if Value is nil. The key is in the SQL key space unless a [Forgery] names another.
type Write struct {
	Key   string
	Value *string
}

// Case is a list of transactions, of which only the last can be a breach.
type Case struct {
	Name         string
	Breach       string // a part of the message; empty if the last transaction is allowed
	Transactions [][]Write
}

// Vectors reads the cases. Each begins with the transactions that create the tables. root is the repository's root.
func Vectors(t testing.TB, root string) []Case {
	t.Helper()
	var file struct {
		Setup [][]Write
		Cases []Case
	}
	check(t, json.Unmarshal(read(t, filepath.Join(root, "testdata/format/append-only/vectors.json")), &file))
	for i, c := range file.Cases {
		file.Cases[i].Transactions = append(file.Setup[:len(file.Setup):len(file.Setup)], c.Transactions...)
	}
	return file.Cases
}

// Tx returns the writes as a transaction for [vault.Vault.Commit].
func Tx(writes []Write) *vault.Tx {
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	for _, w := range writes {
		if w.Value == nil {
			tx.Delete([]byte(w.Key), vault.DeleteOptions{})
		} else {
			tx.Put([]byte(w.Key), vault.Bytes([]byte(*w.Value)), vault.PutOptions{})
		}
	}
	return tx
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	check(t, err)
	return b
}

// history is what the next group of a log builds on.
type history struct {
	store, vault string
	records      []*record.Record
	leaves       []merkle.Hash
	tree         merkle.Tree
	edit         *state.Edit
	last         *record.Record      // the newest commit
	leaf         merkle.Hash         // its leaf hash
	versions     map[string][]uint64 // the records that wrote each stored key
}

func readHistory(t testing.TB, store, vault string) *history {
	t.Helper()
	s, err := local.Open(t.Context(), store, base.Options{ReadOnly: true})
	check(t, err)
	defer s.Close()
	v, err := s.Vault(t.Context(), vault)
	check(t, err)
	h := &history{store: store, vault: vault, edit: state.Map{}.Edit(), versions: map[string][]uint64{}}
	for seq := range v.View().Size() {
		line, err := v.View().Record(seq)
		check(t, err)
		h.last, err = record.Parse(line)
		check(t, err)
		h.leaf = merkle.LeafHash(line)
		h.tree.Append(h.leaf)
		h.records, h.leaves = append(h.records, h.last), append(h.leaves, h.leaf)
		if h.last.Kind == record.KindTx {
			ops, err := v.View().Ops(seq)
			check(t, err)
			h.apply(t, seq, ops)
		}
	}
	return h
}

// apply puts ops into the state, and returns their lines.
func (h *history) apply(t testing.TB, seq uint64, ops []record.Op) (lines [][]byte) {
	t.Helper()
	for i := range ops {
		line, err := ops[i].Append(nil)
		check(t, err)
		lines = append(lines, line)
		if key := string(ops[i].StoredKey()); ops[i].Kind.WritesKey() {
			h.versions[key] = append(h.versions[key], seq)
		}
	}
	check(t, proof.Apply(h.edit, seq, ops, lines))
	return lines
}

// Forge appends a transaction to the vault main of a closed store, signs it, and returns its record's number.
// The vault must be small enough for one log file and one block a class.
func Forge(t testing.TB, store string, writes []Write) uint64 {
	t.Helper()
	return ForgeIn(t, store, Forgery{Space: record.SpaceSQL, Writes: writes})
}

// Forgery is a transaction in any key space.
type Forgery struct {
	Space  byte
	Class  string // empty for the default; another class must have a value already
	Enc    string // of all values, which are stored as they are given
	Writes []Write
	// Edit, if not nil, changes the lines of the transaction and its commit before they are hashed.
	Edit  func(line []byte) []byte
	Vault string // empty for main
}

// ForgeIn is [Forge] for any key space and class.
func ForgeIn(t testing.TB, store string, f Forgery) uint64 {
	t.Helper()
	h := readHistory(t, store, cmp.Or(f.Vault, "main"))
	dir := h.dir()
	seq, tx := h.tree.Size(), &record.Tx{Class: f.Class}
	for _, w := range f.Writes {
		op := record.Op{Kind: record.OpDelete, Space: f.Space, Key: []byte(w.Key)}
		if w.Value != nil {
			op.Kind, op.Value, op.Size = record.OpPut, addArtifact(t, dir, cmp.Or(f.Class, "main"), []byte(*w.Value)), uint64(len(*w.Value))
			op.Enc = f.Enc
		}
		seqs := append([]uint64{0}, h.versions[string(op.StoredKey())]...)
		op.N = uint64(len(seqs))
		op.Prev, op.Skip = seqs[op.N-1], seqs[record.J(op.N)]
		tx.Ops = append(tx.Ops, op)
	}
	lines, request := h.apply(t, seq, tx.Ops), record.NewReq("", "", f.Class, len(f.Writes))
	var digests []merkle.Hash
	for _, line := range lines {
		check(t, request.OpLine(line))
		digests = append(digests, record.OpDigest(line))
	}
	tx.Req = request.Sum()
	if all := append(bytes.Join(lines, []byte("\n")), '\n'); uint64(len(all)) > record.DefaultGenesis().OpLines {
		tx.Ops, tx.Wide = nil, &record.Wide{Lines: addArtifact(t, dir, record.ClassLog, all), Size: uint64(len(all)), Count: uint64(len(lines)), Root: merkle.RootOf(digests)}
	}
	return h.commit(t, tx, f.Edit)
}

// Document appends the record of a policy, an authority or a list of witnesses with any text, signed by the log's key.
func Document(t testing.TB, store, kind, text string) uint64 {
	t.Helper()
	h := readHistory(t, store, "main")
	d := &record.Document{Kind: kind, Number: 1, Doc: addArtifact(t, h.dir(), record.ClassLog, []byte(text))}
	var before uint64
	for _, rec := range h.records {
		if rec.Kind == kind {
			before, d.Number = rec.Seq, d.Number+1
		}
	}
	sig, err := Signer(t, store).Sign(d.SignedMessage(h.records[0].Body.(*record.Genesis).Vault, before, h.leaves[before]))
	check(t, err)
	d.Sigs = []record.Sig{sig}
	return h.commit(t, d, nil)
}

// Signer signs any message with the log's key of the vault main.
func Signer(t testing.TB, store string) *proof.MessageSigner {
	t.Helper()
	signer, err := proof.NewMessageSigner(strings.TrimSpace(string(read(t, filepath.Join(store, "vaults/main/meta/keys/priv/log.skey")))))
	check(t, err)
	return signer
}

func (h *history) dir() string { return filepath.Join(h.store, "vaults", h.vault) }

// commit appends a group of one record, signs the checkpoint, and returns the record's number.
func (h *history) commit(t testing.TB, body record.Body, edit func([]byte) []byte) uint64 {
	t.Helper()
	seq, dir := h.tree.Size(), h.dir()
	add := func(body record.Body) []byte {
		line, err := record.New(h.tree.Size(), h.last.Time, body).Append(nil)
		check(t, err)
		if edit != nil {
			line = edit(line)
		}
		h.tree.Append(merkle.LeafHash(line))
		line = append(line, '\n')
		appendTo(t, filepath.Join(dir, "log", "log-0000000000000000.jsonl"), line)
		return line
	}
	group := add(body)
	last := h.last.Body.(*record.Commit)
	add(&record.Commit{Epoch: last.Epoch, Height: last.Height + 1, Prev: &h.leaf, Lines: record.IDOf(group), Root: h.tree.Root(), State: h.edit.Map().Root()})

	signer, err := proof.NewSigner(strings.TrimSpace(string(read(t, filepath.Join(dir, "meta/keys/priv/log.skey")))))
	check(t, err)
	note, err := signer.SignCheckpoint(proof.Checkpoint{Origin: signer.Origin(), Size: h.tree.Size(), Root: h.tree.Root()})
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "checkpoint"), note, 0o600))
	clean := filepath.Join(dir, "meta/host/clean") // it holds the size at which the vault was closed
	check(t, os.WriteFile(clean, bytes.Replace(read(t, clean), fmt.Append(nil, seq), fmt.Append(nil, h.tree.Size()), 1), 0o600))
	if edit != nil {
		return seq // the vault may not open
	}
	// Opening the vault for writing brings the derived files up to date.
	s, err := local.Open(t.Context(), h.store, base.Options{})
	check(t, err)
	_, err = s.Vault(t.Context(), h.vault)
	check(t, err)
	check(t, s.Close())
	return seq
}

// addArtifact adds a value to the open block of a class, unless the block has it.
func addArtifact(t testing.TB, dir, class string, value []byte) record.ID {
	t.Helper()
	name, id := filepath.Join(dir, "blocks", "open", class+"-00000000.blk"), record.IDOf(value)
	if frame := block.AppendFrame(nil, block.Artifact{ID: id, Bytes: value}); !bytes.Contains(read(t, name), frame) {
		appendTo(t, name, frame)
	}
	return id
}

func appendTo(t testing.TB, name string, b []byte) {
	t.Helper()
	check(t, os.WriteFile(name, append(read(t, name), b...), 0o600))
}
