package server

// A transaction may name uploads on several nodes, and may be one of many in a stream. So it is not forwarded. Its node
// copies each value from the owner, and tells the owner when the transaction is durable.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/server/s3"
	"graven/internal/server/uploads"
	"graven/internal/wire/errkind"
)

// peerWithin bounds a question to another node that carries no value.
const peerWithin = 5 * time.Second

// uploadRoutes answers [askPeer].
func (s *Server) uploadRoutes() http.Handler {
	mux := http.NewServeMux()
	asWriter := func(pattern string, serve func(http.ResponseWriter, *http.Request, *vault.Vault, uploads.Owner) error) {
		mux.Handle(pattern, s.admit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			v, who, err := s.uploadHost().Open(r.Context(), r.FormValue("vault"))
			if err == nil {
				err = serve(w, r, v, who)
			}
			if err != nil {
				fail(w, err)
			}
		})))
	}
	asWriter("POST /value", s.exportUpload)
	asWriter("POST /taken", func(_ http.ResponseWriter, r *http.Request, v *vault.Vault, who uploads.Owner) error {
		up, err := s.uploads.Whole(r.Context(), v, who, r.FormValue("id"))
		if err == nil {
			up.Taken()
		}
		return err
	})
	// The node that asks has checked the caller's rights, and records the read.
	mux.Handle("POST /multipart", answerJSON(func(r *http.Request) (any, error) {
		id, err := record.ParseVaultID(r.FormValue("vault"))
		s.loadUploads(r.Context(), id)
		return s.s3.handler.Uploads(id, r.FormValue("prefix")), err
	}))
	return mux
}

// loadUploads reads the multipart uploads of a vault that no S3 request has reached since this node started.
func (s *Server) loadUploads(ctx context.Context, id record.VaultID) {
	names, _ := s.store.Vaults(ctx) // what cannot be read is not listed
	for _, name := range names {
		if v, err := s.store.Vault(ctx, name); err == nil && v.ID() == id {
			_ = s.s3.handler.LoadUploads(v)
		}
	}
}

func (s *Server) exportUpload(w http.ResponseWriter, r *http.Request, v *vault.Vault, who uploads.Owner) error {
	up, err := s.uploads.Whole(r.Context(), v, who, r.FormValue("id"))
	if err != nil {
		return err
	}
	content, err := up.Content(r.FormValue("class"))
	if err != nil {
		return err
	}
	if err := content.Export(w); err != nil { // it includes the value's key, so only the mesh may carry it
		s.observe("upload", cmp.Or(r.Context().Err(), err), time.Now())
		panic(http.ErrAbortHandler)
	}
	return nil
}

// peerRefusal is an error of another node, with its message unchanged.
type peerRefusal struct {
	Message string
	kind    error
}

func (e *peerRefusal) Error() string { return e.Message }
func (e *peerRefusal) Unwrap() error { return e.kind }

// askPeer calls one of [Server.uploadRoutes] with the credential of the request that ctx belongs to. Close the result.
func askPeer(ctx context.Context, peer http.RoundTripper, path string, query url.Values) (io.ReadCloser, error) {
	out := forPeer(ctx, bodyOf(ctx).arrived)
	out.Method, out.URL = http.MethodPost, &url.URL{Path: path, RawQuery: query.Encode()}
	out.Header.Del("Content-Type") // or a refusal would be in the client's protocol
	resp, err := peer.RoundTrip(out)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), ownerError(base.ErrBusy, err))
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	refusal := &peerRefusal{resp.Status, errkind.Named(resp.Header.Get(errkind.Header))}
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxSkipped)).Decode(refusal) // otherwise the status is the message
	refusal.kind = errreason.With(refusal.kind, errreason.Parse(resp.Header.Get(errreason.Header))...)
	switch resp.StatusCode {
	case http.StatusNotFound:
		refusal.kind = uploads.ErrEnded
	case http.StatusUnauthorized:
		refusal.kind = errNobody
	}
	return nil, refusal
}

