// Package client reads and writes a vault on a Graven server, without trusting the server. Package [graven/client] has
// the part of it that programs use.
//
// # Model
//
//	caller ◀── only what is proven ── Client ── proof.Verifier ◀── answer, proof, signed checkpoint ── server
//	                                    │
//	                                    └── the newest checkpoint, in memory and in a file
//
// The caller supplies the server's address and the log's verifier key, and must get the key from
// a trusted source. Every answer comes with a proof under a signed checkpoint. The [Client]
// verifies the proof, checks that it matches the request, and returns only data from the verified
// result.
//
// The Client also keeps the newest checkpoint. It rejects an answer under a checkpoint older than
// the one it had when it sent the request. For a newer checkpoint, the server must prove that the
// log has only grown.
//
// A server can still be slow or refuse to answer. It can also show different histories to
// different clients, which goes unnoticed until they compare their checkpoints.
//
// # Invariants
//
//   - The Client returns only what a proof shows, under a checkpoint that is consistent with
//     every checkpoint it has accepted.
//   - A checkpoint is saved to the file before any data proven under it is returned.
//   - If two checkpoints contradict each other, both are kept. See [ForkError].
//
// Some information has no proof, such as a vault's status, snapshots and grants. It is available
// separately, through [Raw].
package client

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"graven/internal/format/errreason"
	"graven/internal/format/formatgate"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/format/verdict"
	"graven/internal/util/cleartext"
	"graven/internal/util/proxy"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
	"graven/internal/wire/retentionwire"
)

// ErrLie: the server's answer does not show what it has to. It wraps an error that says
// what is wrong.
//
// An error that does not match ErrLie accuses nobody. The client could not tell, because the answer has a newer format
// ([proof.ErrUnknownVersion]), exceeds its limit ([proof.ErrTooLarge]), was refused, or did not arrive.
var ErrLie = errors.New("client: the server's answer failed verification")

// Options of a Client.
type Options struct {
	URL   string // of the server, with the path prefix of a proxy or a tenant if there is one
	Vault string
	// VKey is the log's verifier key, from somebody who is trusted. If the log has another one by
	// now, the server must show that it followed this one. It may be the whole content of a file that
	// graven key wrote, in any form that package saved reads.
	VKey string
	// Token is shown to the server. It requires https://, unless the host is localhost or a loopback address.
	Token string
	// TokenFunc replaces Token if tokens expire, and has the same need for TLS. Any goroutine may call it for any request,
	// so it should cache its token. A request that is denied is sent once more. An error of TokenFunc ends the call.
	TokenFunc func(context.Context) (string, error)
	// State is the file that keeps the newest checkpoint. It is synced before an answer is returned. If State is empty, the
	// file is the one that the graven command has for this log, under $XDG_STATE_HOME/graven or ~/.local/state/graven. That
	// one is not synced, so it survives the program but perhaps not a loss of power. See also [NoState].
	State string
	// HTTP sends the requests; nil: http.DefaultClient. Its transport is the place for the
	// authorities that sign the server's certificate, and for one of the client's own. It is
	// not led to other addresses: URL is that of the server itself.
	HTTP *http.Client
	// Patience is how long a request is sent again that the server does not answer, or not now.
	// Default: 15 seconds.
	Patience time.Duration
	// TrustErasures accepts the server's claim that a value is erased if it cannot be verified; see [ErrUnproven].
	// The server can then hide any value.
	TrustErasures bool
}

// Client is a vault of a server. It is safe for concurrent use.
type Client struct {
	vault  string
	line   line
	api    ledgerpbconnect.LedgerServiceClient
	memory memory
	shared *sharing
	events *eventMemory

	translate func(error) error // see [Client.TranslateErrors]

	trustErasures bool
	verified      atomic.Bool // [Client.Update] has succeeded
	stored        [7]atomic.Pointer[storedValues]
}

