package server

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/util/timex"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/paging"
)

// lookEvery bounds what a busy vault costs for each watcher of a quiet prefix.
const lookEvery = 50 * time.Millisecond

// awaitChange waits as [paging.WaitHeader] asks, and returns the vault if the caller may then still prove the subject. The
// wait is only a courtesy: whatever ends it early, the caller gets its proof.
func (l *ledgerService) awaitChange(ctx context.Context, v *vault.Vault, r *ledgerpb.ProveRequest, header string) (*vault.Vault, error) {
	first, second, _ := strings.Cut(header, " ")
	after, noSeq := strconv.ParseUint(first, 10, 63)
	millis, noTime := strconv.ParseUint(second, 10, 32)
	if cmp.Or(noSeq, noTime) != nil {
		return nil, invalid("header %s: got %.40q, expected a record number, a space and milliseconds", paging.WaitHeader, header)
	}
	text, isCount := strings.CutPrefix(r.Subject, "count:")
	s, err := record.ParseRangeSubject(text)
	if !isCount || err != nil || s.Space != record.SpaceUser || s.At > 0 || !s.Time.IsZero() {
		return nil, invalid("header %s: the subject must be a count of the users' keys as they are now", paging.WaitHeader)
	}
	if release, err := enterStream(&l.s.open, l.s.opts.Streams, &l.s.callers.streams, callerOf(ctx), max(4, l.s.opts.Streams/4)); err == nil {
		defer release()
		leased, stop := leaseOf(ctx).bind(ctx)
		defer stop()
		within, cancel := context.WithTimeout(leased, min(time.Duration(millis)*time.Millisecond, paging.MaxWait))
		defer cancel()
		l.s.awaitWrite(within, v, s.Prefix, after)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return l.vault(ctx, r.Vault, proveRight, s.Prefix)
}

// awaitWrite returns when a key under a prefix has been written after a record, or at any error.
func (s *Server) awaitWrite(ctx context.Context, v *vault.Vault, prefix []byte, after uint64) {
	for {
		now, err := s.awaitFresh(ctx, v, after+1)
		if err != nil {
			return
		}
		then, err := now.At(after)
		if err != nil {
			return
		}
		for range now.ListChanged(then, ledger.Query{Prefix: prefix, Deleted: true, Limit: 1}) {
			return
		}
		if after = now.Seq(); timex.Sleep(ctx, lookEvery) != nil {
			return
		}
	}
}
