package server

// This file gives clients what they need to verify that a value is erased (docs/reference/http.md). A grant with a prefix may not
// ask for facts or records. So it gets their proofs with the refusal of its own value, if they show no other key.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"iter"
	"regexp"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/state"
)

// These limits are in bytes. Clients read 64 KiB of an error, and JSON makes proofs longer.
const (
	maxErasureProofs   = 40 << 10
	maxErasureEvidence = 52 << 10 // with the disposal, which may list what it has moved
)

// anonymousKey matches keys of the system space, and their prefixes, that name no user's key, table, matter or actor.
var anonymousKey = regexp.MustCompile(`^((retention/)?\w*$|retention/write-|retention/(shred|shared|lost|dispose|key|subject)/|timestamp/|grant/token)`)

// erasureError adds fields to the refusal of an erased value.
type erasureError struct {
	error
	fields map[string]any
}

func (e *erasureError) Unwrap() error { return e.error }

// withEvidence returns the error of reading a value, with what the caller needs to verify an erasure.
func (s *Server) withEvidence(ctx context.Context, v *vault.Vault, e ledger.Entry, cause error) error {
	erased, is := errors.AsType[*retention.ErasedError](cause)
	if !is {
		return cause
	}
	d, err := s.desk(ctx, v.Name())
	if err != nil {
		return cause
	}
	prefix, proves := d.ScopeOf(proveRight, e.Key)
	if !proves {
		return cause
	}
	if len(prefix) == 0 {
		if erased.DataKey == "" {
			for hit, err := range v.View().Find(ctx, e.Value, 0) { // a repeated value is in the first record's block
				if err == nil {
					return &erasureError{cause, map[string]any{"firstRecord": hit.Seq}}
				}
			}
		}
		return cause
	}
	p, fields := erasureProver{ctx, v.View(), prefix}, map[string]any{}
	var proofs []string
	var text string
	if erased.DataKey == "" {
		proofs, text = p.disposal(e, erased.Seq)
		fields["disposal"] = text
	} else {
		proofs = []string{p.shred(erased)}
	}
	size := len(strings.Join(proofs, ""))
	if proofs == nil || slices.Contains(proofs, "") || size > maxErasureProofs || size+len(text) > maxErasureEvidence {
		return cause
	}
	fields["proofs"] = proofs
	return &erasureError{cause, fields}
}

// erasedLines returns the proofs that the data keys of a shared batch's sealed lines are gone, unless they are proven already.
func (p erasureProver) erasedLines(key *encryption.ValueKey, proven map[encryption.KeyID]bool) (proofs []string) {
	for line := range key.Lines() {
		if !line.Sealed || proven[line.DataKey] {
			continue
		}
		proven[line.DataKey] = true
		for _, loss := range retain.Losses {
			erased := &retention.ErasedError{DataKey: line.DataKey.String(), Lost: loss}
			fact, err := p.view.In(record.SpaceSystem).Get([]byte(retain.GoneKey(loss, erased.DataKey)))
			if erased.Seq = fact.Seq; err == nil {
				proofs = append(proofs, p.shred(erased))
				break
			}
		}
	}
	return slices.DeleteFunc(proofs, func(file string) bool { return file == "" })
}

// disposalsOf yields the disposals of a record that can be read, with their keys.
func disposalsOf(ctx context.Context, w *ledger.View, seq uint64) iter.Seq2[retain.Disposal, []byte] {
	return func(yield func(retain.Disposal, []byte) bool) {
		facts := w.In(record.SpaceSystem)
		for fact, err := range facts.List(ledger.Query{Prefix: []byte(retain.DisposePrefix)}) {
			if err != nil || ctx.Err() != nil {
				return
			}
			if fact.Seq != seq {
				continue
			}
			value, _, _ := readValue(facts.Value(fact))
			if d, err := retain.ParseDisposal(value); err == nil && !yield(d, fact.Key) {
				return
			}
		}
	}
}

// erasureProver makes proofs for a grant with a prefix. A proof is empty if it cannot be made, or would show too much.
// The client then reports the erasure as unverified.
type erasureProver struct {
	ctx    context.Context
	view   *ledger.View
	prefix []byte
}

func (p erasureProver) body(seq uint64) record.Body {
	line, err := p.view.Record(seq)
	if err != nil {
		return nil
	}
	r, err := record.Parse(line)
	if err != nil {
		return nil
	}
	return r.Body
}

