package snapshot

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
)

// The index drops a segment's file of idempotency ids about a million transactions after the segment's end. The root
// in the segment's record still covers that file, so whoever copies the segment needs its hash to verify the others.

// idsFile has the hashes of such files, as sha256sum writes them. Without it a copy rebuilds the index from the log.
const idsFile = vaultdir.SnapshotsName + "/dropped-ids.txt"

// rememberAfter is half of the transactions after which the index drops a file of ids.
const rememberAfter = 1 << 19

// RememberedIDs returns the SHA-256 of old files of ids, by name.
func RememberedIDs(l *ledger.Ledger) map[string]record.ID {
	sums := map[string]record.ID{}
	text, _ := l.Dir.ReadFile(idsFile, ledger.MaxPinList) // it is usually missing
	for line := range strings.Lines(string(text)) {
		if id, name, ok := ParseSum(strings.TrimSuffix(line, "\n")); ok {
			sums[name] = id
		}
	}
	return sums
}

// SaveRememberedIDs replaces what [RememberedIDs] returns.
func SaveRememberedIDs(l *ledger.Ledger, sums map[string]record.ID) error {
	if maps.Equal(sums, RememberedIDs(l)) {
		return nil
	}
	return l.Dir.Replace(idsFile, SumLines(sums))
}

// RememberIDs hashes the files of ids that the index will soon drop, and forgets those of merged segments.
func RememberIDs(ctx context.Context, l *ledger.Ledger) error {
	return rememberIDs(ctx, l, rememberAfter)
}

func rememberIDs(ctx context.Context, l *ledger.Ledger, after uint64) error {
	now := l.Recent.Transactions()
	if now < after {
		return nil
	}
	known, sums := RememberedIDs(l), map[string]record.ID{}
	for _, end := range l.Index.Ends() {
		if end.Txs+after > now {
			break
		}
		name := strings.Replace(end.File, "index/keys/", "index/ids/", 1)
		id, ok := known[name]
		if !ok {
			var err error
			if id, _, err = vaultdir.HashFile(ctx, l.Dir, name); errors.Is(err, fs.ErrNotExist) {
				continue
			} else if err != nil {
				return err
			}
		}
		sums[name] = id
	}
	return SaveRememberedIDs(l, sums)
}
