package client

import (
	"context"
	"encoding/json"
)

// serverIsTooOld reports whether a server that does not say its release is older than 0.5.0. Such a server describes its
// API without the message KeyVersion. Without a description, as behind a proxy that withholds it, the server is used.
func (c *Client) serverIsTooOld(ctx context.Context) bool {
	const maxDescription = 4 << 20
	var api struct {
		Components struct{ Schemas map[string]json.RawMessage }
	}
	text, err := c.line.get(ctx, "/openapi.json", maxDescription)
	if err != nil || json.Unmarshal(text, &api) != nil {
		return false
	}
	return api.Components.Schemas["CommitRequest"] != nil && api.Components.Schemas["KeyVersion"] == nil
}
