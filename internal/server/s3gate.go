package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/server/reads"
	"graven/internal/server/s3"
	"graven/internal/server/s3/sigv4"
	"graven/internal/wire/accesskey"
	"graven/internal/wire/signedwire"
)

// S3Credential begins the credential of an access key, and is followed by its id. A request for a grant
// that has no id after it asks the server for a new key.
const S3Credential = "s3:"

// s3Gate authenticates S3 requests, applies the server's limits, and passes them to the S3 handler.
type s3Gate struct {
	s        *Server
	handler  *s3.Handler
	verifier sigv4.Verifier
	grants   sync.Map // grantName → cachedGrant; it has at most one entry for each grant
}

func newS3Gate(s *Server) *s3Gate {
	return &s3Gate{s: s, handler: s3.New(s3.Options{
		Now: func() time.Time { return s.now() }, IDSuffix: s.idSuffix(), OtherUploads: s.otherUploads,
		Domains: s.opts.S3Domains, Disposes: s.opts.Schedules.Dispose > 0, NoRedirects: s.opts.Gateway != "",
	})}
}

// S3 returns the handler of the S3 API. It needs an address of its own, because a bucket's name is the
// first part of the path. Requests are signed with an access key that a vault has granted, or with the
// id "admin" and the server's own token as the secret. A tenant has [accesskey.OwnID] instead.
func (s *Server) S3() http.Handler { return s.s3 }

func (g *s3Gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s := g.s
	if s.lets(w, r) {
		return
	}
	if h := w.Header(); h.Get("Access-Control-Allow-Origin") != "" {
		h.Set("Access-Control-Expose-Headers", "*")
	} else if g.allowOrigin(w, r) {
		return
	}
	b := &body{ReadCloser: r.Body, arrived: r, s: s, control: http.NewResponseController(w), who: s.anonymous(r), most: maxChunk}
	defer b.release()
	if r.ProtoMajor == 1 && r.ContentLength != 0 { // net/http reads the rest of a body before it sends a refusal
		_ = b.control.SetReadDeadline(time.Now().Add(s.pause))
	}
	if r.ProtoMajor == 1 && r.ContentLength == 0 && r.Header.Get("Expect") == "100-continue" {
		// net/http omits this for an empty body. Older versions of boto3 and the AWS CLI then misread the
		// next reply on the connection, and hang until their timeout.
		w.WriteHeader(http.StatusContinue)
	}
	b.reader = &reader{ResponseWriter: w, b: b}
	c := &s3Caller{gate: g, body: b}
	defer c.memory.release()
	answer := &s3Answer{reader: b.reader, caller: c}
	defer answer.observe(r.Method, time.Now())
	w.Header().Set("X-Amz-Request-Id", fmt.Sprintf("%016X", rand.Uint64()))
	if err := g.serve(answer, r); err != nil {
		s3.WriteError(answer, r, err)
	}
}

// allowOrigin applies the CORS rules of a request's bucket, and reports whether it has answered a preflight request.
func (g *s3Gate) allowOrigin(w http.ResponseWriter, r *http.Request) bool {
	if r.Header.Get("Origin") == "" && r.Method != http.MethodOptions {
		return false
	}
	var v *vault.Vault
	if bucket, _ := g.handler.Locate(r); base.CheckName(bucket) == nil {
		v, _ = g.s.vault(r.Context(), bucket, false) // a stranger must not learn why there are no rules
	}
	return s3.AllowOrigin(w, r, v)
}

// serve answers a request here, or through the node that has its upload. After an error it has written nothing.
func (g *s3Gate) serve(answer *s3Answer, r *http.Request) (err error) {
	c, b := answer.caller, answer.b
	if owner := g.s.ownerOf(s3Service, s3UploadID(r)); owner != nil {
		out := forPeer(r.Context(), r) // as it was signed
		if err := g.admit(c, r); err != nil {
			return err
		}
		return g.s.forward(b.request, out, owner)
	}
	if err := g.admit(c, r); err != nil {
		return err
	}
	if _, err = c.signature.Open(b.request); err != nil {
		return err
	}
	g.handler.Serve(answer, b.request, c)
	answer.begin() // a handler may have sent only headers
	return nil
}

// admit authenticates a request before its payload is read.
func (g *s3Gate) admit(c *s3Caller, r *http.Request) (err error) {
	s, b := g.s, c.body
	if c.signature, err = sigv4.Parse(r); err != nil {
		return err
	}
	b.ReadCloser = r.Body // it is a new one for a form
	who, term, err := g.identify(r, c.signature)
	if err != nil {
		return err
	}
	// Even writes are linearizable, because they depend on a bucket's settings and locks.
	ctx, err := b.enter(who, term, demand{})
	if err != nil {
		return err
	}
	b.request = r.WithContext(c.memory.attach(ctx, s))
	b.request.Body = b
	return nil
}

