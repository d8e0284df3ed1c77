package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven"
	"graven/client"
	"graven/internal/proxy"
	"graven/proof"
	"graven/server"
	"graven/server/ledgerpb"
	"graven/transport"
)

// Of each vault of a server two files are kept in the user's state directory: the log's key,
// which was given or trusted once, and the newest checkpoint that was seen.
const (
	keptKey        = "log.vkey"
	keptCheckpoint = "checkpoint"
)

// patience is how long a command waits for a server that does not answer: somebody looks on.
const patience = 3 * time.Second

// options are how the server is reached.
func (a *app) options() (o client.Options, err error) {
	// A variable that was filled from a file may have kept its byte order mark or carriage return.
	o = client.Options{URL: a.conf.Server, Vault: a.conf.Vault, Token: strings.TrimSpace(strings.TrimPrefix(os.Getenv("GRAVEN_TOKEN"), "\ufeff")), Patience: patience}
	if a.conf.TokenFile != "" {
		if o.Token, err = readToken(a.conf.TokenFile); err != nil {
			return o, err
		}
	}
	secure := &tls.Config{}
	if a.conf.ServerCA != "" {
		pem, err := readListFile(a.conf.ServerCA)
		if err != nil {
			return o, err
		}
		if secure.RootCAs = x509.NewCertPool(); !secure.RootCAs.AppendCertsFromPEM(pem) {
			return o, usage("--server-ca %s: the file contains no certificate", a.conf.ServerCA)
		}
	}
	if a.conf.ClientCert != "" || a.conf.ClientKey != "" {
		pair, err := readClientCert(a.conf.ClientCert, a.conf.ClientKey)
		if err != nil {
			return o, usage("--client-cert %q with --client-key %q: %w", a.conf.ClientCert, a.conf.ClientKey, err)
		}
		secure.Certificates = []tls.Certificate{pair}
	}
	way := http.DefaultTransport.(*http.Transport).Clone()
	way.TLSClientConfig = secure
	o.HTTP = &http.Client{Transport: roundTripper{way, a}}
	return o, nil
}

