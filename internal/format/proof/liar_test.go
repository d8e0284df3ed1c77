package proof

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/testkit/tally"
)

// TestLyingLogs are logs whose key signs what contradicts itself. The hashes fit, so it
// is the content that tells, also in the proofs of more than one record.
func TestLyingLogs(t *testing.T) {
	// files are proofs of every kind that ends at the newest commit.
	files := func(v *vault) map[string][]byte {
		return map[string][]byte{
			"key":     v.keyProof('k', "key"),
			"list":    mustEncodeRange(t, v.rangeProof(record.RangeSubject{Space: 'k', Prefix: []byte("key")}, false)),
			"history": mustEncode(t, v.chainProof('k', "key", 0)),
		}
	}
	// replace puts another line in a record's place.
	replace := func(v *vault, seq uint64, from, to string) {
		line := bytes.Replace(v.lines[seq], []byte(from), []byte(to), 1)
		if bytes.Equal(line, v.lines[seq]) {
			t.Fatalf("no %s in %s", from, v.lines[seq])
		}
		v.lines[seq], v.leaves[seq] = line, merkle.LeafHash(line)
	}
	// leaf changes what the state says of the key.
	leaf := func(v *vault, change func(l *state.Leaf)) {
		l, ok, err := v.state.Get([]byte("kkey"))
		if err != nil || !ok {
			t.Fatal(ok, err)
		}
		change(&l)
		edit := v.state.Edit()
		if err := edit.Put(l); err != nil {
			t.Fatal(err)
		}
		v.state = edit.Map()
	}
	refused := 0
	for _, tc := range []struct {
		name string
		lie  func(v *vault) // before the commit
		seen []string       // the proofs that show it
		want error
	}{
		{"none", func(*vault) {}, nil, nil},
		{"version 2 follows a record before the first", func(v *vault) { replace(v, 5, `"prev":4,"skip":4`, `"prev":3,"skip":3`) }, []string{"history"}, ErrDamaged},
		{"the link leads to another record", func(v *vault) { replace(v, 5, `"seq":5`, `"seq":7`) }, []string{"history"}, ErrProof},
		{"version 1 is older than the links say", func(v *vault) { leaf(v, func(l *state.Leaf) { l.Created = 2 }) }, []string{"history"}, ErrDamaged},
		{"a leaf of the future", func(v *vault) { leaf(v, func(l *state.Leaf) { l.Seq = 100 }) }, []string{"key", "list", "history"}, ErrProof},
	} {
		v := newVault(t, "example.com/log", "sample")
		v.commit()
		v.tx(put('k', "other", "1"))
		v.tx(put('k', "another", "1"))
		for i := range 3 {
			v.tx(put('k', "key", fmt.Sprint(i)))
		}
		tc.lie(v)
		v.commit()
		for name, file := range files(v) {
			_, err := v.verifier().Verify(file)
			want := tc.want
			if !strings.Contains(strings.Join(tc.seen, " "), name) {
				want = nil
			}
			if !errors.Is(err, want) {
				t.Errorf("%s, %s: got %v, wanted %v", tc.name, name, err, want)
			}
			if err != nil {
				refused++
			}
		}
	}
	// A commit that does not follow the one before it: no state is that between the two.
	for name, lie := range map[string]func(c *record.Commit){
		"another record before it": func(c *record.Commit) { c.Prev = &merkle.Hash{1} },
		"a height left out":        func(c *record.Commit) { c.Height++ },
	} {
		v := sampleVault(t)
		at := v.size() - 1
		v.tx(put('k', "key", "1"))
		v.addLine(v.nextCommit(lie))
		v.endGroup()
		v.commit()
		file := mustEncodeRange(t, v.rangeProof(record.RangeSubject{Space: 'k', At: at}, false))
		if _, err := v.verifier().Verify(file); !errors.Is(err, ErrProof) || !strings.Contains(err.Error(), "does not directly follow") {
			t.Errorf("%s: %v", name, err)
		}
	}
	// A commit that names another root before it, and a checkpoint of nothing.
	v := sampleVault(t)
	v.tx(put('k', "key", "1"))
	v.addLine(v.nextCommit(func(c *record.Commit) { c.Root[0] ^= 1 }))
	v.endGroup()
	empty, err := v.signer.SignCheckpoint(Checkpoint{Origin: v.origin, Root: merkle.EmptyRoot()})
	if err != nil {
		t.Fatal(err)
	}
	for name, file := range files(v) {
		if _, err := v.verifier().Verify(file); !errors.Is(err, ErrDamaged) {
			t.Errorf("a commit after another root, %s: %v", name, err)
		}
		head, _, _ := bytes.Cut(file, []byte("\n\n"))
		if _, err := v.verifier().Verify(append(append(head, "\n\n"...), empty...)); !errors.Is(err, ErrProof) {
			t.Errorf("a checkpoint of size 0, %s: %v", name, err)
		}
		refused += 2
	}
	// Records that say another place, and a wide transaction of what is no op.
	v = wideVault(t)
	replace(v, 3, `"seq":3`, `"seq":4`)
	junk := []byte("hello")
	v.wide[v.size()] = [][]byte{junk}
	wide := &record.Wide{Lines: record.IDOf(append(junk, '\n')), Size: 6, Count: 1, Root: record.OpDigest(junk)}
	seq := v.add(&record.Tx{Actor: "alice", Req: record.IDOf(junk), Wide: wide})
	for _, at := range []uint64{3, seq} {
		refused++
		if _, err := v.verifier().Verify(v.opProof(at, 0)); !errors.Is(err, ErrDamaged) {
			t.Errorf("the op of record %d: %v", at, err)
		}
	}
	tally.Add(t, tally.Forgeries, refused)
}

