package unrecorded

import "graven/internal/format/record"

// Log reads the lines of a ledger.
type Log interface {
	Size() uint64
	Record(seq uint64) ([]byte, error)
}

// LastOfEpoch returns the last record that was restored before the adoption that ended an epoch. A lost history may have had
// other records under all later numbers.
func LastOfEpoch(log Log, epoch uint64) (uint64, error) {
	last, next := uint64(0), log.Size()-1
	for last+1 < next {
		middle := last + (next-last)/2
		switch found, err := EpochOf(log, middle); {
		case err != nil:
			return 0, err
		case found <= epoch:
			last = middle
		default:
			next = middle
		}
	}
	return last, nil
}

// EpochOf returns the number of adoptions up to a record, from the commit line that ends its group.
func EpochOf(log Log, seq uint64) (uint64, error) {
	for ; ; seq++ {
		line, err := log.Record(seq)
		if err != nil {
			return 0, err
		}
		r, err := record.Parse(line)
		if err != nil {
			return 0, err
		}
		if commit, is := r.Body.(*record.Commit); is {
			return commit.Epoch, nil
		}
	}
}
