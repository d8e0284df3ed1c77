package client

import (
	"bytes"
	"context"
	"net/url"

	"graven/internal/format/proof"
	"graven/internal/sql/proven"
)

// ProveRows has the server run the SQL function graven_prove, and verifies the file under the history that the client
// knows. The caller must check that the table, the range and the position of the result are those of the query.
func (c *Client) ProveRows(ctx context.Context, query string) (file []byte, _ *proven.Rows, err error) {
	file, err = c.line.get(ctx, "/sql/"+url.PathEscape(c.vault)+"/proof?query="+url.QueryEscape(query), proof.MaxFile)
	if err != nil {
		return nil, nil, neverErased(err)
	}
	// A valid file ends with the checkpoint of all its proofs: an empty line, a text, an empty line and signatures.
	blank := []byte("\n\n")
	start := bytes.LastIndex(file[:max(bytes.LastIndex(file, blank), 0)], blank)
	if err := c.Accept(ctx, bytes.TrimPrefix(file[max(start, 0):], blank)); err != nil {
		return nil, nil, err
	}
	rows, err := proven.Verify(c.memory.verifier.Load(), file)
	if err != nil {
		return nil, nil, lie(err)
	}
	return file, rows, nil
}