// identify returns the caller who has signed a request, and the lease that ends with its grant.
func (g *s3Gate) identify(r *http.Request, signature *sigv4.Signature) (caller, *lease, error) {
	s := g.s
	if signature.AccessKey == admin && s.opts.Gateway == "" { // a tenant's worker does not have the server's token
		return caller{root: true}, nil, g.verifier.Verify(r, signature, s.opts.Token, s.now())
	}
	secret, err := s.opts.AccessKeys.Secret(signature.AccessKey)
	if errors.Is(err, accesskey.ErrUnknown) {
		return caller{}, nil, unknownAccessKey(err.Error())
	} else if err != nil {
		return caller{}, nil, err
	}
	invalid := g.verifier.Verify(r, signature, secret, s.now())
	if s.opts.Gateway != "" && s.opts.AccessKeys.IsOwn(signature.AccessKey) {
		return caller{root: true}, nil, invalid
	}
	id := identity{credential: S3Credential + signature.AccessKey}
	who, term, err := s.known(r.Context(), id)
	if errors.Is(err, errNobody) && invalid == nil && s.opts.Cluster != nil { // the grant may not have reached this node yet
		who, term, err = s.known(context.WithValue(r.Context(), demandKey{}, demand{}), id)
	}
	switch {
	case errors.Is(err, errNobody):
		return caller{}, nil, unknownAccessKey("the access key id is unknown, revoked or expired")
	case errors.Is(err, errIncomplete):
	case invalid != nil:
		return caller{}, nil, invalid
	}
	return who, term, err
}

type grantName struct{ vault, credential string }

// cachedGrant is a parsed grant with the id of its text.
type cachedGrant struct {
	Grant
	value record.ID
}

// grantTo is [GrantTo], but it does not read and parse an access key's grant again while that is
// unchanged. Doing so would take an eighth of the CPU time of a small put.
func (s *Server) grantTo(v *vault.Vault, credential string) (Grant, error) {
	if !strings.HasPrefix(credential, S3Credential) {
		return GrantTo(v, credential)
	}
	w, name := v.View().In(record.SpaceSystem), grantName{v.Name(), credential}
	e, err := w.Get([]byte(grantPrefix + credential))
	if err != nil {
		return Grant{}, err
	}
	if last, ok := s.s3.grants.Load(name); ok {
		if g := last.(cachedGrant); g.Seq == e.Seq && g.value == e.Value {
			return g.Grant, nil
		}
	}
	g, err := readGrant(w, e)
	if err == nil {
		s.s3.grants.Store(name, cachedGrant{g, e.Value})
	}
	return g, err
}

func unknownAccessKey(message string) error {
	return &sigv4.Error{Status: http.StatusForbidden, Code: "InvalidAccessKeyId", Message: message}
}

// issueAccessKey returns the credential and the secret of a new access key.
func (s *Server) issueAccessKey(ctx context.Context) (credential, secret string, err error) {
	nonce, _ := signedwire.Nonce(ctx) // the rounds of a signed request must name the same key
	id, secret, err := s.opts.AccessKeys.IssueFrom(callerOf(ctx).credential + "\n" + cmp.Or(nonce, NewToken()))
	if errors.Is(err, accesskey.ErrNoServerKey) {
		err = fmt.Errorf("%w: %w", base.ErrUnsupported, err)
	}
	return S3Credential + id, secret, err
}

// s3Answer is the writer of an S3 response. Like [reader], it lets nothing out while the record of a
// read is owed, but it refuses in XML.
type s3Answer struct {
	*reader
	caller *s3Caller
	status int   // 0 until the header is sent
	err    error // see NoteFailure
}

// NoteFailure is called by [s3.WriteError] with the cause of an internal error.
func (a *s3Answer) NoteFailure(err error) { a.err = err }

func (a *s3Answer) WriteHeader(status int) {
	if a.status != 0 {
		return
	}
	if err := a.recordRefusal(status); err != nil {
		h := a.Header()
		for name := range h { // of the answer that is withheld
			if name != "Vary" && name != "X-Amz-Request-Id" && !strings.HasPrefix(name, "Access-Control-") {
				delete(h, name)
			}
		}
		s3.WriteError(a, a.b.request, err)
		a.muted = true
		return
	}
	a.status = status
	a.ResponseWriter.WriteHeader(status)
}

// recordRefusal records a read that shows no data, and returns an error if any other is unrecorded.
func (a *s3Answer) recordRefusal(status int) error {
	b := a.b
	if b.owes == nil {
		return nil
	}
	defer func() { b.owes = nil }()
	if status < http.StatusBadRequest && status != http.StatusNotModified {
		return errUnrecorded
	}
	r := b.request
	return b.record(reads.Event{How: "S3 " + r.Method, Key: a.caller.reading, Query: r.URL.RequestURI(), Outcome: http.StatusText(status)}, &reads.Items{})
}

// begin sends the header, unless that has happened.
func (a *s3Answer) begin() { a.WriteHeader(http.StatusOK) }

func (a *s3Answer) Write(p []byte) (int, error) {
	if a.begin(); a.b.owes != nil { // a read that began after the header was sent
		return 0, errUnrecorded
	}
	return a.reader.Write(p)
}

// Flush implements [http.Flusher].
func (a *s3Answer) Flush() {
	a.begin()
	a.reader.Flush()
}

// observe counts a request that has ended.
func (a *s3Answer) observe(method string, began time.Time) {
	if a.status == 0 { // another node has answered and counted it
		return
	}
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPost, http.MethodDelete:
	default:
		method = "OTHER" // clients must not choose labels
	}
	a.b.s.observeStatus(method+" s3", a.status, a.err, began)
}