// New makes a client. It asks the server nothing yet, unless the saved state has another origin than the key. If the log
// has taken that new origin after a loss, the old checkpoint is kept beside the state, and the client follows.
func New(o Options) (*Client, error) {
	l, err := o.dial()
	if err != nil {
		return nil, err
	}
	if o.Vault == "" {
		return nil, errors.New("client: a vault name is required")
	}
	c := &Client{vault: o.Vault, trustErasures: o.TrustErasures, events: &eventMemory{}}
	l.memory = &c.memory
	c.line = l
	c.shared = newSharing(l, c.memory.advance)
	noting := connect.WithInterceptors(connect.UnaryInterceptorFunc(retentionwire.CollectNotes))
	c.api = ledgerpbconnect.NewLedgerServiceClient(l, l.url, maxAnswer, explained, noting, patient(l), classified, c.shared.option())
	verifier, err := proof.NewVerifier(o.logKey())
	if err != nil {
		return nil, fmt.Errorf("client: the log's verifier key: %w", err)
	}
	c.memory.unsynced = o.State == ""
	if err = c.memory.open(l.state, verifier); errors.Is(err, proof.ErrOrigin) {
		err = c.crossOrigin(verifier, err)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Close ends the stream that concurrent commits share, and waits for the Client's goroutines. Commits in progress, and
// later ones, continue as single calls. Close is optional, because an idle stream ends by itself. The error is always nil.
func (c *Client) Close() error {
	c.shared.close()
	return nil
}

// maxAnswer bounds what an answer can make a client hold. Of a longer one the library would read
// all the rest to throw it away: [line.Do] and unpacker do not let it.
var maxAnswer = connect.WithClientOptions(
	connect.WithReadMaxBytes(proof.MaxFile),
	connect.WithAcceptCompression("gzip", func() connect.Decompressor { return &unpacker{} }, func() connect.Compressor { return gzip.NewWriter(io.Discard) }),
)

// uncompressedHeader makes [line.Do] ask for an answer that is not compressed. The library sets Accept-Encoding itself.
const uncompressedHeader = "Graven-Uncompressed"

// unpacker unpacks no more than an answer may have.
type unpacker struct {
	gzip.Reader
	left int
}

// Reset implements [connect.Decompressor].
func (u *unpacker) Reset(r io.Reader) error {
	u.left = proof.MaxFile + 1
	return u.Reader.Reset(r)
}

// Read implements [io.Reader].
func (u *unpacker) Read(p []byte) (int, error) {
	if u.left == 0 {
		return 0, tooLarge("the answer", proof.MaxFile)
	}
	n, err := u.Reader.Read(p[:min(len(p), u.left)])
	u.left -= n
	return n, err
}

// Raw returns the services of a server as they are; of the options it needs neither vault nor
// key. Nothing that they answer is proven. They are for what no proof is of: which vaults there
// are, how one is, its snapshots, its grants. With Vault, and VKey or State, the server refuses a write that
// contradicts the saved checkpoint, as it does for [Call] and [DialSQL].
func Raw(o Options) (ledgerpbconnect.LedgerServiceClient, ledgerpbconnect.AdminServiceClient, error) {
	l, err := o.dial()
	if err != nil {
		return nil, nil, err
	}
	return ledgerpbconnect.NewLedgerServiceClient(l, l.url, maxAnswer, classified), ledgerpbconnect.NewAdminServiceClient(l, l.url, maxAnswer, classified), nil
}

// Call sends one request to a plain route that speaks JSON, such as /sql/VAULT, and never repeats it. As with [Raw], the
// answer is not proven. A refusal wraps a [*connect.Error], whose metadata has Graven-Error and, for SQL, Sqlstate.
func Call(ctx context.Context, o Options, method, path string, body []byte) ([]byte, error) {
	l, err := o.dial()
	if err != nil {
		return nil, err
	}
	a, err := l.ask(ctx, method, path, bytes.NewReader(body), int64(len(body)), "Content-Type", "application/json")
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	text, err := io.ReadAll(io.LimitReader(a.Body, proof.MaxFile))
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, fmt.Errorf("%s %s: %w", method, path, err))
	}
	return text, nil
}

// line is the way to a server.
type line struct {
	http       *http.Client
	url, token string
	tokenFunc  func(context.Context) (string, error)
	patience   time.Duration
	limit      *bodyLimit
	reached    *atomic.Bool // a request has succeeded, so the URL is right

	vault  string
	memory *memory // of its Client; nil if it has none
	state  string  // the file with the checkpoint, if there is no memory
}

