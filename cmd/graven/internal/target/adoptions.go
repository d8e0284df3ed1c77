package target

import (
	"context"
	"time"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/server/unrecorded"
)

// Adoption is a point at which a restored vault became writable.
type Adoption struct {
	Last uint64    // the last record that was restored
	Time time.Time // of the next record
}

// CountAdoptions returns how often a vault was adopted. It requires only the right to search a stream.
func CountAdoptions(ctx context.Context, w View, stream string) (uint64, error) {
	r, remote := w.(*remoteView)
	if !remote {
		return unrecorded.EpochOf(w, w.Seq())
	}
	batches := record.RangeSubject{Space: record.SpaceUser, Prefix: []byte(events.KeyPrefix(stream)), At: r.pos}
	p, err := r.Client.Prove(ctx, "count:"+batches.Format(), client.ProveOptions{})
	if err != nil {
		return 0, Answered(err)
	}
	commit, _ := p.Commit() // every count has one
	return commit.Epoch, nil
}

// FindAdoption returns the one that ended an epoch. It reads records, which a grant with a prefix does not allow.
func FindAdoption(w View, epoch uint64) (Adoption, error) {
	last, err := unrecorded.LastOfEpoch(singleRecords{w}, epoch)
	if err != nil {
		return Adoption{}, err
	}
	line, err := OneRecord(w, last+1)
	if err != nil {
		return Adoption{}, err
	}
	next, err := record.Parse(line)
	if err != nil {
		return Adoption{}, err
	}
	return Adoption{last, next.Time}, nil
}

// singleRecords does not read ahead, which would require the role audit.
type singleRecords struct{ View }

func (s singleRecords) Record(seq uint64) ([]byte, error) { return OneRecord(s.View, seq) }
