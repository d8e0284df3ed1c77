package server

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/record"
	"graven/internal/wire/paging"
)

// numberHeader returns the value of one of the headers of package paging, or 0 if the request does not have it.
func numberHeader(h http.Header, name string) (uint64, error) {
	text := h.Get(name)
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || n == 0 {
		return 0, invalid("header %s: got %.40q, expected a positive integer", name, text)
	}
	return n, nil
}

// proveVersions proves the ops that wrote the newest versions of a history, as many as an answer holds.
func proveVersions(w *ledger.View, subject string, most uint64) (files []string, err error) {
	space, _, _, err := record.ParseSubjectAt(strings.TrimPrefix(subject, "history:"))
	if err != nil {
		return nil, err
	}
	_, entries, err := entriesOf(w, subject, int(min(most, paging.MaxVersions)))
	if err != nil {
		return nil, err
	}
	size := 0
	for e, err := range entries {
		if errors.Is(err, base.ErrNotFound) {
			break
		}
		if err != nil {
			return nil, err
		}
		file, err := proveWrite(w, space, e)
		if err != nil {
			return nil, err
		}
		files = append(files, string(file))
		if size += len(file); size >= maxLines {
			break
		}
	}
	return files, nil
}

// proveWrite proves the op that wrote a version.
func proveWrite(w *ledger.View, space byte, e ledger.Entry) ([]byte, error) {
	ops, err := w.Ops(e.Seq)
	if err != nil {
		return nil, err
	}
	number := slices.IndexFunc(ops, func(op record.Op) bool {
		return op.Kind.WritesKey() && op.Space == space && bytes.Equal(op.Key, e.Key)
	})
	if number < 0 {
		return nil, fmt.Errorf("%w: record %d does not write key %q, although the index says so", base.ErrDamaged, e.Seq, e.Key)
	}
	return prove.Op(w, e.Seq, uint64(number))
}
