package audit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/util/pipeline"
)

const (
	// valuesAtOnce bounds the requests of a sweep that a server must answer at a time.
	valuesAtOnce = 4
	// valueMemory is for the buffers through which one value is streamed.
	valueMemory = 64 << 10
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
	values, err := r.valuesOf(ctx, s.Seq, p.Claim().(proof.RecordProven).Record) // its subject says so
	if len(values) > 0 {
		v := values[s.Pick%uint32(len(values))]
		err = r.countValue(ctx, v, r.readValue(ctx, v))
	}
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
	first := *next
	advance := func() error {
		r.tree.forgetBefore(*next)
		*next++
		r.tell(Progress{URL: r.URL, Values: true, Done: *next - first, Total: r.Size - first})
		if r.due() {
			return r.keep()
		}
		return nil
	}
	limited := pipeline.WithWorkers(ctx, min(pipeline.Workers(ctx), valuesAtOnce))
	err := pipeline.Run(limited, r.memoryAhead(), func(q *pipeline.Queue) error {
		for seq := first; seq < r.Size; seq++ {
			if err := r.queueValues(ctx, q, seq); err != nil {
				return err
			}
			if err := q.Add(0, nil, advance); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		r.kept.All = 0
	}
	return err
}

// queueValues checks a record, and adds a step for each of its values.
func (r *round) queueValues(ctx context.Context, q *pipeline.Queue, seq uint64) error {
	if r.client == nil {
		_, err := r.tree.entry(seq)
		return err
	}
	line, rec, err := r.record(seq)
	if err != nil {
		return err
	}
	withProof := func(err error) error {
		if f := r.judge(err); f != nil {
			f.proof, _ = r.proveRecord(seq, line) // the finding stands without it
			return f
		}
		return err
	}
	values, err := r.valuesOf(ctx, seq, rec)
	if err != nil {
		return withProof(err)
	}
	for _, v := range values {
		var readErr error
		read := func(ctx context.Context) { readErr = r.readValue(ctx, v) }
		count := func() error { return withProof(r.countValue(ctx, v, readErr)) }
		memory := int64(valueMemory)
		if v.tx.Wide != nil { // its values keep all its ops in memory
			memory += int64(v.tx.Wide.Size) * parsedFactor / int64(len(values))
		}
		if err := q.Add(memory, read, count); err != nil {
			return err
		}
	}
	return nil
}

// valueOp is an op that has stored a value.
type valueOp struct {
	seq    uint64
	tx     *record.Tx
	number int // within tx
	op     *record.Op
}

// valuesOf lists the values of a record.
func (r *round) valuesOf(ctx context.Context, seq uint64, rec *record.Record) (values []valueOp, err error) {
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		return nil, nil
	}
	ops, err := r.client.Ops(ctx, seq, tx)
	if err != nil {
		return nil, fmt.Errorf("the ops of record %d: %w", seq, err)
	}
	for i := range ops {
		if ops[i].HasValue() {
			values = append(values, valueOp{seq, tx, i, &ops[i]})
		}
	}
	return values, nil
}

// readValue fetches and hashes a value. It may be called concurrently.
func (r *round) readValue(ctx context.Context, v valueOp) error {
	value := r.storedValue(ctx, v.seq, v.number, v.op)
	_, err := io.Copy(io.Discard, value)
	return errors.Join(err, value.Close())
}

// countValue judges the result of readValue.
func (r *round) countValue(ctx context.Context, v valueOp, err error) error {
	var erased *retention.ErasedError
	switch op := v.op; {
	case err == nil:
		r.Values++
	case errors.As(err, &erased):
		return r.erasedValue(ctx, v.seq, v.tx, op, erased)
	case op.Enc == "" && errors.Is(err, client.ErrNotDisposed):
		return found(Lost, "the value of record %d, key %q: %v", v.seq, op.Key, err)
	case op.Kind.WritesKey() && op.Space == record.SpaceSystem && connect.CodeOf(err) == connect.CodePermissionDenied:
		r.Withheld++
	default:
		return fmt.Errorf("the value of op %d of record %d, key %q: %w", v.number, v.seq, op.Key, err)
	}
	return nil
}

// storedValue reads the bytes that op i of a record has stored. That needs no data key, and still works after a shred.
func (r *round) storedValue(ctx context.Context, seq uint64, i int, op *record.Op) io.ReadCloser {
	if op.Enc != "" {
		return r.client.StoredValueOf(ctx, seq, i, op)
	}
	return r.client.ValueOf(ctx, seq, i, op)
}