// TestLyingGenesis proves signed transactions of logs whose first record is none, or
// whose record is something else than it says.
func TestLyingGenesis(t *testing.T) {
	alice, _ := actor(t, "alice", TypeEd25519)
	const frame = `"seq":%d,"time":"2026-01-02T03:04:05.000000006Z"}`
	for _, tc := range []struct {
		name string
		seq  uint64
		line string
		want error
	}{
		{"no record", 0, "hello", ErrDamaged},
		{"another kind", 0, `{"v":1,"kind":"hold",` + frame, ErrDamaged},
		{"the next version", 0, `{"v":2,"kind":"genesis",` + frame, ErrUnknownVersion},
		{"no transaction", 2, "hello", ErrDamaged},
		{"a transaction of the next version", 2, `{"v":2,"kind":"tx",` + frame, ErrUnknownVersion},
	} {
		v := newVault(t, "example.com/log", "sample")
		v.commit()
		if seq, _ := v.signedTx(alice, false, put('k', "a", "1")); seq != 2 {
			t.Fatal(seq)
		}
		if strings.Contains(tc.line, "%d") {
			tc.line = fmt.Sprintf(tc.line, tc.seq)
		}
		v.lines[tc.seq], v.leaves[tc.seq] = []byte(tc.line), merkle.LeafHash([]byte(tc.line))
		if _, err := v.verifier().Verify(v.signedProof(2, nil).Encode(2)); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, wanted %v", tc.name, err, tc.want)
		}
		op := OpProof{Evidence: Evidence{Record: v.lines[2]}, Path: path(2, v.leaves), Checkpoint: v.checkpointAt(v.size())}.Encode(2)
		if _, err := v.verifier().Verify(op); (err != nil) != (tc.seq == 2) {
			t.Errorf("%s, an op: %v", tc.name, err)
		}
	}
}

// TestLongFiles: a file is as long as what it proves may be, and not longer.
func TestLongFiles(t *testing.T) {
	v, files := samples(t)
	for _, name := range []string{"record", "present"} {
		long := append(bytes.Clone(files[name]), make([]byte, maxKeyFile)...)
		if _, err := v.verifier().Verify(long); !errors.Is(err, ErrFormat) || !strings.Contains(err.Error(), "expected at most") {
			t.Errorf("%s: %v", name, err)
		}
	}
	_, signed, _ := signedSamples(t)
	ops := bytes.Replace(signed["wide"], []byte("\nsum "), append(bytes.Repeat([]byte("\nop x"), record.MaxOps), "\nsum "...), 1)
	if _, err := v.verifier().Verify(ops); !errors.Is(err, ErrFormat) || !strings.Contains(err.Error(), "more than") {
		t.Errorf("too many ops: %v", err)
	}
}

// TestSharedCharacters lists keys that differ within a character: the op lines of a list
// are shortened by whole ones.
func TestSharedCharacters(t *testing.T) {
	v := newVault(t, "example.com/log", "sample")
	v.tx(put('k', "\u00a9", "same"), put('k', "\u00e9", "same"), put('k', "\u00e8", "same"), put('k', "x\u00a9", "same"), put('k', "x\u00e9", "same"))
	v.commit()
	res, err := v.verifier().Verify(mustEncodeRange(t, v.rangeProof(record.RangeSubject{Space: 'k'}, false)))
	if err == nil {
		err = tellsTruth(v, res)
	}
	if err != nil {
		t.Error(err)
	}
}