func readClientCert(certFile, keyFile string) (tls.Certificate, error) {
	if certFile == "" || keyFile == "" {
		return tls.Certificate{}, errors.New("both are required")
	}
	cert, err := readListFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readListFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// stateDir is where it is kept what is known of a vault of a server.
func (a *app) stateDir() (string, error) {
	base := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(base) { // the specification wants others ignored
		home, err := os.UserHomeDir()
		if err != nil {
			return "", usage("%w; set XDG_STATE_HOME to a directory in which to save the log's verifier key and newest checkpoint", err)
		}
		base = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(base, "graven", url.PathEscape(strings.TrimSuffix(a.conf.Server, "/")), url.PathEscape(a.conf.Vault)), nil
}

// dial reaches the vault of the server.
func (a *app) dial(ctx context.Context) (*remote, error) {
	o, err := a.options()
	if err != nil {
		return nil, err
	}
	dir, err := a.stateDir()
	if err != nil {
		return nil, err
	}
	known, err := readListFile(filepath.Join(dir, keptKey))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	wanted, err := a.settledKey(ctx)
	if err != nil {
		return nil, err
	}
	if o.VKey = strings.TrimSpace(string(known)); o.VKey == "" {
		if o.VKey, err = a.firstKey(ctx, o, wanted); err != nil {
			return nil, err
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	o.State = filepath.Join(dir, keptCheckpoint)
	r := &remote{a: a, ctx: ctx}
	if r.api, r.desk, err = client.Raw(o); err != nil {
		return nil, usage("%w", err)
	}
	if r.c, err = client.New(o); err != nil {
		return nil, err
	}
	err = r.c.Update(ctx)
	// The log may have changed its key since: then the settings have the old one, or the new.
	if wanted != "" && !r.c.KnownBy(wanted) && (err == nil || errors.Is(err, client.ErrLie)) {
		return nil, withHint(
			fmt.Errorf("vault %q of %s: %w: --log-key differs from the saved verifier key, %s", a.conf.Vault, a.conf.Server, graven.ErrOtherKey, o.VKey),
			fmt.Sprintf("Ask the server's operator why the key changed. If the log was replaced and you trust the new key, remove %s and the file %s next to it.", filepath.Join(dir, keptKey), keptCheckpoint),
		)
	}
	if err != nil {
		return nil, answered(err)
	}
	if len(known) == 0 { // now it has signed something
		err = writeFile(ctx, filepath.Join(dir, keptKey), bytesTo(o.VKey+"\n"))
	}
	return r, err
}

// settledKey is the log's key in the settings; empty: there is none.
func (a *app) settledKey(ctx context.Context) (string, error) {
	if a.conf.LogKey == "" {
		return "", nil
	}
	key, err := a.readVKey(ctx, a.conf.LogKey, proof.TypeEd25519)
	if err != nil {
		return "", err
	}
	if _, err := proof.NewVerifier(key); err != nil {
		return "", usage("--log-key: %w", err)
	}
	return key, nil
}

// firstKey is the key that the log must have if none was kept: that of the settings, or what
// the server says if that is to be trusted.
func (a *app) firstKey(ctx context.Context, o client.Options, settled string) (string, error) {
	switch {
	case settled != "":
		return settled, nil
	case !a.conf.TrustFirstKey:
		return "", withHint(
			usage("vault %q of %s: the log's verifier key is not known yet", a.conf.Vault, a.conf.Server),
			"Run graven key on the server's machine to print it, then pass it once with --log-key VKEY or @FILE.\n"+
				"Or use --trust-first-key to accept, without verification, the key that the server reports now.",
		)
	}
	api, _, err := client.Raw(o)
	if err != nil {
		return "", usage("%w", err)
	}
	list, err := api.ListVaults(ctx, connect.NewRequest(&ledgerpb.ListVaultsRequest{}))
	if err != nil {
		return "", answered(err)
	}
	for _, v := range list.Msg.Vaults {
		if v.Name == a.conf.Vault && len(v.Vkeys) > 0 {
			a.talk("Trusting the verifier key that the server reports. From now on the log must have this key: %s", oneLine(v.Vkeys[0]))
			return v.Vkeys[0], nil
		}
	}
	// A node of a cluster says where else to ask.
	if _, err := api.GetStatus(ctx, connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: a.conf.Vault})); err != nil {
		return "", answered(err)
	}
	return "", fmt.Errorf("vault %q: %w at %s", a.conf.Vault, graven.ErrNoVault, a.conf.Server)
}

// remoteVaults lists the vaults of the server. Nobody proves that these are all.
func (a *app) remoteVaults(ctx context.Context) (names []string, err error) {
	o, err := a.options()
	if err != nil {
		return nil, err
	}
	api, _, err := client.Raw(o)
	if err != nil {
		return nil, usage("%w", err)
	}
	list, err := api.ListVaults(ctx, connect.NewRequest(&ledgerpb.ListVaultsRequest{}))
	if err != nil {
		return nil, answered(err)
	}
	for _, v := range list.Msg.Vaults {
		names = append(names, v.Name)
	}
	return names, nil
}

// createRemote makes a vault on the server. Its key is what the server says.
func (a *app) createRemote(ctx context.Context, name, origin string) (made, error) {
	o, err := a.options()
	if err != nil {
		return made{}, err
	}
	api, desk, err := client.Raw(o)
	if err != nil {
		return made{}, usage("%w", err)
	}
	v, err := desk.CreateVault(ctx, connect.NewRequest(&ledgerpb.CreateVaultRequest{Name: name, Origin: origin}))
	if err != nil {
		return made{}, answered(err)
	}
	st, err := api.GetStatus(ctx, connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: name}))
	if err != nil {
		return made{}, answered(err)
	}
	return made{name, st.Msg.Id, v.Msg.Vault.GetOrigin(), v.Msg.Vault.GetVkeys()}, nil
}

// answeredError is an error of a server as the store would have it.
type answeredError struct {
	text string
	kind error
}

func (e *answeredError) Error() string { return e.text }
func (e *answeredError) Unwrap() error { return e.kind }

// kinds are the errors that a code can stand for: the first whose text is in the message, or
// else the last.
var kinds = map[connect.Code][]error{
	connect.CodeFailedPrecondition: {graven.ErrReadOnly},
	connect.CodeInvalidArgument:    {graven.ErrLimit, graven.ErrInvalid},
	connect.CodeNotFound:           {graven.ErrNoVault, graven.ErrNotFound},
	connect.CodeOutOfRange:         {graven.ErrFuture},
	connect.CodeAlreadyExists:      {graven.ErrVaultExists},
	connect.CodeResourceExhausted:  {graven.ErrFull},
	connect.CodeUnavailable:        {graven.ErrPoisoned, graven.ErrBusy},
	connect.CodeDeadlineExceeded:   {graven.ErrBusy},
	connect.CodeDataLoss:           {graven.ErrDamaged},
}

