package serve

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/net/netutil"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/record/events"
	"graven/internal/server/relp"
	"graven/internal/server/tenants"
)

// relpOptions are the flags of the listener for rsyslog.
type relpOptions struct{ listen, stream string }

const defaultRELPStream = "main/syslog"

var relpStream = regexp.MustCompile(`^(?:([a-z0-9][a-z0-9._-]*)/)?([a-z0-9][a-z0-9._-]*)/([^/]+)$`)

func (r *relpOptions) addFlags(f *pflag.FlagSet) {
	f.StringVar(&r.listen, "relp-listen", "", "address and port for rsyslog's RELP; requires --tls-client-ca; see graven manual events-shippers")
	f.StringVar(&r.stream, "relp-stream", defaultRELPStream, "the stream that takes RELP messages, as VAULT/STREAM; with --tenants, TENANT/VAULT/STREAM")
}

func (o *serveOptions) checkRELP() error {
	if o.relp.listen == "" {
		if o.relp.stream != "" && o.relp.stream != defaultRELPStream {
			return cli.Usage("--relp-stream requires --relp-listen")
		}
		return nil
	}
	if _, err := target.OnThisMachine(o.relp.listen); err != nil {
		return cli.Usage("--relp-listen %q: expected an address and a port, such as 127.0.0.1:2514", o.relp.listen)
	}
	if o.tls.ClientCAs == "" {
		return cli.Usage("--relp-listen requires --tls-cert, --tls-key and --tls-client-ca, because a client certificate selects the grant")
	}
	m := relpStream.FindStringSubmatch(o.relp.stream)
	if m == nil || events.CheckName(m[3]) != nil || (m[1] == "") != (o.tenants == "") {
		return cli.Usage("--relp-stream %q: expected VAULT/STREAM, or with --tenants TENANT/VAULT/STREAM", o.relp.stream)
	}
	return nil
}

// start listens if the flags say so, and returns the address. stop closes all connections, and waits for their requests.
//
//safeguard:writes,certificates the listener itself outlasts all errors
func (r *relpOptions) start(ctx context.Context, h http.Handler, secure *tls.Config, log *slog.Logger) (address string, stop func(), err error) {
	if r.listen == "" {
		return "", func() {}, nil
	}
	l, err := net.Listen("tcp", r.listen)
	if err != nil {
		return "", nil, err
	}
	path := "/events/" + r.stream
	if tenant, rest, _ := strings.Cut(r.stream, "/"); strings.Contains(rest, "/") {
		path = tenants.Prefix + tenant + "/events/" + rest
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		(&relp.Listener{Handler: h, Path: path, TLS: secure, Logger: log}).Serve(ctx, netutil.LimitListener(l, maxConnections()/4+1))
	}()
	return l.Addr().String(), func() {
		cancel()
		<-ended
	}, nil
}