func (o *Options) dial() (line, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return line{}, fmt.Errorf("client: URL %q: expected a URL such as http://localhost:7410", o.URL)
	}
	if strings.ContainsAny(o.URL, "?#") { // a path appended to it would not be part of the path
		return line{}, fmt.Errorf("client: URL %q: expected a URL without a query or a fragment", o.URL)
	}
	if o.Token != "" && o.TokenFunc != nil {
		return line{}, errors.New("client: set either Token or TokenFunc")
	}
	if err := cleartext.Check(o.URL); err != nil && (o.Token != "" || o.TokenFunc != nil || u.User != nil) {
		return line{}, fmt.Errorf("client: %w", err)
	}
	way := http.DefaultClient
	if o.HTTP != nil {
		way = o.HTTP
	}
	// A redirect would take the token to another port of the same host, and what is written to anybody.
	straight := *way
	straight.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	l := line{http: &straight, url: strings.TrimSuffix(o.URL, "/"), token: o.Token, patience: o.Patience, limit: &bodyLimit{}, reached: new(atomic.Bool)}
	l.vault, l.tokenFunc = o.Vault, o.TokenFunc
	if l.patience <= 0 {
		l.patience = defaultPatience
	}
	l.state, err = o.stateFile()
	return l, err
}

// Do implements [connect.HTTPClient], for the typed API.
func (l line) Do(r *http.Request) (*http.Response, error) {
	if err := inOnePacket(r); err != nil {
		return nil, err
	}
	if r.Header.Get(uncompressedHeader) != "" {
		r.Header.Del(uncompressedHeader)
		r.Header.Set("Accept-Encoding", "identity")
	}
	a, err := l.send(r)
	if err == nil && a.StatusCode >= http.StatusMultipleChoices && !proxy.FromServer(a) {
		defer a.Body.Close()
		return nil, l.proxyError(a, typedCode(a.StatusCode))
	}
	if err == nil && !strings.HasPrefix(r.Header.Get("Content-Type"), "application/connect+") { // a stream may be of any length
		a.Body = http.MaxBytesReader(nil, a.Body, proof.MaxFile+1)
	}
	return a, err
}

// inOnePacket lets a short body leave together with the headers. Package http sends the headers
// first, in a packet of their own, unless it can see that the body is in memory.
func inOnePacket(r *http.Request) error {
	const short = 4 << 10 // the transport's default write buffer
	if r.ContentLength <= 0 || r.ContentLength > short {
		return nil
	}
	body := make([]byte, r.ContentLength)
	_, err := io.ReadFull(r.Body, body)
	err = errors.Join(err, r.Body.Close())
	r.Body = io.NopCloser(bytes.NewReader(body))
	return err
}

// A server recognises this client by its User-Agent, and its release by its preferences. One of 0.5.0 needs them all.
const (
	userAgent   = "graven-client/2"
	preferences = "graven-bound-class, graven-package-2, graven-package-3, graven-package-4, graven-package-6, graven-moves, graven-freeing"
)

// send shows the token with every request.
func (l line) send(r *http.Request) (*http.Response, error) {
	token, err := l.currentToken(r.Context())
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // as the transport would have
		}
		return nil, err
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	r.Header.Set("User-Agent", userAgent)
	prefer := preferences
	if head := l.known(); head.Size > 0 && l.vault != "" && r.Method != http.MethodGet {
		prefer += fmt.Sprintf(`, graven-known="%s %d %v"`, url.QueryEscape(l.vault), head.Size, head.Root)
	}
	r.Header.Set("Prefer", prefer)
	a, err := l.http.Do(r)
	if err == nil && a.StatusCode == http.StatusOK {
		l.reached.Store(true)
	}
	return a, err
}

// ask sends a plain request. headers are names and values. What the server refuses is a
// [refusal] with the code that the typed API has for it.
func (l line) ask(ctx context.Context, method, path string, body io.Reader, size int64, headers ...string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, l.url+path, body)
	if err != nil {
		return nil, err
	}
	r.ContentLength = size
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	a, err := l.send(r)
	if err != nil || a.StatusCode < 300 {
		return a, err
	}
	defer a.Body.Close()
	if !proxy.FromServer(a) {
		return nil, classify(&refusal{a.StatusCode, l.proxyError(a, plainCode(a.StatusCode))})
	}
	said := struct {
		Code       connect.Code
		Message    string
		Reason     string
		State      string `json:"sqlstate"`
		Constraint string `json:"constraint"`
		Erased     *retention.ErasedError
		erasureEvidence
	}{Code: plainCode(a.StatusCode), Message: method + " " + path + ": " + a.Status}
	_ = json.NewDecoder(io.LimitReader(a.Body, 64<<10)).Decode(&said) // somebody on the way may have answered in its place
	refused := connect.NewError(said.Code, errors.New(said.Message))
	refused.Meta().Set("Retry-After", a.Header.Get("Retry-After"))
	refused.Meta().Set(errorKindHeader, a.Header.Get(errorKindHeader))
	refused.Meta().Set(errreason.Header, a.Header.Get(errreason.Header))
	refused.Meta().Set(notice.Header, a.Header.Get(notice.Header))
	refused.Meta().Set("Constraint", said.Constraint)
	refused.Meta().Set("Sqlstate", said.State)
	return nil, explain(classify(&refusal{a.StatusCode, refused}), said.Reason, said.Erased, said.erasureEvidence)
}

