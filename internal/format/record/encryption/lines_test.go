package encryption_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/record/encryption"
)

type lineVectors struct {
	DataKeys []struct{ ID, Secret string }
	Salt     string
	LineKeys []int
	Stored   []byte
	Cases    []struct {
		Name, Plain, Key, Result string
		Sealed                   []string
	}

	keys []*encryption.DataKey
	key  encryption.ValueKey // of the whole value
}

func readLineVectors(t testing.TB) (v lineVectors) {
	text, err := os.ReadFile("../../../../testdata/format/retention/lines.json")
	if err = errors.Join(err, json.Unmarshal(text, &v)); err != nil {
		t.Fatal(err)
	}
	unhex := func(text string) []byte {
		b, _ := hex.DecodeString(text) // a wrong length panics below
		return b
	}
	for _, k := range v.DataKeys {
		v.keys = append(v.keys, &encryption.DataKey{ID: encryption.KeyID(unhex(k.ID)), Secret: [32]byte(unhex(k.Secret))})
	}
	v.key = v.keys[0].Derive([16]byte(unhex(v.Salt)))
	return v
}

func TestVectorsOfLines(t *testing.T) {
	v := readLineVectors(t)
	for _, c := range v.Cases {
		key, err := encryption.ParseValueKey(c.Key)
		streamed, _ := io.ReadAll(key.Encrypter(strings.NewReader(c.Plain)))
		result := "other"
		if stored := key.Encrypt([]byte(c.Plain)); err != nil {
			result = "malformed"
		} else if bytes.Equal(stored, v.Stored) && bytes.Equal(streamed, stored) {
			result = "stored"
		}
		sealed := []string{}
		for line := range key.Lines() {
			if line.Sealed {
				sealed = append(sealed, line.DataKey.String())
			}
		}
		if result != c.Result || !slices.Equal(sealed, c.Sealed) || err == nil && key.Text() != c.Key {
			t.Errorf("%s: the result is %s with the sealed lines %q, expected %s with %q", c.Name, result, sealed, c.Result, c.Sealed)
		}
	}
}

func TestLinesAreWrittenOpenedAndHidden(t *testing.T) {
	v := readLineVectors(t)
	all, withoutAnn := v.Cases[0], v.Cases[1]
	var lines []*encryption.DataKey
	for _, i := range v.LineKeys {
		lines = append(lines, v.keys[i])
	}
	written := v.key.WithLines(lines)
	if written.Text() != all.Key {
		t.Fatalf("a writer has the key %s", written.Text())
	}
	sealed, err := v.key.Decrypt(v.Stored)
	if err != nil {
		t.Fatal(err)
	}
	isBobs := func(id encryption.KeyID) bool { return id == v.keys[2].ID }
	plain, key, err := v.key.Open(sealed, func(id encryption.KeyID) (*encryption.DataKey, error) {
		return map[bool]*encryption.DataKey{true: v.keys[2]}[isBobs(id)], nil
	})
	if err != nil || string(plain) != withoutAnn.Plain || key.Text() != withoutAnn.Key {
		t.Errorf("without one data key, the plaintext is %q: %v", plain, err)
	}
	if plain, key := written.Only([]byte(all.Plain), isBobs); string(plain) != withoutAnn.Plain || key.Text() != withoutAnn.Key {
		t.Errorf("the lines of one data key are %q", plain)
	}
	anyKey := func(encryption.KeyID) (*encryption.DataKey, error) { return v.keys[1], nil }
	if _, _, err := v.key.Open(sealed, anyKey); !errors.Is(err, encryption.ErrWrongKey) {
		t.Errorf("with a wrong data key: %v", err)
	}
}

func TestTheNumberOfLinesIsBounded(t *testing.T) {
	v := readLineVectors(t)
	for lines, expected := range map[int]error{encryption.MaxLines: nil, encryption.MaxLines + 1: encryption.ErrFormat} {
		key := v.key.WithLines(slices.Repeat(v.keys[1:2], lines))
		sealed, _ := v.key.Decrypt(key.Encrypt(bytes.Repeat([]byte("a\n"), lines)))
		_, _, unopened := v.key.Open(sealed, func(encryption.KeyID) (*encryption.DataKey, error) { return v.keys[1], nil })
		if _, err := encryption.ParseValueKey(key.Text()); !errors.Is(err, expected) || !errors.Is(unopened, expected) {
			t.Errorf("%d lines: %v, %v", lines, err, unopened)
		}
	}
}

// Whatever is opened must be the plaintext of the same bytes.
func FuzzOpenLines(f *testing.F) {
	v := readLineVectors(f)
	sealed, _ := v.key.Decrypt(v.Stored)
	f.Add(sealed, true)
	f.Add(sealed[:len(sealed)-1], false)
	f.Fuzz(func(t *testing.T, sealed []byte, hasKey bool) {
		plain, key, err := v.key.Open(sealed, func(id encryption.KeyID) (*encryption.DataKey, error) {
			return map[bool]*encryption.DataKey{true: v.keys[1]}[hasKey && id == v.keys[1].ID], nil
		})
		if err == nil && !bytes.Equal(key.Encrypt(plain), v.key.Encrypt(sealed)) {
			t.Errorf("%x is opened as %q", sealed, plain)
		}
	})
}
