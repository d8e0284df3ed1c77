package target

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/client/logstate"
	"graven/internal/copy/transport"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/format/verdict"
	"graven/internal/server"
	"graven/internal/util/cleartext"
	"graven/internal/util/filename"
	"graven/internal/util/private"
	"graven/internal/util/proxy"
	"graven/internal/wire/errkind"
	"graven/internal/wire/ledgerpb"
)

// keptKey is the file with the key that was given or trusted once for a vault of a server. The newest checkpoint belongs to
// that key, and not to the address; see package logstate.
const keptKey = "log.vkey"

// patience is how long a command waits for a server that does not answer: somebody looks on.
const patience = 3 * time.Second

// Options are how the server is reached.
func Options(a *cli.App) (o client.Options, err error) {
	if overSocket(a) {
		return socketOptions(a), nil
	}
	// A variable that was filled from a file may have kept its byte order mark or carriage return.
	o = client.Options{URL: a.Conf.Server, Vault: a.Conf.Vault, Token: strings.TrimSpace(strings.TrimPrefix(a.Conf.Env.Get("GRAVEN_TOKEN"), "\ufeff")), Patience: patience, State: client.NoState}
	if a.Conf.TokenFile != "" {
		if o.Token, err = ReadToken(a.Conf.TokenFile); err != nil {
			return o, err
		}
	}
	if err := cleartext.Check(o.URL); err != nil && o.Token != "" {
		return o, cli.Usage("%w", err)
	}
	secure := &tls.Config{}
	if a.Conf.ServerCA != "" {
		pem, err := cli.ReadListFile(a.Conf.ServerCA)
		if err != nil {
			return o, err
		}
		if secure.RootCAs = x509.NewCertPool(); !secure.RootCAs.AppendCertsFromPEM(pem) {
			return o, cli.Usage("--server-ca %s: the file contains no certificate", a.Conf.ServerCA)
		}
	}
	if a.Conf.ClientCert != "" || a.Conf.ClientKey != "" {
		pair, err := readClientCert(a.Conf.ClientCert, a.Conf.ClientKey)
		if err != nil {
			return o, cli.Usage("--client-cert %q with --client-key %q: %w", a.Conf.ClientCert, a.Conf.ClientKey, err)
		}
		secure.Certificates = []tls.Certificate{pair}
	}
	way := http.DefaultTransport.(*http.Transport).Clone()
	way.TLSClientConfig, way.MaxIdleConnsPerHost = secure, downloadsAtOnce
	o.HTTP = &http.Client{Transport: roundTripper{way, a}}
	o.TrustErasures = a.Conf.TrustErasures
	return o, nil
}

// writeOptions is [Options] for a write without a verifying client. The server compares its log with the saved checkpoint.
func writeOptions(a *cli.App) (client.Options, error) {
	o, err := Options(a)
	if err == nil && !overSocket(a) {
		if file, unknown := keptCheckpoint(a); unknown == nil {
			o.State = file
		}
	}
	return o, err
}

// keptCheckpoint returns the checkpoint file of the log whose key is saved for the server's vault, or else given.
func keptCheckpoint(a *cli.App) (string, error) {
	dir, err := StateDir(a)
	if err != nil {
		return "", err
	}
	known, _ := cli.ReadListFile(filepath.Join(dir, keptKey)) // dial reports a file that cannot be read
	key := strings.TrimSpace(string(known))
	if key == "" && a.Conf.LogKey != "" {
		if keys, err := a.ReadLogKeys(context.Background(), a.Conf.LogKey); err == nil && len(keys) == 1 {
			key = keys[0]
		}
	}
	return checkpointOf(a, key)
}

// checkpointOf returns the checkpoint file of the log that has a key.
func checkpointOf(a *cli.App, vkey string) (string, error) {
	home, err := StateHome(a)
	if err != nil {
		return "", err
	}
	return logstate.Prepare(home, vkey)
}

