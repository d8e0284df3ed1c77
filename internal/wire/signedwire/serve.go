package signedwire

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

const minNonce = 26

// exchange is a signed request in a server. Once it has a draft, it withholds the error that the handler writes.
type exchange struct {
	http.ResponseWriter
	author url.Values
	draft  []byte
}

type exchangeKey struct{}

// Serve passes a request to next, and answers with a draft if its transaction needs a signature. The error is for a
// malformed request, which it does not answer. node ends the ids of drafts, and is empty outside a cluster.
func Serve(w http.ResponseWriter, r *http.Request, next http.Handler, node string) error {
	path, signed := strings.CutPrefix(r.URL.Path, pathPrefix+"/")
	if !signed && r.Header[header] == nil {
		next.ServeHTTP(w, r)
		return nil
	}
	author, err := url.ParseQuery(r.Header.Get(header))
	if err != nil || author.Get("actor") == "" || len(author.Get("nonce")) < minNonce {
		return fmt.Errorf("header %s: expected actor=NAME&nonce=TEXT, with a random nonce of at least %d characters", header, minNonce)
	}
	if !signed || !signable(r.Method, "/"+path) {
		return fmt.Errorf("header %s applies only under %s/, to Commit and to changes of grants, retention, time stamps and anchoring", header, pathPrefix)
	}
	e := &exchange{ResponseWriter: w, author: author}
	r = r.WithContext(context.WithValue(r.Context(), exchangeKey{}, e))
	r.Header = r.Header.Clone()
	r.Header.Del(header)
	if http.StripPrefix(pathPrefix, next).ServeHTTP(e, r); e.draft != nil {
		w.Header().Set("Content-Type", "application/jsonl")
		w.Header().Set(draftHeader, "draft"+node)
		w.WriteHeader(http.StatusPreconditionRequired)
		_, _ = w.Write(e.draft) // the client may have gone
	}
	return nil
}

// DraftID returns the id of the draft that a request signs, or "".
func DraftID(r *http.Request) string {
	if !strings.HasPrefix(r.URL.Path, pathPrefix+"/") {
		return ""
	}
	author, _ := url.ParseQuery(r.Header.Get(header)) // Serve refuses a malformed one
	return author.Get("draft")
}

// Author returns the author of a request's change, which is the caller unless the request is signed. Another actor
// always comes with a signature, so the policy refuses it without that actor's key. unsigned is the kind of the error
// with which the change fails until its draft is signed.
func Author(ctx context.Context, caller string, unsigned error) retention.Change {
	e, _ := ctx.Value(exchangeKey{}).(*exchange)
	if e == nil {
		return retention.Change{Actor: caller}
	}
	sign := func(_ record.VaultID, req record.ID) (record.Sig, error) {
		sig, err := base64.RawURLEncoding.DecodeString(e.author.Get("sig"))
		if err != nil || e.author.Get("req") != req.String() {
			return record.Sig{}, draftError{unsigned, e}
		}
		return record.Sig{Key: e.author.Get("key"), Sig: sig}, nil
	}
	return retention.Change{Actor: e.author.Get("actor"), ID: idOf(e.author.Get("nonce")), Sign: sign}
}

// Nonce returns the secret that all rounds of a signed request share, or "". repeated is false in the first round.
func Nonce(ctx context.Context) (nonce string, repeated bool) {
	if e, _ := ctx.Value(exchangeKey{}).(*exchange); e != nil {
		return e.author.Get("nonce"), e.author.Has("sig")
	}
	return "", false
}

// draftError asks the engine for the request lines of the transaction that lacks a signature.
type draftError struct {
	error
	exchange *exchange
}

func (d draftError) Unwrap() error { return d.error }

func (d draftError) SetDraft(lines [][]byte) { d.exchange.draft = bytes.Join(lines, []byte("\n")) }

func (e *exchange) WriteHeader(status int) {
	if e.draft == nil {
		e.Header().Set(header, "1") // tells a 404 of the handler from that of an older server
		e.ResponseWriter.WriteHeader(status)
	}
}

func (e *exchange) Write(p []byte) (int, error) {
	if e.draft != nil {
		return len(p), nil
	}
	return e.ResponseWriter.Write(p)
}

// Unwrap lets [http.ResponseController] reach the connection.
func (e *exchange) Unwrap() http.ResponseWriter { return e.ResponseWriter }