// foreign reports whether an op is about something that the grant may not see.
func (p erasureProver) foreign(op record.Op) bool {
	switch {
	case op.HasValue() && retain.KindOf(&op).IsCompanion(): // of the keys in its transaction
		return false
	case op.Kind == record.OpAppend:
		return true
	}
	keys := [][]byte{op.Key}
	if len(op.Key) == 0 {
		keys = [][]byte{op.From, op.To}
	}
	return slices.ContainsFunc(keys, func(key []byte) bool {
		if op.Space == record.SpaceSystem {
			return !anonymousKey.Match(key)
		}
		return op.Space != record.SpaceUser || !bytes.HasPrefix(key, p.prefix)
	})
}

// op proves one op. The proof has the record's line, and so all other ops unless the transaction is wide.
func (p erasureProver) op(seq uint64, number int) string {
	if tx, is := p.body(seq).(*record.Tx); !is || number < 0 || slices.ContainsFunc(tx.Ops, p.foreign) {
		return ""
	}
	file, _ := prove.Op(p.view, seq, uint64(number))
	return string(file)
}

// fact proves the op that put a key of the system space.
func (p erasureProver) fact(seq uint64, key []byte) string {
	if reserve(p.ctx, opsMemory(p.view, seq)) != nil {
		return ""
	}
	ops, _ := p.view.Ops(seq)
	return p.op(seq, slices.IndexFunc(ops, func(op record.Op) bool {
		return op.Kind == record.OpPut && op.Space == record.SpaceSystem && bytes.Equal(op.Key, key)
	}))
}

// shred prefers the proof of the fact's key, which shows no record.
func (p erasureProver) shred(erased *retention.ErasedError) string {
	key, facts := []byte(retain.GoneKey(erased.Lost, erased.DataKey)), p.view.In(record.SpaceSystem)
	fact, err := facts.Get(key)
	if err != nil {
		return ""
	}
	if file, err := prove.Key(facts, key); err == nil && hasAnonymousPath(string(file), key) {
		return string(file)
	}
	return p.fact(fact.Seq, key)
}

// hasAnonymousPath examines the routing keys in the vault's own proof of a present key (docs/format.md, section 10.2).
// They are prefixes of other keys of the system space, such as those of holds.
func hasAnonymousPath(file string, key []byte) bool {
	_, line, _ := strings.Cut(file, "\npath ")
	line, _, _ = strings.Cut(line, "\n")
	raw, _ := base64.StdEncoding.DecodeString(line)
	key = append([]byte{record.SpaceSystem}, key...)
	path, err := state.ParsePath(raw, key, state.Leaf{Key: key})
	return err == nil && !slices.ContainsFunc(path.Steps, func(s state.Step) bool { return !anonymousKey.Match(s.Route[1:]) })
}

// disposal proves the disposal's put, the block's record, the put of e, and the put under the prefix that e repeats,
// if any. by is the disposal's record. It also returns the disposal's value.
func (p erasureProver) disposal(e ledger.Entry, by uint64) (proofs []string, text string) {
	own, is := p.body(e.Seq).(*record.Tx)
	if !is {
		return nil, ""
	}
	var puts []ledger.Hit // that of e, and the first one of its class under the prefix
	for hit, err := range p.view.Find(p.ctx, e.Value, 0) {
		if err != nil || hit.Seq > e.Seq {
			return nil, ""
		}
		if hit.Op.Kind != record.OpPut || hit.Op.Space != record.SpaceUser || !bytes.HasPrefix(hit.Op.Key, p.prefix) {
			continue
		}
		if hit.Seq == e.Seq {
			puts = slices.Insert(puts, 0, hit)
			break
		}
		if puts == nil {
			if tx, is := p.body(hit.Seq).(*record.Tx); is && tx.Class == own.Class {
				puts = append(puts, hit)
			}
		}
	}
	list := *cmp.Or(e.Chunks, &record.ID{})
	for d, key := range disposalsOf(p.ctx, p.view, by) {
		named := slices.IndexFunc(puts, func(put ledger.Hit) bool { return d.From <= put.Seq && put.Seq <= d.To })
		if d.List != list || d.Spares(e.Value) || named < 0 {
			continue
		}
		// The grant cannot see the first record, so its client assumes the usual name of the default class.
		if block, is := p.body(d.Record).(*record.Block); is && block.Class == cmp.Or(own.Class, record.DefaultGenesis().Class) {
			file, _ := prove.Record(p.view, d.Record)
			proofs = []string{p.fact(by, key), string(file)}
			for _, put := range puts[:named+1] {
				proofs = append(proofs, p.op(put.Seq, put.Number))
			}
			return proofs, string(d.Encode())
		}
	}
	return nil, ""
}
