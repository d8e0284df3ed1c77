package target

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"graven"
	"graven/client"
	"graven/client/sqlview"
	"graven/cmd/graven/internal/cli"
	"graven/internal/service/ingest"
	"graven/sql"
	"graven/sql/sqlstate"
)

// SQLTables returns the SQL tables of a vault, for an importer. Close the result before the vault.
func SQLTables(ctx context.Context, a *cli.App, v Ledger) (*ingest.DB, error) {
	r, remote := v.(*Remote)
	if !remote {
		return ingest.Local(SignedTables(a, v.(Stored).Vault), v.Name(), a.Conf.Actor)
	}
	if _, err := v.Begin("", Filing{}); err != nil { // a server refuses --actor and --sign
		return nil, err
	}
	o, err := Options(a)
	if err != nil {
		return nil, err
	}
	o.HTTP.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return ingest.Remote(ingest.Server{
		Proven: &sqlview.Ledger{Client: r.Client, Context: ctx},
		Read: func(ctx context.Context, query func() error) error {
			if err := r.Client.Update(ctx); err != nil {
				return Answered(err)
			}
			return Answered(query())
		},
		Send: func(ctx context.Context, script string) error { return postSQL(ctx, o, script) },
	}, v.Name())
}

// SignedTables returns a vault for SQL, whose transactions are signed with the key of --sign if there is one.
func SignedTables(a *cli.App, v *graven.Vault) sql.Ledger {
	if a.Conf.Sign == "" {
		return sql.Vault{Vault: v}
	}
	return signedTables{sql.Vault{Vault: v}, a}
}

type signedTables struct {
	sql.Vault
	a *cli.App
}

// Commit implements [sql.Ledger].
func (t signedTables) Commit(ctx context.Context, tx *graven.Tx) (*graven.Receipt, error) {
	if err := t.a.Author(tx); err != nil {
		return nil, err
	}
	return t.Vault.Commit(ctx, tx)
}

// maxScript keeps a request below what a server accepts. A server may close the connection on a longer one without an answer.
const maxScript = graven.MaxInline * 5 / 4

// postSQL is [ingest.Server.Send].
func postSQL(ctx context.Context, o client.Options, script string) error {
	body, err := json.Marshal(map[string]string{"sql": script})
	if err != nil {
		return err
	}
	if len(body) > maxScript {
		return fmt.Errorf("%w: a request to the server can have %d bytes, and this one has %d", graven.ErrLimit, maxScript, len(body))
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(o.URL, "/")+"/sql/"+url.PathEscape(o.Vault), bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if o.Token != "" {
		request.Header.Set("Authorization", "Bearer "+o.Token)
	}
	answer, err := o.HTTP.Do(request)
	if err != nil {
		return Answered(err)
	}
	defer answer.Body.Close()
	var said struct{ Tag, Message, SQLState string }
	text, err := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	if err != nil {
		return &AnsweredError{"POST /sql: " + err.Error(), graven.ErrBusy}
	}
	if json.Unmarshal(text, &said) == nil && answer.StatusCode == http.StatusOK && said.Tag != "" {
		return nil
	}
	var kind error
	switch status := answer.StatusCode; {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		kind = graven.ErrDenied
	case status == http.StatusRequestEntityTooLarge:
		kind = graven.ErrLimit
	case status == http.StatusTooManyRequests, status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout:
		kind = graven.ErrBusy
	}
	if errors.Is(kind, graven.ErrDenied) && !strings.Contains(said.Message, "append-only") {
		return ingest.Errorf(kind, "Use a token with the roles append and read, and no prefix; graven grant makes one.", "the server refuses the write: %s", cmp.Or(said.Message, answer.Status))
	}
	if said.SQLState != "" {
		return &sqlstate.Error{Code: said.SQLState, Message: strings.TrimSuffix(said.Message, " ("+said.SQLState+")"), Cause: kind}
	}
	return &AnsweredError{strings.TrimSpace("POST /sql: " + answer.Status + " " + said.Message), kind}
}
