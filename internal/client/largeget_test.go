package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func TestGetReadsAValueThatNoAnswerHolds(t *testing.T) {
	s := serveRetention(t)
	for _, class := range []string{"", "people"} {
		for _, size := range []int{3<<20 - 100, 3 << 20, 3<<20 + 1} {
			key, want := fmt.Sprint(class, size), plaintext(size)
			s.Put(key, want, class, "")
			f, err := s.c.Get(t.Context(), []byte(key), record.Moment{})
			if err != nil || !bytes.Equal(f.Content, want) {
				t.Fatalf("Get of %s fails: %v", key, err)
			}
			if class != "" && record.IDOf(f.Key.Encrypt(want)) != f.Value {
				t.Errorf("the key of %s does not fit its proof", key)
			}
		}
	}
}

func TestListsAndVersionsHaveEveryValueOrAnError(t *testing.T) {
	s, large := serveRetention(t), plaintext(3<<20+1)
	want := map[string][]byte{"a": large, "b": nil, "c": {}, "d": large}
	s.Put("a", large, "", "")
	s.Put("b", []byte("secret"), "people", "bob")
	s.Put("c", nil, "", "")
	s.Put("d", large, "people", "dan")
	_, err := retentionadmin.New(s.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "bob", Change: retentiontest.By})
	s.Must(err)
	check := func(key string, content []byte, err error) {
		t.Helper()
		if erased := want[key] == nil; erased && !errors.Is(err, retention.ErrErased) || !erased && (err != nil || content == nil || !bytes.Equal(content, want[key])) {
			t.Errorf("%s has %d bytes: %v", key, len(content), err)
		}
	}
	var keys string
	for it, err := range s.c.List(t.Context(), record.RangeSubject{}, client.ListOptions{Values: true}) {
		keys += string(it.Key)
		check(string(it.Key), it.Content, err)
		for v, err := range s.c.Versions(t.Context(), it.Key, client.VersionsOptions{Values: true}) {
			keys += "+"
			check(string(it.Key), v.Content, err)
		}
	}
	for it, err := range s.c.List(t.Context(), record.RangeSubject{Prefix: []byte("a")}, client.ListOptions{Prefetch: true}) {
		if keys += string(it.Key); err != nil || it.Content != nil {
			t.Errorf("a prefetch gives %d bytes: %v", len(it.Content), err)
		}
	}
	if keys != "a+b+c+d+a" {
		t.Errorf("got the keys and versions %s", keys)
	}
}
