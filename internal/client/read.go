package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/library"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/paging"
	"graven/internal/wire/signedwire"
)

const (
	maxContent = 3 << 20 // of a value that an answer has with it
	maxPage    = 1000    // keys

	// maxWhole bounds a value that [Client.Get] reads into memory.
	maxWhole = 256 << 20

	// maxOpLines bounds the ops of a wide transaction: that there are so many is only what the
	// log says. 100,000 ops with keys of 1 KiB have half of it.
	maxOpLines = 256 << 20
)

// Proof is what is proven, and the file that shows it to others.
type Proof struct {
	*proof.Result
	File []byte
	// Values are those of the keys that it is about, by their hashes, if they were asked for and
	// an answer held them. An encrypted one is its plaintext, under the hash of its ciphertext. For others see [Client.ValueOf].
	Values map[record.ID][]byte

	keys map[record.ID]*encryption.ValueKey // of the shared batches among Values
}

// Version is the newest version of the key that the proof is about; its N is 0 if there is none,
// or if the subject is another one.
func (p *Proof) Version() proof.Version { return versionOf(p.Result) }

func versionOf(r *proof.Result) proof.Version {
	switch claim := r.Claim().(type) {
	case proof.Present:
		return VersionOf(claim)
	case proof.Past:
		return claim.Version
	case proof.Absent:
		return proof.Version{Seq: claim.Seq, N: claim.N}
	}
	return proof.Version{}
}

// SeqAt returns the record that was the newest at a time, by the log's own clock.
func (c *Client) SeqAt(ctx context.Context, t time.Time) (seq uint64, err error) {
	// A proof about any key says it.
	p, err := c.Prove(ctx, "past:"+record.FormatSubjectAt(record.SpaceUser, []byte("any"), record.Moment{Time: t.UTC().Round(0)}), ProveOptions{})
	if err != nil {
		return 0, err
	}
	if past, ok := p.Claim().(proof.Past); ok {
		return past.At, nil
	}
	return p.Checkpoint().Size - 1, nil
}

// ProveOptions say what a proof is to come with.
type ProveOptions struct {
	// Cosigned: the checkpoint bears the signature of the vault's second key too, which the
	// client does not check.
	Cosigned bool
	// Witnesses must have cosigned the checkpoint, so many as its quorum says, or the error is
	// [proof.ErrQuorum]. Its logs do not count: the client knows its own. Nil: nobody must.
	Witnesses *proof.Policy
	// Values: of a list, and of a key at a moment.
	Values bool
	// Uncompressed asks the server not to compress its answer. For many values on a fast network, that is several times faster.
	Uncompressed bool
}

// Prove asks for a proof of a subject, as [proof.Result.Subject] writes it. Of a time behind
// which the log has no record yet, the proof is about now.
func (c *Client) Prove(ctx context.Context, subject string, o ProveOptions) (*Proof, error) {
	r, answer, err := c.prove(ctx, subject, o, 0)
	if err != nil {
		return nil, err
	}
	p := &Proof{Result: r, File: []byte(answer.Proof)}
	if p.Values, p.keys, err = c.provenValues(ctx, versionsOf(r), answer); err != nil {
		return nil, err
	}
	return p, nil
}

// prove verifies the proof in an answer, and nothing else of it. With a limit above 0, the server may answer a history
// by a page of it, whose proof is about the key.
func (c *Client) prove(ctx context.Context, subject string, o ProveOptions, limit uint64) (*proof.Result, *ledgerpb.ProveResponse, error) {
	known, err := c.memory.refresh()
	if err != nil {
		return nil, nil, err
	}
	request := connect.NewRequest(&ledgerpb.ProveRequest{Vault: c.vault, Subject: subject, KnownSize: known, Cosigned: o.Cosigned || o.Witnesses != nil, Values: o.Values})
	maps.Copy(request.Header(), headersOf(ctx))
	if o.Values {
		request.Header().Set(signedwire.EventsHeader, fmt.Sprint(events.StoredTimes))
	}
	if o.Uncompressed {
		request.Header().Set(uncompressedHeader, "true")
	}
	if limit > 0 {
		request.Header().Set(paging.LimitHeader, strconv.FormatUint(limit, 10))
	}
	a, err := c.api.Prove(ctx, request)
	at, about := parseSubject(subject)
	if err != nil { // no proof says that there is no such op, signature or group, or that the log is younger
		unproven := strings.HasPrefix(subject, "op:") || strings.HasPrefix(subject, "signed:") || strings.HasPrefix(subject, "transition:") || !at.Time.IsZero()
		if number, is := strings.CutPrefix(subject, "record:"); is {
			seq, _ := strconv.ParseUint(number, 10, 64) // the server refuses a malformed one as invalid
			unproven = seq >= known
		}
		return nil, nil, c.checkMoment(ctx, denied(err, known > 0 && !unproven), at, known)
	}
	r, err := c.proven(ctx, known, a.Msg.Proof, a.Msg.Consistency)
	if err != nil {
		return nil, nil, err
	}
	if _, whole := r.Claim().(proof.History); limit > 0 && !whole {
		_, about = parseSubject("past:" + strings.TrimPrefix(subject, "history:"))
	}
	if err := asked(r, at, about); err != nil {
		return nil, nil, err
	}
	if q := o.Witnesses; q != nil {
		if err := q.Met(r.Checkpoint(), q.Cosignatures(r.Checkpoint(), r.Note())); err != nil {
			return nil, nil, err
		}
	}
	return r, a.Msg, nil
}

