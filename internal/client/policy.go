package client

import (
	"context"
	"fmt"

	"graven/internal/format/record"
)

// maxPolicy is the length in bytes of the longest policy document that a vault accepts.
const maxPolicy = 4 << 20

// Policy returns the policy that a genesis or policy record puts into force. The caller must have verified the record.
// It requires the role audit.
func (c *Client) Policy(ctx context.Context, rec *record.Record) (*record.Policy, error) {
	want, ok := rec.PolicyID()
	if !ok {
		return nil, fmt.Errorf("client: record %d is of kind %s, expected genesis or policy", rec.Seq, rec.Kind)
	}
	text, err := c.line.get(ctx, fmt.Sprintf("/records/%s/%d/policy", c.vault, rec.Seq), maxPolicy)
	if err != nil {
		return nil, denied(err, true)
	}
	if id := record.IDOf(text); id != want {
		return nil, lie(fmt.Errorf("the policy received for record %d has the id %v, but the record says %v", rec.Seq, id, want))
	}
	return record.ParsePolicy(text)
}
