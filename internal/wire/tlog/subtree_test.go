package tlog_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/wire/tlog"
)

func TestSubtree(t *testing.T) {
	hash := merkle.EmptyRoot()
	for _, s := range []tlog.Subtree{
		{End: 1, Root: hash, Note: []byte("x\n")},
		{Start: 8, End: 9223372036854775807, Root: hash, Path: []merkle.Hash{hash, {1}}, Note: []byte("a\n\nb\n")},
	} {
		got, err := tlog.ParseSubtree(s.Encode())
		if err != nil || !reflect.DeepEqual(got, s) {
			t.Errorf("%q: got %+v, %v, wanted %+v", s.Encode(), got, err, s)
		}
	}
	for _, body := range []string{
		"", "subtree 0 1", "subtree 0 1\n\n", "subtree 0\n" + hash.String() + "\n\n", "subtree 00 1\n" + hash.String() + "\n\n", "subtree 0 1 \n" + hash.String() + "\n\n",
		"old 1\n\n", "subtree 0 1\n" + hash.String() + "\n", "subtree 0 1\n" + strings.Repeat(hash.String()+"\n", 65) + "\n",
	} {
		if s, err := tlog.ParseSubtree([]byte(body)); !errors.Is(err, tlog.ErrFormat) {
			t.Errorf("%.80q: got %+v, %v, wanted ErrFormat", body, s, err)
		}
	}
}