// checkMoment refutes a server's claim that a moment is outside a log of known records. Other errors stay as they are.
func (c *Client) checkMoment(ctx context.Context, said error, at record.Moment, known uint64) error {
	switch code := connect.CodeOf(said); {
	case code == connect.CodeOutOfRange && at.At > 0 && at.At < known:
		return lie(said)
	case code == connect.CodeNotFound && !at.Time.IsZero() && known > 0:
		created, err := c.Record(ctx, 1)
		if err != nil {
			return err
		}
		if !created.Record.Time.After(at.Time) {
			return lie(said)
		}
	}
	return said
}

// parseSubject takes the moment out of a subject; about gives the same subject for another.
func parseSubject(subject string) (at record.Moment, about func(record.Moment) string) {
	word, rest, _ := strings.Cut(subject, ":")
	switch word {
	case "past", "history":
		if space, key, at, err := record.ParseSubjectAt(rest); err == nil {
			return at, func(m record.Moment) string { return word + ":" + record.FormatSubjectAt(space, key, m) }
		}
	case "list", "count":
		if s, err := record.ParseRangeSubject(rest); err == nil {
			return record.Moment{At: s.At, Time: s.Time}, func(m record.Moment) string {
				s.At, s.Time = m.At, m.Time
				return word + ":" + s.Format()
			}
		}
	}
	return at, func(record.Moment) string { return subject }
}

// asked refuses a true proof of something else.
func asked(r *proof.Result, at record.Moment, about func(record.Moment) string) error {
	now := record.Moment{At: r.Checkpoint().Size - 1}
	commit, ok := r.Commit()
	reached := ok && !at.Time.IsZero() && !commit.Time.After(at.Time) // nothing is later yet
	if at == (record.Moment{}) || reached && r.CheckSubject(about(now)) == nil {
		at = now
	}
	if err := r.CheckSubject(about(at)); err != nil {
		return lie(err)
	}
	return nil
}

// Found is a version of a key, with its proof.
type Found = library.Found

// Get returns the version of a key that is in force now, or was at a moment. [errvalue.ErrNotFound] is
// proven too, and so is [retention.ErrErased], unless [Options.TrustErasures] is set.
// A value above 256 MiB is refused: read it with [Client.Lookup] and [Client.Value].
func (c *Client) Get(ctx context.Context, key []byte, at record.Moment) (*Found, error) {
	return c.find(ctx, key, at, false)
}

// Lookup is Get without the bytes of the value.
func (c *Client) Lookup(ctx context.Context, key []byte, at record.Moment) (*Found, error) {
	return c.find(ctx, key, at, true)
}