// askAll asks each other node of the region. It returns their answers, and the names of those that gave none.
func askAll[T any](ctx context.Context, region Cluster, path string, query url.Values) (answers []T, silent []string) {
	if region == nil {
		return nil, nil
	}
	for name, peer := range region.Peers(uploadService) {
		within, cancel := context.WithTimeout(ctx, peerWithin)
		var answer T
		from, err := askPeer(within, peer, path, query)
		if err == nil {
			err = errors.Join(json.NewDecoder(io.LimitReader(from, maxRequest)).Decode(&answer), from.Close())
		}
		if cancel(); err == nil {
			answers = append(answers, answer)
		} else {
			silent = append(silent, name)
		}
	}
	return answers, silent
}

// uploaded returns the value of an upload, on whichever node that is.
func (b *builder) uploaded(ctx context.Context, id string) (vault.Content, error) {
	if b.s.opts.Cluster != nil && b.tx.ID != "" && b.sent == nil && b.copies == nil {
		// An earlier attempt through another node may have used the upload up. Only its record shows that this is a repeat.
		if _, err := b.s.newest(ctx, b.vault.Name()); err != nil {
			return vault.Content{}, err
		}
	}
	owner := b.s.ownerOf(uploadService, id)
	if owner == nil {
		up, err := b.s.uploads.Whole(ctx, b.vault, b.desk.who, id)
		if err != nil {
			return vault.Content{}, err
		}
		b.sent = append(b.sent, up)
		return up.Content(b.tx.Class)
	}
	if content, copied := b.copies[id]; copied {
		return content, nil
	}
	if err := b.s.hold(b.desk.who, maxChunk); err != nil {
		return vault.Content{}, err
	}
	defer b.s.charge(b.desk.who, -maxChunk)
	from, err := askPeer(ctx, owner, "/value", url.Values{"vault": {b.vault.Name()}, "id": {id}, "class": {b.tx.Class}})
	if err != nil {
		return vault.Content{}, err
	}
	defer from.Close()
	transfer := &lentBody{from: from}
	content, err := b.vault.ImportStaged(ctx, transfer)
	if err != nil && transfer.err != nil {
		err = ownerError(base.ErrBusy, fmt.Errorf("upload %q: %w", id, transfer.err))
	}
	if err != nil {
		return vault.Content{}, err
	}
	if b.copies == nil {
		b.copies = map[string]vault.Content{}
	}
	if b.copies[id] = content; content.Chunks() == nil {
		b.s.charge(b.desk.who, int64(content.Size()))
	}
	return content, nil
}

// dropCopies releases the values of other nodes. A durable transaction keeps them.
func (b *builder) dropCopies() {
	for _, content := range b.copies {
		if content.Discard(); content.Chunks() == nil {
			b.s.charge(b.desk.who, -int64(content.Size()))
		}
	}
}

// taken notes that the uploads are in a durable transaction.
func (b *builder) taken(ctx context.Context) {
	for _, up := range b.sent {
		up.Taken()
	}
	if b.copies == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peerWithin)
	defer cancel()
	for id := range b.copies {
		if owner := b.s.ownerOf(uploadService, id); owner != nil {
			// An owner that misses this counts the upload against its limits until it is deleted or expires.
			if answer, err := askPeer(ctx, owner, "/taken", url.Values{"vault": {b.vault.Name()}, "id": {id}}); err == nil {
				_ = answer.Close() // it is empty
			}
		}
	}
}

// otherUploads implements [s3.Options.OtherUploads]. A node that is down does not fail the list.
func (s *Server) otherUploads(ctx context.Context, id record.VaultID, prefix string) (list []s3.Upload, warnings []string) {
	lists, silent := askAll[[]s3.Upload](ctx, s.opts.Cluster, "/multipart", url.Values{"vault": {id.String()}, "prefix": {prefix}})
	for _, name := range silent {
		warnings = append(warnings, fmt.Sprintf("the uploads of node %q are not listed, because it is down", name))
	}
	return slices.Concat(lists...), warnings
}
