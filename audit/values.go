package audit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"

	"connectrpc.com/connect"

	"graven/client"
	"graven/proof"
	"graven/record"
	"graven/record/retention"
)

// sample is a record, and which of its values is read.
type sample struct {
	Seq uint64 `json:"seq"`
	// Pick is the number of the value, modulo how many there are. It is above 0 in every sample.
	Pick uint32 `json:"pick"`
}

// samples checks records from all over the log; a server cannot foresee which (the generator is ChaCha8,
// seeded by the system). One that does not come is asked for first in the next round, or a server could
// be busy whenever it is asked for what it has lost.
func (r *round) samples(ctx context.Context) error {
	for range min(uint64(r.o.Samples), r.Size) {
		if r.kept.Owed.Pick == 0 || r.kept.Owed.Seq >= r.Size {
			r.kept.Owed = sample{rand.Uint64N(r.Size), 1 + rand.Uint32N(math.MaxUint32)}
		}
		if err := r.sample(ctx, r.kept.Owed); err != nil {
			return err
		}
		r.kept.Owed = sample{}
		r.Samples++
	}
	return nil
}

func (r *round) sample(ctx context.Context, s sample) error {
	if r.client == nil {
		r.tree.forget(s.Seq)
		_, err := r.tree.entry(s.Seq)
		return err
	}
	p, err := r.client.Prove(ctx, fmt.Sprint("record:", s.Seq), client.ProveOptions{})
	if err != nil {
		return fmt.Errorf("record %d: %w", s.Seq, err)
	}
	if r.o.Values == NoValues {
		return nil
	}
	err = r.values(ctx, s.Seq, p.Claim().(proof.RecordProven).Record, s.Pick) // its subject says so
	if f := r.judge(err); f != nil {
		f.proof, f.handover = p.File, r.keptHandover()
		return f
	}
	return err
}

// sweep reads records and all their values, from where it was up to the checkpoint.
func (r *round) sweep(ctx context.Context) error {
	next := map[Values]*uint64{NewValues: &r.kept.New, AllValues: &r.kept.All}[r.o.Values]
	if next == nil {
		return nil
	}
	for ; *next < r.Size; *next++ {
		err := r.whole(ctx, *next)
		if err == nil && r.due() {
			err = r.keep()
		}
		if err != nil {
			return err
		}
	}
	r.kept.All = 0
	return nil
}

// whole checks a record and all its values.
func (r *round) whole(ctx context.Context, seq uint64) error {
	if r.tree.forget(seq); r.client == nil {
		_, err := r.tree.entry(seq)
		return err
	}
	line, rec, err := r.record(seq)
	if err != nil {
		return err
	}
	err = r.values(ctx, seq, rec, 0)
	if f := r.judge(err); f != nil {
		f.proof, _ = r.proveRecord(seq, line) // the finding stands without it
		return f
	}
	return err
}

// values reads one value of a record, as a sample picks it, or with 0 all.
func (r *round) values(ctx context.Context, seq uint64, rec *record.Record, pick uint32) error {
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		return nil
	}
	ops, err := r.client.Ops(ctx, seq, tx)
	if err != nil {
		return fmt.Errorf("the ops of record %d: %w", seq, err)
	}
	var numbers []int
	for i := range ops {
		if ops[i].HasValue() {
			numbers = append(numbers, i)
		}
	}
	if pick > 0 && len(numbers) > 0 {
		numbers = numbers[pick%uint32(len(numbers)):][:1]
	}
	for _, i := range numbers {
		value := r.storedValue(ctx, seq, tx, i, &ops[i])
		_, err := io.Copy(io.Discard, value)
		var erased *retention.ErasedError
		switch err = errors.Join(err, value.Close()); {
		case err == nil:
			r.Values++
		case errors.As(err, &erased):
			if err := r.erasedValue(ctx, seq, tx, &ops[i], erased); err != nil {
				return err
			}
		case ops[i].Enc == "" && errors.Is(err, client.ErrNotDisposed):
			return found(Lost, "the value of record %d, key %q: %v", seq, ops[i].Key, err)
		case ops[i].Kind.WritesKey() && ops[i].Space == record.SpaceSystem && connect.CodeOf(err) == connect.CodePermissionDenied:
			r.Withheld++
		default:
			return fmt.Errorf("the value of op %d of record %d, key %q: %w", i, seq, ops[i].Key, err)
		}
	}
	return nil
}

// storedValue reads the bytes that op i of a record has stored. That needs no data key, and still works after a shred.
func (r *round) storedValue(ctx context.Context, seq uint64, tx *record.Tx, i int, op *record.Op) io.ReadCloser {
	byKey, byNumber := r.client.Value, r.client.ValueOf // servers of every version answer these
	if op.Enc != "" {
		byKey, byNumber = r.client.StoredValue, r.client.StoredValueOf
	}
	if tx.Wide != nil && op.Kind == record.OpPut && op.Space == record.SpaceUser {
		// By its number the server would read all the op lines again for each value.
		return byKey(ctx, op.Key, proof.Version{Seq: seq, Value: op.Value, Size: op.Size, Enc: op.Enc})
	}
	return byNumber(ctx, seq, i, op)
}
