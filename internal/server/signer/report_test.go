//go:build !wasip1

package signer

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/local"
)

func TestReportOfAReader(t *testing.T) {
	store := newStore(t, "main")
	client := NewClient(newDesk(t, store, "main").socket)
	reader := func(s base.Signer) *ledger.View {
		opened, err := local.Open(context.Background(), store, base.Options{ReadOnly: true, Signer: s})
		check(t, err)
		t.Cleanup(func() { check(t, opened.Close()) })
		v, err := opened.Vault(context.Background(), "main")
		check(t, err)
		return v.View()
	}
	if _, err := reader(nil).ReportSigner(); !errors.Is(err, base.ErrReadOnly) {
		t.Errorf("without the signer: %v", err)
	}
	view := reader(client)
	sign, err := view.ReportSigner()
	check(t, err)
	text := []byte(record.AuditReportHeader + "origin example.com/log\nsize 2\n")
	if note, err := sign(text); err != nil || !bytes.HasPrefix(note, text) {
		t.Errorf("the note is %q: %v", note, err)
	}

	key, err := proof.ParseVKey(view.LogKey())
	check(t, err)
	disguised := proof.Checkpoint{Origin: "graven/audit-package/v1", Size: 2}.Text()
	if _, err := client.SignDocument(key, disguised); !errors.Is(err, base.ErrRefused) {
		t.Errorf("a checkpoint with the first line of a report: %v", err)
	}
}
