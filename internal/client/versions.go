package client

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/wire/paging"
)

// VersionsOptions select the versions of [Client.Versions].
type VersionsOptions struct {
	At    record.Moment // zero: now
	Limit uint64        // the most versions to fetch; 0: all
	// Values and Prefetch ask for the values too, as in [ListOptions]. That requires the role read.
	Values, Prefetch bool
	// Space is the key space. 0 is that of users, unless System is set.
	Space  byte
	System bool
}

// KeyVersion is a version of a key, with what came with its proof.
type KeyVersion struct {
	proof.Version
	// Record is the verified line of the transaction that wrote it. It is nil if the server sent the history as one
	// proof, as it does for keys that only an administrator may read.
	Record []byte
	// Content is the value, if it was asked for. An encrypted value is its plaintext.
	Content []byte
}

// firstPage is how many versions are fetched before it is known that the caller needs more.
const firstPage = 100

// Versions yields the versions of a key, the newest first and including deletions, with the guarantee of
// [Client.History]. It fetches them in pages as you consume them, so a history can have any length. If the key has
// no version, the error is [errvalue.ErrNotFound].
func (c *Client) Versions(ctx context.Context, key []byte, o VersionsOptions) iter.Seq2[KeyVersion, error] {
	return c.versions(ctx, key, o, firstPage)
}

func (c *Client) versions(ctx context.Context, key []byte, o VersionsOptions, firstLength uint64) iter.Seq2[KeyVersion, error] {
	if o.Space == 0 && !o.System {
		o.Space = record.SpaceUser
	}
	return func(yield func(KeyVersion, error) bool) {
		var last KeyVersion
		at, length, count := o.At, firstLength, uint64(0)
		for {
			if o.Limit > 0 {
				length = min(o.Limit-count, paging.MaxVersions)
			}
			page, err := c.historyPage(ctx, "history:"+record.FormatSubjectAt(o.Space, key, at), length, o.Values || o.Prefetch)
			switch {
			case err != nil:
			case count > 0:
				err = checkContinues(last.Version, page)
			case len(page) == 0:
				err = fmt.Errorf("key %q: %w", key, errvalue.ErrNotFound)
			}
			if err != nil {
				yield(KeyVersion{}, err)
				return
			}
			for _, last = range page {
				var unread error
				if o.Values && last.Live && last.Content == nil {
					last.Content, unread = c.contentOf(ctx, o.Space, key, last.Version)
				}
				if count++; !yield(last, unread) || count == o.Limit || last.N == 1 {
					return
				}
			}
			at, length = record.Moment{At: last.Seq - 1}, paging.MaxVersions
		}
	}
}

// checkContinues refuses a page that does not begin with the version that the previous page links to.
func checkContinues(last proof.Version, page []KeyVersion) error {
	op, err := record.ParseOp(last.Op)
	if err == nil && (len(page) == 0 || page[0].Seq != op.Prev || page[0].N != last.N-1) {
		err = fmt.Errorf("%w: the history does not continue with version %d in record %d", proof.ErrProof, last.N-1, op.Prev)
	}
	if err != nil {
		return lie(err)
	}
	return nil
}

// historyPage returns the newest versions of a history: up to length, or all if the server sends them as one proof.
func (c *Client) historyPage(ctx context.Context, subject string, length uint64, values bool) ([]KeyVersion, error) {
	r, answer, err := c.prove(ctx, subject, ProveOptions{Values: values}, length)
	if err != nil {
		return nil, err
	}
	page, err := c.versionsIn(ctx, r, answer.Versions)
	if errors.Is(err, proof.ErrDamaged) {
		return nil, c.damagedHistory(ctx, subject, err)
	}
	if err != nil {
		return nil, lie(err)
	}
	versions := make([]proof.Version, len(page))
	for i := range page {
		versions[i] = page[i].Version
	}
	contents, _, err := c.provenValues(ctx, versions, answer)
	for i := range page {
		if content, sent := contents[page[i].Value]; sent && page[i].Live {
			page[i].Content = append([]byte{}, content...)
		}
	}
	return page, err
}

// versionsIn returns the versions of a whole history, or of the proof of a key and the proofs of ops that came with it.
func (c *Client) versionsIn(ctx context.Context, r *proof.Result, files []string) (page []KeyVersion, err error) {
	if whole, ok := r.Claim().(proof.History); ok {
		for _, v := range whole.Versions {
			page = append(page, KeyVersion{Version: v})
		}
		return page, nil
	}
	ops := make([]*proof.Result, len(files))
	for i, file := range files {
		if ops[i], err = c.verify(ctx, 0, file); err != nil {
			return nil, err
		}
	}
	joined, err := proof.HistoryPage(r, ops)
	for _, v := range joined {
		page = append(page, KeyVersion{Version: v.Version, Record: v.Record})
	}
	return page, err
}

// damagedHistory returns the error for damage that a page has shown. A [DamagedError] needs one file as evidence, so
// it asks for the proof of the whole history.
func (c *Client) damagedHistory(ctx context.Context, subject string, damage error) error {
	if _, err := c.Prove(ctx, subject, ProveOptions{}); errors.As(err, new(*DamagedError)) {
		return err
	}
	return lie(damage)
}
