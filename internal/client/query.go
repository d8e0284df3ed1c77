package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"graven/internal/format/proof"
)

// QueryUnverified runs an SQL query on the server, once, and returns its rows without any proof. All columns must be
// text; nil is NULL. It is for what only a server knows, such as its sessions. Package sqldriver verifies queries.
func (c *Client) QueryUnverified(ctx context.Context, query string) ([][]*string, error) {
	body, _ := json.Marshal(map[string]string{"sql": query}) // it has only strings
	a, err := c.line.ask(ctx, http.MethodPost, "/sql/"+c.vault, bytes.NewReader(body), int64(len(body)), "Content-Type", "application/json")
	if err != nil {
		return nil, neverErased(err)
	}
	defer a.Body.Close()
	var answer struct{ Rows [][]*string }
	if err := json.NewDecoder(io.LimitReader(a.Body, proof.MaxFile)).Decode(&answer); err != nil {
		return nil, fmt.Errorf("the server's answer to a query: %w", err)
	}
	return answer.Rows, nil
}