// errorKindHeader tells apart the errors that share a code. conflictKind is its value for a condition that is not met.
const errorKindHeader, conflictKind = "Graven-Error", "conflict"

// refusal is the server's word that it does not do something.
type refusal struct {
	status int
	err    *connect.Error
}

func (r *refusal) Error() string { return r.err.Error() }
func (r *refusal) Unwrap() error { return r.err }

// lie returns the error for an answer that a check has refused. It is [ErrLie] unless the check cannot tell.
func lie(err error) error {
	if verdict.CannotTell(err) {
		return &finalError{verdict.Blame(ErrLie, err)}
	}
	if refuted, is := errors.AsType[*classifiedError](err); is {
		refuted.kind = ErrLie // a program that waits after ErrFuture must not miss a rollback
	}
	return verdict.Blame(ErrLie, err)
}

// tooLarge returns the error for an answer of more than limit bytes, which may be honest.
func tooLarge(what string, limit int64) error {
	return lie(fmt.Errorf("%w: %s is larger than %d bytes", proof.ErrTooLarge, what, limit))
}

// denied makes a lie of "not found" where it is proven that something is there. Who believes it
// would take it for an absent key.
func denied(err error, there bool) error {
	if there && connect.CodeOf(err) == connect.CodeNotFound {
		return lie(err)
	}
	return err
}

// Checkpoint returns the newest checkpoint that the client has accepted, and the signed note.
// A size of 0: none.
func (c *Client) Checkpoint() (proof.Checkpoint, []byte) {
	known := c.memory.newest()
	return known.Checkpoint, known.note
}

// Update asks for the newest checkpoint, and accepts it. It refuses a server that is older than 0.5.0, with an error that
// matches [errors.ErrUnsupported].
func (c *Client) Update(ctx context.Context) error {
	known, err := c.memory.refresh()
	if err != nil {
		return err
	}
	size := max(known, 1)
	a, err := c.api.ProveConsistency(ctx, connect.NewRequest(&ledgerpb.ProveConsistencyRequest{Vault: c.vault, OldSizes: []uint64{size}}))
	if code := connect.CodeOf(err); known > 0 && (code == connect.CodeNotFound || code == connect.CodeOutOfRange) {
		if removal := c.asRemoval(ctx, err); removal != nil {
			return removal
		}
		if mixUp := c.asOtherVault(ctx, err); mixUp != nil {
			return mixUp
		}
		return lie(c.orNewOrigin(ctx, fmt.Errorf("the log has signed a checkpoint of %d records, but the server no longer has them all: %w", known, err)))
	} else if err != nil {
		return err
	}
	if a.Header().Get(formatgate.Header) == "" && !c.verified.Load() && c.serverIsTooOld(ctx) {
		return verdict.OldServer(c.line.url)
	}
	if n := len(a.Msg.Proofs); n != 1 {
		return lie(fmt.Errorf("got %d consistency proofs, expected 1", n))
	}
	if _, err = c.proven(ctx, known, a.Msg.Proofs[0], a.Msg.Proofs[0]); err == nil {
		c.verified.Store(true)
	}
	return err
}

// proven verifies a proof that was asked for when the client knew a size. The result is one
// under a checkpoint that belongs to the history that the client knows.
func (c *Client) proven(ctx context.Context, size uint64, file, consistency string) (*proof.Result, error) {
	r, err := c.verify(ctx, size, file)
	if errors.Is(err, proof.ErrDamaged) && !errors.Is(err, proof.ErrSignature) {
		err = &DamagedError{Proof: []byte(file), err: err}
	}
	if err != nil {
		return nil, lie(err)
	}
	if err := c.accept(ctx, known{r.Checkpoint(), r.Note()}, consistency); err != nil {
		return nil, err
	}
	c.memory.named.Do(func() { c.memory.noteName(c.vault) })
	return r, nil
}