func readClientCert(certFile, keyFile string) (tls.Certificate, error) {
	if certFile == "" || keyFile == "" {
		return tls.Certificate{}, errors.New("both are required")
	}
	cert, err := cli.ReadListFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := cli.ReadListFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// StateDir is where it is kept what is known of a vault of a server.
func StateDir(a *cli.App) (string, error) {
	base, err := StateHome(a)
	server, vault := url.PathEscape(strings.TrimSuffix(a.Conf.Server, "/")), url.PathEscape(a.Conf.Vault)
	return filepath.Join(base, filename.Escape(server), filename.Escape(vault)), err
}

// StateHome returns the folder in which commands keep what they must remember.
func StateHome(a *cli.App) (string, error) {
	home, err := logstate.Home(a.Conf.Env.Get)
	if err != nil {
		return "", cli.Usage("%w", err)
	}
	return home, nil
}

// Dial reaches the vault of the server.
func Dial(ctx context.Context, a *cli.App) (*Remote, error) {
	if overSocket(a) {
		return dialOwn(ctx, a)
	}
	o, err := Options(a)
	if err != nil {
		return nil, err
	}
	return dial(ctx, a, o)
}

// dial is [Dial] with the given options.
func dial(ctx context.Context, a *cli.App, o client.Options) (*Remote, error) {
	dir, err := StateDir(a)
	if err != nil {
		return nil, err
	}
	known, err := cli.ReadListFile(filepath.Join(dir, keptKey))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	wanted, err := settledKey(ctx, a, o, strings.TrimSpace(string(known)))
	if err != nil {
		return nil, err
	}
	if o.VKey = strings.TrimSpace(string(known)); o.VKey == "" {
		if o.VKey, err = firstKey(ctx, a, o, wanted); err != nil {
			return nil, err
		}
	}
	if err := private.MkdirAll(dir); err != nil {
		return nil, err
	}
	if o.State, err = checkpointOf(a, o.VKey); err != nil {
		return nil, err
	}
	r := &Remote{App: a, ctx: ctx}
	o.HTTP = r.signing(o)
	if r.api, r.desk, err = client.Raw(o); err != nil {
		return nil, cli.Usage("%w", err)
	}
	if err = r.open(ctx, &o, wanted); errors.As(err, new(*proof.NewOriginError)) {
		return nil, Answered(err)
	} else if r.Client == nil {
		return nil, err
	}
	// The log may have changed its key since: then the settings have the old one, or the new.
	if wanted != "" && !r.Client.KnownBy(wanted) && (err == nil || errors.Is(err, client.ErrLie)) {
		return nil, cli.WithHint(
			fmt.Errorf("vault %q of %s: %w: %s differs from the saved verifier key, %s", a.Conf.Vault, a.Conf.Server, base.ErrOtherKey, a.Conf.KeyFlag(), o.VKey),
			fmt.Sprintf("Ask the server's operator why the key changed. If the log was replaced and you trust the new key, remove %s.", filepath.Join(dir, keptKey)),
		)
	}
	if err != nil {
		return nil, Answered(err)
	}
	if strings.TrimSpace(string(known)) != o.VKey { // now it has signed something
		err = cli.WriteFile(ctx, filepath.Join(dir, keptKey), cli.BytesTo(o.VKey+"\n"))
	}
	return r, err
}

// Refresh implements [Ledger].
func (r *Remote) Refresh(ctx context.Context) error { return Answered(r.Client.Update(ctx)) }

// settledKey is the log's key in the settings; empty: there is none. Of several, it is the one with the origin of the
// known key, or else of the key that the server reports.
func settledKey(ctx context.Context, a *cli.App, o client.Options, known string) (string, error) {
	k, err := GivenKey(ctx, a)
	if k == nil {
		return "", err
	}
	if len(k.Keys) > 1 && k.For(originOf(known)) == "" {
		if known, err = reportedKey(ctx, a, o); err != nil {
			return "", err
		}
	}
	return cmp.Or(k.For(originOf(known)), k.Keys[0]), nil
}

func originOf(vkey string) string {
	origin, _, _ := strings.Cut(vkey, "+")
	return origin
}

// firstKey is the key that the log must have if none was kept: that of the settings, or what
// the server says if that is to be trusted.
func firstKey(ctx context.Context, a *cli.App, o client.Options, settled string) (string, error) {
	switch given := cmp.Or(settled, listedKey(ctx, a, o)); {
	case given != "":
		return given, nil
	case !a.Conf.TrustFirstKey:
		return "", cli.WithHint(
			errreason.With(cli.Usage("vault %q of %s: the log's verifier key is not known yet", a.Conf.Vault, a.Conf.Server), errreason.UnknownLogKey),
			"Run ", notice.Run("graven key --store STORE --vault %s", a.Conf.Vault), " on the server's machine to print it, then pass it once with "+a.Conf.KeyFlag()+" VKEY or @FILE. The file can list the keys of several vaults.\n"+
				"To accept the key that the server reports now, without verification, add --trust-first-key.",
		)
	}
	key, err := reportedKey(ctx, a, o)
	if err == nil {
		a.Talk("Trusting the verifier key that the server reports. From now on the log must have this key: %s", cli.OneLine(key))
	}
	return key, err
}

// reportedKey is the log's key according to the server.
func reportedKey(ctx context.Context, a *cli.App, o client.Options) (string, error) {
	api, _, err := client.Raw(o)
	if err != nil {
		return "", cli.Usage("%w", err)
	}
	for range 3 { // a node may not list a new vault until it is asked for its status
		list, err := api.ListVaults(acceptingStale(ctx), connect.NewRequest(&ledgerpb.ListVaultsRequest{}))
		if err != nil {
			return "", Answered(err)
		}
		for _, v := range list.Msg.Vaults {
			if v.Name == a.Conf.Vault && len(v.Vkeys) > 0 {
				return v.Vkeys[0], nil
			}
		}
		// A node of a cluster says where else to ask.
		if _, err := api.GetStatus(ctx, connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: a.Conf.Vault})); err != nil {
			return "", Answered(err)
		}
	}
	return "", fmt.Errorf("vault %q: %w: %s does not list it yet; try again", a.Conf.Vault, base.ErrBusy, cmp.Or(a.Conf.Server, "the server"))
}