// answered makes an error of a client what the store's would be, so that it has the same exit
// code and the same advice.
func answered(err error) error {
	var said *connect.Error
	var broken *url.Error
	var unreachable *net.OpError
	var stranger *tls.CertificateVerificationError
	var signal signalError
	switch {
	case err == nil, errors.Is(err, client.ErrLie), errors.Is(err, context.Canceled), errors.As(err, &signal):
		return err
	case errors.Is(err, client.ErrNotFound):
		return &answeredError{err.Error(), graven.ErrNotFound}
	case errors.As(err, &stranger) && errors.As(err, new(x509.HostnameError)):
		return withHint(stranger, "Use a host name that is listed in the server's certificate.")
	case errors.As(err, &stranger):
		return withHint(stranger, "Pass the CA that signed the server's certificate with --server-ca FILE.")
	case errors.As(err, &unreachable):
		return withHint(&answeredError{unreachable.Error(), graven.ErrBusy}, "Check that graven serve is running at that address. A write that was in flight may have been committed; a write with an --id is safe to repeat.")
	case errors.As(err, &said):
	case errors.As(err, &broken):
		return &answeredError{err.Error(), graven.ErrBusy}
	default:
		return err
	}
	if page, ok := errors.AsType[*proxy.Error](said); ok {
		return proxyAnswered(page)
	}
	switch said.Code() {
	case connect.CodeUnauthenticated:
		reason, _, _ := strings.Cut(said.Message(), "; send the header") // that advice is for HTTP clients
		return withHint(&answeredError{reason, graven.ErrDenied}, "Pass a valid access token in --token-file FILE or GRAVEN_TOKEN, or a certificate with --client-cert.")
	case connect.CodePermissionDenied:
		return withHint(&answeredError{said.Message(), graven.ErrDenied}, "The vault's administrator can give you access with: graven grant")
	}
	for _, d := range said.Details() {
		if m, err := d.Value(); err == nil {
			if c, ok := m.(*ledgerpb.Conflict); ok {
				return &answeredError{said.Message(), &graven.ConflictError{Key: c.Key, Op: int(c.Op), Wanted: c.Wanted, Found: c.Found, ID: c.Id, Seq: c.Seq}}
			}
		}
	}
	var kind error
	for _, kind = range kinds[said.Code()] {
		if strings.Contains(said.Message(), kind.Error()) {
			break
		}
	}
	return &answeredError{said.Message(), kind}
}

// proxyAnswered gives an error page of a proxy its exit code. Advice about grants or locks would not fit.
func proxyAnswered(page *proxy.Error) error {
	var kind error
	advice := "If a reverse proxy is in front of the server, see docs/proxy.md."
	switch status := page.Status; {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		kind = graven.ErrDenied
	case status == http.StatusRequestEntityTooLarge:
		kind = graven.ErrLimit
	case status == http.StatusTooManyRequests, status >= http.StatusBadGateway:
		kind, advice = graven.ErrBusy, "A write that was in flight may have been committed; a write with an --id is safe to repeat."
	}
	return withHint(&answeredError{page.Error(), kind}, advice)
}

// askNode asks the node of --server about its cluster.
func (a *app) askNode(ctx context.Context, method, path string, body []byte, answer any) error {
	if a.conf.Server == "" {
		return usage("--server is required: give the URL of a running cluster node, such as http://localhost:7410")
	}
	o, err := a.options()
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(o.URL, "/")+path, bytes.NewReader(body))
	if err != nil {
		return usage("--server: %w", err)
	}
	if o.Token != "" {
		r.Header.Set("Authorization", "Bearer "+o.Token)
	}
	resp, err := o.HTTP.Do(r)
	if err != nil {
		return answered(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 64<<20))
	if err != nil {
		return answered(err)
	}
	if resp.StatusCode != http.StatusOK {
		var said struct {
			Code    connect.Code
			Message string
		}
		if json.Unmarshal(text, &said) != nil {
			return fmt.Errorf("%s responded with %s: %.200q", a.conf.Server, resp.Status, text)
		}
		if said.Code == connect.CodeFailedPrecondition {
			return &answeredError{said.Message, graven.ErrConflict}
		}
		return answered(connect.NewError(said.Code, errors.New(said.Message)))
	}
	if answer == nil {
		return nil
	}
	return json.Unmarshal(text, answer)
}

// readToken reads the token from a file, or makes one.
func readToken(name string) (string, error) {
	if name == "" {
		return server.NewToken(), nil
	}
	token, err := readSecret("--token-file", name)
	if err != nil {
		return "", err
	}
	token = strings.TrimSpace(token)
	if err := server.CheckToken(token); err != nil {
		return "", usage("--token-file %s: %w", name, err)
	}
	return token, nil
}

// made is a new vault.
type made struct {
	Vault  string   `json:"vault"`
	ID     string   `json:"id"`
	Origin string   `json:"origin"`
	Keys   []string `json:"keys"`
}

func isURL(text string) bool {
	return strings.HasPrefix(text, "https://") || strings.HasPrefix(text, "http://")
}

// cutVault parts the address of a log, SERVER/log/VAULT, or returns that of a server.
func cutVault(address string) (server, vault string) {
	address = strings.TrimSuffix(address, "/")
	rest, vault := path.Split(address)
	if server, is := strings.CutSuffix(rest, "/log/"); is && !strings.HasSuffix(server, ":/") {
		return server, vault
	}
	return address, ""
}

// reach is a vault of a server, with the token and the certificates of the settings.
func (a *app) reach(server, vault string) (*transport.Remote, error) {
	o, err := a.options()
	if err != nil {
		return nil, err
	}
	return &transport.Remote{URL: server, Vault: vault, Token: o.Token, Transport: o.HTTP.Transport}, nil
}
