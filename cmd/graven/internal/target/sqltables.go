package target

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"connectrpc.com/connect"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/client/sqlview"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/ingest"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/wire/errkind"
)

// SQLTables implements [Ledger].
func (v Stored) SQLTables(context.Context) (*ingest.DB, error) {
	return ingest.Local(SignedTables(v.App, v.Vault), v.Name(), v.App.Conf.Actor)
}

// SQLTables implements [Ledger].
func (r *Remote) SQLTables(ctx context.Context) (*ingest.DB, error) {
	o, err := SQLOptions(r.App)
	if err != nil {
		return nil, err
	}
	return ingest.Remote(ingest.Server{
		Proven: &sqlview.Ledger{Client: r.Client, Context: ctx},
		Read: func(ctx context.Context, query func() error) error {
			if err := r.Refresh(ctx); err != nil {
				return err
			}
			return Answered(query())
		},
		Send: func(ctx context.Context, script string) ([]string, error) { return postSQL(ctx, o, script) },
	}, r.Name())
}

// SQLOptions is [Options] for SQL that writes. The server builds those transactions, so the caller cannot sign them.
func SQLOptions(a *cli.App) (client.Options, error) {
	if overSocket(a) && a.Conf.Sign != "" {
		return client.Options{}, cli.WithHint(fmt.Errorf("store %s: %w: its server cannot sign SQL with --sign", a.Conf.Store, base.ErrLocked),
			"Stop the server, and run the command again.")
	}
	if !overSocket(a) && (a.Conf.Actor != "" || a.Conf.Sign != "") {
		return client.Options{}, cli.Usage("for SQL, --actor and --sign work only with --store; omit them with --server, which records the actor that the token or certificate was granted to")
	}
	return writeOptions(a)
}

// SignedTables returns a vault for SQL, whose transactions are signed with the key of --sign if there is one.
func SignedTables(a *cli.App, v *vault.Vault) sql.Ledger {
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
func (t signedTables) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	if err := t.a.Author(tx); err != nil {
		return nil, err
	}
	return t.Vault.Commit(ctx, tx)
}

// maxScript keeps a request below what a server accepts. A server may close the connection on a longer one without an answer.
const maxScript = vault.MaxInline * 5 / 4

// postSQL is [ingest.Server.Send].
func postSQL(ctx context.Context, o client.Options, script string) (warnings []string, err error) {
	body, err := json.Marshal(map[string]string{"sql": script})
	if err != nil {
		return nil, err
	}
	if len(body) > maxScript {
		return nil, fmt.Errorf("%w: a request to the server can have %d bytes, and this one has %d", base.ErrLimit, maxScript, len(body))
	}
	text, err := client.Call(ctx, o, http.MethodPost, "/sql/"+url.PathEscape(o.Vault), body)
	var done struct {
		Tag      string
		Warnings []string
	}
	if err == nil && (json.Unmarshal(text, &done) != nil || done.Tag == "") {
		return nil, fmt.Errorf("POST /sql: %.200q is not the answer of a Graven server", text)
	}
	said, refused := errors.AsType[*connect.Error](err)
	if err = Answered(err); !refused {
		return done.Warnings, err
	}
	if errors.Is(err, base.ErrDenied) && !errors.Is(err, errreason.AppendOnly) && !errors.Is(err, errreason.NeedsReason) { // only the advice differs
		return nil, ingest.Errorf(base.ErrDenied, notice.Of("Use a token with the roles append and read, and no prefix. An administrator makes one with: ", notice.Run("graven grant ACTOR --role append,read --token-file ADMIN_TOKEN_FILE")), "the server refuses the write: %v", err)
	}
	state := said.Meta().Get("Sqlstate")
	if state == "" {
		return nil, err
	}
	kind := errkind.Named(said.Meta().Get(errkind.Header))
	if errors.Is(err, base.ErrBusy) { // also after a timeout, or when the server lacks memory or disk space
		kind = base.ErrBusy
	}
	failure := &sqlstate.Error{Code: state, Message: strings.TrimSuffix(said.Message(), " ("+state+")"), Constraint: said.Meta().Get("Constraint"), Cause: kind}
	return nil, errreason.With(failure, errreason.Of(err)...)
}
