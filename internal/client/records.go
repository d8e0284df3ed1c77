package client

import (
	"context"
	"iter"

	"graven/internal/format/record"
)

// RecordsOptions say what comes with the records of [Client.Records].
type RecordsOptions struct {
	// Values asks a read ledger for the values of its records. Other vaults send none.
	Values bool
}

// RecordPage is a run of verified records.
type RecordPage struct {
	First uint64 // the seq of the first line
	Lines [][]byte
	// Values are those that came with the lines, by their hashes. For any other, use [Client.ValueOf].
	Values map[record.ID][]byte
}

// Records yields the records from one up to before another, in pages. It verifies them, resumes, and waits for
// records that do not exist yet, as [Client.Follow] does. A read ledger records one read of itself for up to 65,536
// records.
func (c *Client) Records(ctx context.Context, from, end uint64, o RecordsOptions) iter.Seq2[RecordPage, error] {
	return func(yield func(RecordPage, error) bool) {
		if from >= end {
			return
		}
		for m, err := range c.messages(ctx, span{from, end, o.Values}) {
			if err != nil {
				yield(RecordPage{}, err)
				return
			}
			if len(m.Records) == 0 {
				continue
			}
			page := RecordPage{First: m.First, Values: make(map[record.ID][]byte, len(m.Values))}
			missing := end - m.First
			for _, line := range m.Records[:min(uint64(len(m.Records)), missing)] { // the server is not trusted to stop there
				page.Lines = append(page.Lines, []byte(line))
			}
			for _, value := range m.Values {
				page.Values[record.IDOf(value)] = value
			}
			if !yield(page, nil) || uint64(len(page.Lines)) == missing {
				return
			}
		}
	}
}