// CreateRemote makes a vault on the server. Its key is what the server says.
func CreateRemote(ctx context.Context, a *cli.App, name, origin string) (Made, error) {
	o, err := Options(a)
	if err != nil {
		return Made{}, err
	}
	api, desk, err := client.Raw(o)
	if err != nil {
		return Made{}, cli.Usage("%w", err)
	}
	v, err := desk.CreateVault(ctx, connect.NewRequest(&ledgerpb.CreateVaultRequest{Name: name, Origin: origin}))
	if err != nil {
		return Made{}, Answered(err)
	}
	st, err := api.GetStatus(ctx, connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: name}))
	if err != nil {
		return Made{}, Answered(err)
	}
	return Made{name, st.Msg.Id, v.Msg.Vault.GetOrigin(), v.Msg.Vault.GetVkeys()}, nil
}

// errUnproven is the kind of an erasure without a proof. It concerns one value, so a reader of many continues.
var errUnproven = errors.Join(base.ErrDenied, client.ErrUnproven)

// AnsweredError is an error of a server as the store would have it.
type AnsweredError struct {
	Text string
	Kind error
}

func (e *AnsweredError) Error() string { return e.Text }
func (e *AnsweredError) Unwrap() error { return e.Kind }

// Refused reports whether a server has denied a request. A store's files know no such limits on what a user may read.
func Refused(err error) bool {
	return errors.Is(err, base.ErrDenied) && errors.As(err, new(*AnsweredError))
}

// Answered makes an error of a client what the store's would be, so that it has the same exit
// code and the same advice.
func Answered(err error) error {
	local := errreason.With(withLocalKind(err), errkind.Reasons(err)...)
	if said, is := errors.AsType[*connect.Error](err); is {
		return notice.With(local, notice.Parse(said.Meta().Get(notice.Header)))
	}
	return local
}

func withLocalKind(err error) error {
	var said *connect.Error
	var broken *url.Error
	var unreachable *net.OpError
	var stranger *tls.CertificateVerificationError
	var signal cli.SignalError
	var unconfirmed *client.UnconfirmedError
	var ended *proof.NewOriginError
	switch {
	case errors.As(err, &ended) && !errors.As(err, &unconfirmed):
		return ended
	case err == nil, errors.Is(err, client.ErrLie), verdict.CannotTell(err), errors.Is(err, context.Canceled), errors.As(err, &signal):
		return err
	case errors.As(err, &unconfirmed):
		return &client.UnconfirmedError{ID: unconfirmed.ID, Err: Answered(unconfirmed.Err)}
	case errors.Is(err, client.ErrMirrorRemoved):
		return cli.WithHint(&AnsweredError{err.Error(), errMirrorRemoved}, "A mirror has no record of its removal. To accept the server's claim, pass --trust-erasures.")
	case errors.Is(err, client.ErrUnproven) && !errors.Is(err, retention.ErrErased):
		return cli.WithHint(&AnsweredError{err.Error(), errUnproven}, "Use a grant that may read the entire vault, or accept the server's claim with --trust-erasures.")
	case errors.As(err, &stranger) && errors.As(err, new(x509.HostnameError)):
		return cli.WithHint(stranger, "Use a host name that is listed in the server's certificate.")
	case errors.As(err, &stranger):
		return cli.WithHint(stranger, "Pass the CA that signed the server's certificate with --server-ca FILE.")
	case errors.As(err, &unreachable) && unreachable.Net == "unix":
		return cli.WithHint(&AnsweredError{unreachable.Error(), base.ErrBusy}, "The store's server has stopped. A write that was in flight may have been committed; it is safe to repeat only with the same --id.")
	case errors.As(err, &unreachable):
		return cli.WithHint(&AnsweredError{unreachable.Error(), base.ErrBusy}, "Check that graven serve is running at that address. A write that was in flight may have been committed; it is safe to repeat only with the same --id.")
	case (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) && (errors.As(err, &said) || errors.As(err, &broken)):
		return cli.WithHint(&AnsweredError{"the connection ended before the server had answered: " + err.Error(), base.ErrBusy},
			"Check that the server is running. A change that was in flight may be in force. Before you repeat it, run: ", notice.Run("graven log -n 5"))
	case errors.As(err, &said):
	case errors.As(err, &broken):
		return &AnsweredError{err.Error(), base.ErrBusy}
	default:
		return err
	}
	if page, ok := errors.AsType[*proxy.Error](said); ok {
		return proxyAnswered(page)
	}
	if meaning := retentionMeaning(err); meaning != nil {
		return &AnsweredError{said.Message(), meaning}
	}
	switch said.Code() {
	case connect.CodeUnauthenticated:
		reason, _, _ := strings.Cut(said.Message(), "; send the header") // that advice is for HTTP clients
		return cli.WithHint(&AnsweredError{reason, base.ErrDenied}, "Pass a valid access token in --token-file FILE or GRAVEN_TOKEN, or a certificate with --client-cert.")
	case connect.CodePermissionDenied:
		if !errkind.Has(said, errreason.NeedsGrant) { // no grant lifts a refusal by a rule
			return &AnsweredError{said.Message(), base.ErrDenied}
		}
		return cli.WithHint(&AnsweredError{said.Message(), base.ErrDenied}, "The vault's administrator can give you access with: ", notice.Run("graven grant ACTOR --role ROLE --token-file ADMIN_TOKEN_FILE"))
	}
	if conflict, is := errors.AsType[*base.ConflictError](err); is {
		return &AnsweredError{said.Message(), conflict}
	}
	return &AnsweredError{said.Message(), errkind.Received(said)}
}

