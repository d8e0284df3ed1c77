package server

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/events/eventsearch"
	"graven/internal/format/formatgate"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/wire/errkind"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/paging"
	"graven/internal/wire/retentionwire"
	"graven/internal/wire/signedwire"
)

// makeProof makes a proof and, if the caller holds an older checkpoint, one that the log has
// only grown since.
func makeProof(w *ledger.View, known uint64, make func() ([]byte, error)) (file, consistency string, err error) {
	b, err := make()
	if err != nil || known == 0 || known >= w.Size() {
		return string(b), "", err
	}
	grown, err := prove.Consistency(w, known)
	return string(b), string(grown), err
}

// proofIf is makeProof for a request that may ask for no proof. Its known size is still answered.
func proofIf(asked bool, w *ledger.View, known uint64, make func() ([]byte, error)) (file, consistency string, err error) {
	if !asked {
		make = func() ([]byte, error) { return nil, nil }
	}
	return makeProof(w, known, make)
}

// turn waits until one may begin that may take seconds, so that others have the processors too.
// Call done at its end.
func (l *ledgerService) turn(ctx context.Context) (done func(), err error) {
	select {
	case l.s.turns <- struct{}{}:
		return func() { <-l.s.turns }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *ledgerService) ListVaults(ctx context.Context, r *connect.Request[ledgerpb.ListVaultsRequest]) (*connect.Response[ledgerpb.ListVaultsResponse], error) {
	out := &ledgerpb.ListVaultsResponse{}
	response := connect.NewResponse(out)
	names, err := l.s.announceVaults(ctx, r.Header(), response.Header())
	if err != nil {
		return nil, err
	}
	if l.s.opts.Cluster != nil { // the list has waited once, and does not wait again for each vault
		ctx = withAge(ctx, -1)
	}
	for _, name := range names {
		d, err := l.s.desk(ctx, name)
		var v *vault.Vault
		if err == nil {
			v, err = d.vault(look, nil)
		}
		if errors.Is(err, errIncomplete) {
			response.Header().Set(errkind.CompleteHeader, "false")
		}
		if errors.Is(err, base.ErrDenied) || errors.Is(err, errIncomplete) {
			continue
		}
		if err != nil {
			out.Vaults = append(out.Vaults, &ledgerpb.Vault{Name: name, NotWritable: err.Error()})
			continue
		}
		one := vaultOf(v)
		if _, err := d.vault(proveRight, nil); err != nil {
			one.Keys = 0 // he may not count them all
		}
		out.Vaults = append(out.Vaults, one)
	}
	return response, nil
}

func vaultOf(v *vault.Vault) *ledgerpb.Vault {
	st, w := v.Status(), v.View() // the log may grow between them
	return &ledgerpb.Vault{
		Name: st.Name, Origin: st.Origin, Vkeys: v.VKeys(), Size: w.Size(), Keys: st.Live,
		Checkpoint: string(w.Checkpoint()), NotWritable: st.Why.Text,
	}
}

func (l *ledgerService) Get(ctx context.Context, r *connect.Request[ledgerpb.GetRequest]) (*connect.Response[ledgerpb.GetResponse], error) {
	key, err := keyOf(r.Msg.Key, r.Msg.Key64)
	if err != nil {
		return nil, err
	}
	v, err := l.vault(ctx, r.Msg.Vault, read, key)
	if err != nil {
		return nil, err
	}
	w, err := viewAt(v, r.Msg.At)
	if err != nil {
		return nil, err
	}
	if r.Msg.Prove {
		scope := key
		if w.Seq() != w.Size()-1 { // a proof of the past shows whole records
			scope = nil
		}
		if _, err := l.vault(ctx, r.Msg.Vault, proveRight, scope); err != nil {
			return nil, err
		}
	}
	e, err := w.Get(key)
	absent := errors.Is(err, base.ErrNotFound) && r.Msg.Prove
	if err != nil && !absent {
		return nil, err
	}
	var memory int64
	withValue := !absent && !r.Msg.WithoutValue && e.Size <= maxValue
	if withValue {
		memory = encodedCopies * int64(e.Size)
	}
	if r.Msg.Prove && w.Seq() != w.Size()-1 {
		memory = max(memory, pageMemory)
	}
	if err := reserve(ctx, memory); err != nil {
		return nil, err
	}
	out := &ledgerpb.GetResponse{}
	out.Proof, out.Consistency, err = proofIf(r.Msg.Prove, w, r.Msg.KnownSize, func() ([]byte, error) { return prove.Key(w, key) })
	if err != nil {
		return nil, err
	}
	if !absent {
		out.Entry = entryOf(e)
	}
	if retentionwire.WantsNotes(r.Header()) {
		out.Note = newestNote(w, key)
	}
	if !withValue {
		return connect.NewResponse(out), nil
	}
	out.Value, out.ValueKey, err = readValue(sealed(w.Value(e)))
	if !r.Msg.Prove {
		out.ValueKey = ""
	}
	return connect.NewResponse(out), err
}

// prefixOf is the prefix of a request: one of two fields, or none.
func prefixOf(text string, raw []byte) ([]byte, error) {
	if text != "" && len(raw) > 0 {
		return nil, invalid("prefix and prefix64: set only one of them")
	}
	return append([]byte(text), raw...), nil
}

// goOn lets a query go on behind the last key of the page before, within its bounds.
func goOn(q *ledger.Query, after []byte) error {
	if len(after) == 0 {
		return nil
	}
	if q.Reverse {
		if len(q.To) == 0 || bytes.Compare(after, q.To) < 0 {
			q.To = after
		}
		return nil
	}
	next, ok := record.KeyBehind(after)
	if !ok {
		return invalid("after64: no key comes after it")
	}
	if bytes.Compare(next, q.From) > 0 {
		q.From = next
	}
	return nil
}

func (l *ledgerService) List(ctx context.Context, r *connect.Request[ledgerpb.ListRequest]) (*connect.Response[ledgerpb.ListResponse], error) {
	prefix, err := prefixOf(r.Msg.Prefix, r.Msg.Prefix64)
	if err != nil {
		return nil, err
	}
	v, err := l.vault(ctx, r.Msg.Vault, read, prefix)
	if err != nil {
		return nil, err
	}
	q := ledger.Query{Prefix: prefix, From: r.Msg.From64, To: r.Msg.To64, Reverse: r.Msg.Reverse, Limit: limit(r.Msg.Limit)}
	if err := goOn(&q, r.Msg.After64); err != nil {
		return nil, err
	}
	w, err := viewAt(v, r.Msg.At)
	if err != nil {
		return nil, err
	}
	out := &ledgerpb.ListResponse{}
	if r.Msg.Prove {
		scope := prefix
		if r.Msg.At.GetTime() != nil { // the two records around a time are shown whole
			scope = nil
		}
		if _, err := l.vault(ctx, r.Msg.Vault, proveRight, scope); err != nil {
			return nil, err
		}
	}
	if err := reserve(ctx, pageMemory); err != nil {
		return nil, err
	}
	out.Proof, out.Consistency, err = proofIf(r.Msg.Prove, w, r.Msg.KnownSize, func() ([]byte, error) { return prove.List(w, q) })
	if err != nil {
		return nil, err
	}
	for e, err := range w.List(q) {
		if err != nil {
			return nil, err
		}
		out.Entries = append(out.Entries, entryOf(e))
		if len(out.Entries) == q.Limit {
			out.Next64 = slices.Clone(e.Key)
		}
	}
	return connect.NewResponse(out), nil
}

func (l *ledgerService) ListVersions(ctx context.Context, r *connect.Request[ledgerpb.ListVersionsRequest]) (*connect.Response[ledgerpb.ListVersionsResponse], error) {
	key, err := keyOf(r.Msg.Key, r.Msg.Key64)
	if err != nil {
		return nil, err
	}
	v, err := l.vault(ctx, r.Msg.Vault, read, key)
	if err != nil {
		return nil, err
	}
	if err := reserve(ctx, pageMemory); err != nil {
		return nil, err
	}
	w := v.View()
	out := &ledgerpb.ListVersionsResponse{}
	if r.Msg.Prove {
		if _, err := l.vault(ctx, r.Msg.Vault, proveRight, nil); err != nil {
			return nil, err
		}
		done, err := l.turn(ctx) // it may be far larger than a page
		if err != nil {
			return nil, err
		}
		defer done()
		file, err := prove.History(w, key)
		if err != nil {
			return nil, err
		}
		out.Proof = string(file)
	}
	if r.Msg.Before > 0 {
		if w, err = w.At(r.Msg.Before - 1); err != nil {
			return nil, err
		}
	}
	most := limit(r.Msg.Limit)
	for e, err := range w.History(key) {
		if err != nil {
			return nil, err
		}
		if len(out.Versions) == most {
			out.Next = out.Versions[most-1].Seq
			break
		}
		out.Versions = append(out.Versions, entryOf(e))
	}
	return connect.NewResponse(out), nil
}

func (l *ledgerService) Diff(ctx context.Context, r *connect.Request[ledgerpb.DiffRequest]) (*connect.Response[ledgerpb.DiffResponse], error) {
	prefix, err := prefixOf(r.Msg.Prefix, r.Msg.Prefix64)
	if err != nil {
		return nil, err
	}
	v, err := l.vault(ctx, r.Msg.Vault, read, prefix)
	if err != nil {
		return nil, err
	}
	if err := reserve(ctx, pageMemory); err != nil {
		return nil, err
	}
	done, err := l.turn(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	q := ledger.Query{Prefix: prefix}
	if err := goOn(&q, r.Msg.After64); err != nil {
		return nil, err
	}
	if r.Msg.From.GetAt() == nil {
		return nil, invalid("from: expected a seq or a time")
	}
	before, err := viewAt(v, r.Msg.From)
	if err != nil {
		return nil, err
	}
	after, err := viewAt(v, r.Msg.To)
	if err != nil {
		return nil, err
	}
	out := &ledgerpb.DiffResponse{}
	for c, err := range ledger.Diff(before.ListChanged(after, q), after.ListChanged(before, q)) {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
		change := &ledgerpb.Change{}
		var key []byte
		if c.Before != nil {
			change.Before, key = entryOf(*c.Before), c.Before.Key
		}
		if c.After != nil {
			change.After, key = entryOf(*c.After), c.After.Key
		}
		if out.Changes = append(out.Changes, change); len(out.Changes) == limit(r.Msg.Limit) {
			out.Next64 = slices.Clone(key)
			break
		}
	}
	return connect.NewResponse(out), nil
}

func (l *ledgerService) Prove(ctx context.Context, r *connect.Request[ledgerpb.ProveRequest]) (*connect.Response[ledgerpb.ProveResponse], error) {
	if r.Msg.Subject == "" {
		return nil, invalid("subject: a value is required")
	}
	most, err := numberHeader(r.Header(), paging.LimitHeader)
	if err != nil {
		return nil, err
	}
	a, prefix := scopeOf(r.Msg.Subject)
	v, err := l.vault(ctx, r.Msg.Vault, a, prefix)
	if err != nil {
		return nil, err
	}
	if wait := r.Header().Get(paging.WaitHeader); wait != "" {
		if v, err = l.awaitChange(ctx, v, r.Msg, wait); err != nil {
			return nil, err
		}
	}
	showsRows := a == proveRight && prefix == nil && hasTables(v) // whole records are shown, and keys of tables have values in them
	managerReads := a == manage && !showsOnlySettings(r.Msg.Subject)
	if showsRows || managerReads {
		if _, err := l.vault(ctx, r.Msg.Vault, read, nil); err != nil {
			return nil, err
		}
	}
	w := v.View()
	if r.Msg.Cosigned { // nobody waits for witnesses in his turn
		if w, err = l.s.cosigned(ctx, v); err != nil {
			return nil, err
		}
	}
	if err := reserve(ctx, pageMemory); err != nil {
		return nil, err
	}
	done, err := l.turn(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	out := &ledgerpb.ProveResponse{}
	subject := r.Msg.Subject
	// A page shows the record of the newest version too, which the role admin alone may not see.
	rest, paged := strings.CutPrefix(subject, "history:")
	if paged = paged && most > 0 && a != manage; paged {
		subject = "past:" + rest
	}
	out.Proof, out.Consistency, err = makeProof(w, r.Msg.KnownSize, func() ([]byte, error) { return prove.Subject(w, subject) })
	if err == nil && paged {
		out.Versions, err = proveVersions(w, r.Msg.Subject, most)
	}
	if err == nil && r.Msg.Values {
		if _, err := l.vault(ctx, r.Msg.Vault, read, prefix); err != nil {
			return nil, err
		}
		d, err := l.s.desk(ctx, r.Msg.Vault)
		if err != nil {
			return nil, err
		}
		granted, _ := d.ScopeOf(proveRight, prefix)
		err = addValues(out, erasureProver{ctx, w, granted}, r.Msg.Subject, retains(v), r.Header().Get(signedwire.EventsHeader) != "")
		if err != nil {
			return nil, err
		}
	}
	if err == nil && retentionwire.WantsNotes(r.Header()) {
		out.Notes, err = notesOf(w, r.Msg.Subject, len(out.Versions))
	}
	if b, _ := ctx.Value(bodyKey{}).(*body); b != nil && b.owes != nil && err == nil {
		b.feed = asFeed(r.Header(), w, r.Msg.Subject, r.Msg.Values)
	}
	return connect.NewResponse(out), err
}

// hasTables reports whether SQL has ever made a table in a vault.
func hasTables(v *vault.Vault) bool {
	for range v.View().In(record.SpaceSQL).List(ledger.Query{Limit: 1}) {
		return true
	}
	return false
}

// scopeOf says what a proof shows: what all keys in it begin with, nil if it shows others
// than users' keys, or whole records. What is no subject is refused by who makes the proof.
func scopeOf(subject string) (a action, prefix []byte) {
	word, rest, colon := strings.Cut(subject, ":")
	if !colon {
		return proveRight, []byte(subject) // a key, whatever it is called
	}
	space := record.SpaceUser
	switch word {
	case "size":
		return look, nil
	case "list", "count":
		if s, err := record.ParseRangeSubject(rest); err == nil {
			if space, prefix = s.Space, s.Prefix; isFact(space, prefix) {
				return proveRight, nil
			}
			if !s.Time.IsZero() { // the two records around it are shown whole
				prefix = nil
			}
		}
	case "history", "past": // which show whole records
		if of, key, at, err := record.ParseSubjectAt(rest); err == nil && !isFact(of, key) {
			if space = of; word == "past" && at == (record.Moment{}) { // the same proof as for the bare key
				prefix = key
			}
		}
	case "b64":
		prefix, _ = base64.StdEncoding.Strict().DecodeString(rest)
	case "space":
		if stream, is := strings.CutPrefix(subject, eventsearch.DeclarationSubject("")); is && events.CheckName(stream) == nil {
			return proveRight, []byte(events.KeyPrefix(stream)) // a search with dates needs it
		}
		if space = record.SpaceSystem; strings.HasPrefix(rest, hex.EncodeToString([]byte{record.SpaceSQL})+":") {
			space = record.SpaceSQL
		}
	default:
		if !slices.Contains(proof.SubjectWords, word+":") {
			prefix = []byte(subject) // a key
		}
	}
	switch space {
	case record.SpaceUser:
		return proveRight, prefix
	case record.SpaceSQL:
		return read, nil // tables are for who may see all, and their keys have values in them
	case record.SpaceHidden:
		return read, nil // as for its ops
	}
	return manage, nil // grants
}

func (l *ledgerService) ProveConsistency(ctx context.Context, r *connect.Request[ledgerpb.ProveConsistencyRequest]) (*connect.Response[ledgerpb.ProveConsistencyResponse], error) {
	v, err := l.vault(ctx, r.Msg.Vault, look, nil)
	if err != nil {
		return nil, err
	}
	if n := len(r.Msg.OldSizes); n == 0 || n > maxSizes {
		return nil, invalid("oldSizes: got %d sizes, expected 1 to %d", n, maxSizes)
	}
	w, err := l.s.viewWith(ctx, v, slices.Max(r.Msg.OldSizes)) // a client would take a lagging node for a rollback
	if err != nil {
		return nil, err
	}
	out := &ledgerpb.ProveConsistencyResponse{}
	for _, size := range r.Msg.OldSizes {
		file, err := prove.Consistency(w, size)
		if err != nil {
			return nil, err
		}
		out.Proofs = append(out.Proofs, string(file))
	}
	response := connect.NewResponse(out)
	response.Header().Set(formatgate.Header, string(formatgate.Current))
	return response, nil
}

// timeOf is a time, nil if there is none.
func timeOf(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

func (l *ledgerService) ListSnapshots(ctx context.Context, r *connect.Request[ledgerpb.ListSnapshotsRequest]) (*connect.Response[ledgerpb.ListSnapshotsResponse], error) {
	v, err := l.vault(ctx, r.Msg.Vault, readLog, nil)
	if err != nil {
		return nil, err
	}
	list, err := v.Snapshots()
	out := &ledgerpb.ListSnapshotsResponse{}
	for _, s := range list {
		out.Snapshots = append(out.Snapshots, snapshotOf(s))
	}
	return connect.NewResponse(out), err
}

func snapshotOf(s vault.SnapshotInfo) *ledgerpb.Snapshot {
	return &ledgerpb.Snapshot{Number: s.Number, Position: s.Position, Time: timestamppb.New(s.Time), Seq: s.Seq, Manifest: s.Manifest.String(), Pages: s.Pages}
}
