package proof

import (
	"bytes"
	"reflect"
	"testing"

	"graven/internal/format/record"
)

// A verifier that remembers a commit line must answer as a new one does.
func TestOneCommitForManyProofs(t *testing.T) {
	v := newVault(t, "example.org/again", "again")
	v.tx(put(record.SpaceUser, "a", "one"))
	v.commit()
	old := v.key(record.SpaceUser, "a")
	v.tx(put(record.SpaceUser, "a", "two"))
	v.commit()
	good, ver := v.key(record.SpaceUser, "a"), v.verifier()

	line, path, short, stale, older := good, good, good, old, good
	line.Commit = bytes.Replace(good.Commit, []byte(`"seq":`), []byte(`"seq":1`), 1)
	path.Path = append(path.Path[:0:0], good.Path...)
	path.Path[0][0] ^= 1
	short.Path = good.Path[1:]
	stale.Checkpoint, older.Checkpoint = good.Checkpoint, old.Checkpoint
	for name, bad := range map[string]KeyProof{"line": line, "path": path, "short path": short, "older commit": stale, "older checkpoint": older} {
		if _, err := ver.Verify(encode(t, good)); err != nil || ver.last.commit.Load() == nil {
			t.Fatalf("the commit is not remembered: %v", err)
		}
		_, want := v.verifier().Verify(encode(t, bad))
		for range 2 {
			if _, err := ver.Verify(encode(t, bad)); err == nil || want == nil || err.Error() != want.Error() {
				t.Errorf("%s: got %v, but a new verifier says %v", name, err, want)
			}
		}
	}
	// Another goroutine may replace the remembered checkpoint between the two steps of verifyKey.
	if _, err := ver.Verify(encode(t, good)); err != nil {
		t.Fatal(err)
	}
	if _, err := ver.lastCommit(&good, sure(ver.OpenCheckpoint(old.Checkpoint))); err == nil {
		t.Error("the remembered commit is accepted under another checkpoint")
	}
}

func TestKeyResultOwnsItsMemory(t *testing.T) {
	v := newVault(t, "example.org/own", "own")
	v.tx(put(record.SpaceUser, "a", "one"), put(record.SpaceUser, "b", "two"))
	v.tx(del(record.SpaceUser, "b"))
	v.commit()
	for _, key := range []string{"a", "b", "c"} {
		ver, file := v.verifier(), v.keyProof(record.SpaceUser, key)
		want := sure(v.verifier().Verify(bytes.Clone(file)))
		got := sure(ver.Verify(file))
		clear(file)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("key %s: the result changed with the file", key)
		}
		if !bytes.Equal(ver.last.commit.Load().line, v.key(record.SpaceUser, key).Commit) {
			t.Errorf("key %s: the remembered commit changed with the file", key)
		}
	}
}