func (c *Client) find(ctx context.Context, key []byte, at record.Moment, withoutValue bool) (*Found, error) {
	known, err := c.memory.refresh()
	if err != nil {
		return nil, err
	}
	q := &ledgerpb.GetRequest{Vault: c.vault, Key64: key, Prove: true, WithoutValue: withoutValue, KnownSize: known}
	switch {
	case !at.Time.IsZero():
		at.Time = at.Time.UTC().Round(0)
		q.At = &ledgerpb.At{At: &ledgerpb.At_Time{Time: timestamppb.New(at.Time)}}
	case at.At > 0:
		q.At = &ledgerpb.At{At: &ledgerpb.At_Seq{Seq: at.At}}
	}
	a, err := c.api.Get(ctx, connect.NewRequest(q))
	if errors.Is(err, retention.ErrErased) && withoutValue {
		return nil, lie(errors.New("the server withholds the proof of a key, and says that its value is erased"))
	} else if errors.Is(err, retention.ErrErased) {
		return c.findErased(ctx, key, at)
	}
	if err != nil {
		return nil, c.checkMoment(ctx, denied(err, known > 0 && at.Time.IsZero()), at, known) // an absent key has a proof; not so that the log is younger
	}
	r, err := c.proven(ctx, known, a.Msg.Proof, a.Msg.Consistency)
	if err == nil {
		err = asked(r, at, func(m record.Moment) string { return "past:" + record.FormatSubjectAt(record.SpaceUser, key, m) })
	}
	if err != nil {
		return nil, err
	}
	f := &Found{Version: versionOf(r), Proof: []byte(a.Msg.Proof)}
	switch {
	case !f.Live && f.Seq > 0:
		return nil, fmt.Errorf("key %q: %w: it was deleted by record %d", key, errvalue.ErrNotFound, f.Seq)
	case !f.Live:
		return nil, fmt.Errorf("key %q: %w", key, errvalue.ErrNotFound)
	case withoutValue:
		return f, nil
	case f.Size > maxContent, events.IsShared(f.Type):
		return c.withContent(ctx, key, f)
	}
	f.Content = a.Msg.Value
	stored := f.Content
	if f.Enc != "" {
		if f.Key, err = parseKey(a.Msg.ValueKey, f.Enc); err != nil {
			return nil, err
		}
		stored = f.Key.Encrypt(f.Content)
	}
	if id := record.IDOf(stored); id != f.Value {
		return nil, lie(fmt.Errorf("%w: received %d bytes with id %v, but the proof says %d bytes with id %v", proof.ErrValue, len(f.Content), id, f.Size, f.Value))
	}
	return f, nil
}

// VersionOf is a present key as a version.
func VersionOf(p proof.Present) proof.Version {
	return proof.Version{Seq: p.Seq, N: p.N, Live: true, Value: p.Value, Size: p.Size, Type: p.Type, Enc: p.Enc, Op: p.Op}
}

// History returns the versions of a key, the newest first, deletions among them: all there are,
// or were at a moment. [Client.Versions] fetches only those that you use.
func (c *Client) History(ctx context.Context, key []byte, at record.Moment) ([]proof.Version, error) {
	var versions []proof.Version
	for v, err := range c.versions(ctx, key, VersionsOptions{At: at}, paging.MaxVersions) {
		if err != nil {
			return nil, err
		}
		versions = append(versions, v.Version)
	}
	return versions, nil
}

// Record returns a record of the log.
func (c *Client) Record(ctx context.Context, seq uint64) (*proof.RecordProven, error) {
	p, err := c.Prove(ctx, fmt.Sprint("record:", seq), ProveOptions{})
	if err != nil {
		return nil, err
	}
	r := p.Claim().(proof.RecordProven) // its subject says so
	return &r, nil
}

// Ops returns the ops of a transaction, given its record. Those of a wide one it fetches.
func (c *Client) Ops(ctx context.Context, seq uint64, tx *record.Tx) ([]record.Op, error) {
	if tx.Wide == nil {
		return tx.Ops, nil
	}
	b, err := c.OpLines(ctx, seq, tx.Wide)
	if err != nil {
		return nil, err
	}
	ops, lines, err := tx.Wide.Open(b)
	if err == nil {
		err = tx.VerifyReq(lines)
	}
	if err != nil {
		return nil, lie(err)
	}
	return ops, nil
}

// OpsOf is [Client.Ops] for a record of any kind. Only a transaction has ops.
func (c *Client) OpsOf(ctx context.Context, r *proof.RecordProven) ([]record.Op, error) {
	if tx, is := r.Record.Body.(*record.Tx); is {
		return c.Ops(ctx, r.Seq, tx)
	}
	return nil, nil
}

// OpLines returns the bytes that the record of a wide transaction names as its op lines. Whether
// they keep the rules is not looked at.
func (c *Client) OpLines(ctx context.Context, seq uint64, wide *record.Wide) ([]byte, error) {
	if wide.Size > maxOpLines {
		return nil, fmt.Errorf("client: record %d has %d bytes of ops, but the limit is %d", seq, wide.Size, maxOpLines)
	}
	b, err := c.line.get(ctx, fmt.Sprintf("/records/%s/%d", c.vault, seq), int64(wide.Size))
	if errors.Is(err, proof.ErrTooLarge) { // this limit is the log's, and not the client's
		return nil, lie(fmt.Errorf("the op lines received for record %d are longer than the %d bytes that the record says", seq, wide.Size))
	}
	if err != nil {
		return nil, denied(neverErased(err), true)
	}
	if id := record.IDOf(b); id != wide.Lines {
		return nil, lie(fmt.Errorf("the op lines received for record %d are %d bytes with id %v, but the record says %d bytes with id %v", seq, len(b), id, wide.Size, wide.Lines))
	}
	return b, nil
}
