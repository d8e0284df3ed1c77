package tlog_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/wire/tlog"
)

func TestSubmission(t *testing.T) {
	hash := merkle.EmptyRoot()
	for _, s := range []tlog.Submission{
		{Note: []byte("x\n")},
		{Old: 9223372036854775807, Path: []merkle.Hash{hash, hash}, Note: []byte("a\n\nb\n")},
	} {
		got, err := tlog.ParseSubmission(s.Encode())
		if err != nil || !reflect.DeepEqual(got, s) {
			t.Errorf("%q: got %+v, %v, wanted %+v", s.Encode(), got, err, s)
		}
	}
	long := strings.Repeat(hash.String()+"\n", 64)
	for _, body := range []string{
		"", "old 1", "old 1\n", "old 01\n\n", "old -1\n\n", "old 9223372036854775808\n\n", "old\n\n", "new 1\n\n", "old 1 \n\n",
		"old 1\n" + hash.String(), "old 1\nAAAA\n\n", "old 1\r\n\n", "old 1\n" + long + "\n",
	} {
		if s, err := tlog.ParseSubmission([]byte(body)); !errors.Is(err, tlog.ErrFormat) {
			t.Errorf("%.80q: got %+v, %v, wanted ErrFormat", body, s, err)
		}
	}
}