// proxyAnswered gives an error page of a proxy its exit code. Advice about grants or locks would not fit.
func proxyAnswered(page *proxy.Error) error {
	var kind error
	advice := "If a reverse proxy is in front of the server, see \"graven manual proxy\"."
	switch status := page.Status; {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		kind = base.ErrDenied
	case page.NoRoute() && page.Reached:
		kind, advice = base.ErrUnsupported, "Upgrade the server to this version of Graven."
	case page.NoRoute(), status == http.StatusNotFound:
		kind, advice = base.ErrUnsupported, "Check the address in --server. If it is right, the server is too old for this request: upgrade it, or use --store on its machine."
	case status == http.StatusRequestEntityTooLarge:
		kind = base.ErrLimit
	case status == http.StatusTooManyRequests, status >= http.StatusBadGateway:
		kind, advice = base.ErrBusy, "A write that was in flight may have been committed; it is safe to repeat only with the same --id."
	}
	return cli.WithHint(&AnsweredError{page.Error(), kind}, advice)
}

// AskNode asks the node of --server about its cluster.
func AskNode(ctx context.Context, a *cli.App, method, path string, body []byte, answer any) error {
	if !Served(a) {
		return cli.Usage("--server is required: give the URL of a running cluster node, such as http://localhost:7410")
	}
	o, err := writeOptions(a)
	if err != nil {
		return err
	}
	text, err := client.Call(ctx, o, method, path, body)
	if said, is := errors.AsType[*connect.Error](err); is && said.Code() == connect.CodeFailedPrecondition {
		return &AnsweredError{said.Message(), base.ErrConflict} // whatever its kind: scripts rely on this exit code
	}
	if err != nil || answer == nil {
		return Answered(err)
	}
	return notice.Unmarshal(text, answer)
}

// ReadToken reads the token from a file, or makes one.
func ReadToken(name string) (string, error) {
	if name == "" {
		return server.NewToken(), nil
	}
	token, err := cli.ReadSecret("--token-file", name)
	if err != nil {
		return "", err
	}
	token = strings.TrimSpace(token)
	if err := server.CheckToken(token); err != nil {
		return "", cli.Usage("--token-file %s: %w", name, err)
	}
	return token, nil
}

// Made is a new vault.
type Made struct {
	Vault  string   `json:"vault"`
	ID     string   `json:"id"`
	Origin string   `json:"origin"`
	Keys   []string `json:"keys"`
}

func IsURL(text string) bool {
	return strings.HasPrefix(text, "https://") || strings.HasPrefix(text, "http://")
}

// CutVault parts the address of a log, SERVER/log/VAULT, or returns that of a server.
func CutVault(address string) (server, vault string) {
	address = strings.TrimSuffix(address, "/")
	rest, vault := path.Split(address)
	if server, is := strings.CutSuffix(rest, "/log/"); is && !strings.HasSuffix(server, ":/") {
		return server, vault
	}
	return address, ""
}

// Reach is a vault of a server, with the token and the certificates of the settings.
func Reach(a *cli.App, server, vault string) (*transport.Remote, error) {
	o, err := Options(a)
	if err != nil {
		return nil, err
	}
	return &transport.Remote{URL: server, Vault: vault, Token: o.Token, Transport: o.HTTP.Transport}, nil
}

// Source returns the vault as the source of a sync.
func (r *Remote) Source() (*transport.Remote, error) {
	return Reach(r.App, r.App.Conf.Server, r.Name())
}
