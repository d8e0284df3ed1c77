package immudb

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"graven/internal/util/cleartext"
)

var (
	// ErrLogin means that the source refused the user, the password or the database.
	ErrLogin = errors.New("the source refused the login")
	// ErrUnreachable means that no answer of immudb's REST API arrived.
	ErrUnreachable = errors.New("cannot read immudb's REST API")
)

const (
	// maxAnswer is far above the 4 MiB that immudb's gateway passes on.
	maxAnswer      = 64 << 20
	requestTimeout = 5 * time.Minute
)

// Source is a connection to an immudb database. It is not safe for concurrent use.
type Source struct {
	address Address
	client  *http.Client
	token   string
	// collections maps the table numbers of document collections to their names, as far as they are known.
	collections map[uint32]string
}

// Dial logs in. A nil config means the system's certificate authorities.
func Dial(ctx context.Context, a Address, config *tls.Config) (*Source, error) {
	if err := cleartext.Check(a.url("http")); err != nil && a.Password != "" {
		return nil, err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = config
	s := &Source{address: a, collections: map[uint32]string{}, client: &http.Client{
		Transport: transport, Timeout: requestTimeout,
		// A redirect would send the password to another server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	_, err := s.send(ctx, "/health", nil, &struct{}{})
	if errors.Is(err, ErrUnreachable) {
		err = fmt.Errorf("%w; %s", err, connectionAdvice(a, err))
	} else if _, answered := errors.AsType[*refusal](err); answered || err == nil {
		err = s.login(ctx)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close releases the connection. It does not log out, because that can end the user's other sessions.
func (s *Source) Close() { s.client.CloseIdleConnections() }

func connectionAdvice(a Address, err error) string {
	if _, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return "give the server's certificate authority with --source-ca"
	}
	if op, is := errors.AsType[*net.OpError](err); is && op.Op == "dial" {
		return "check that immudb runs with its web server, whose port is 8080 by default"
	}
	other := "if the server uses TLS, write immudbs://"
	if a.TLS {
		other = "if the server does not use TLS, write immudb://"
	}
	return "this may be immudb's gRPC port (3322 by default), but the URL needs the port of its web server (8080 by default); " + other
}

func (s *Source) login(ctx context.Context) error {
	if s.token = ""; s.address.User == "" {
		return nil
	}
	var answer struct{ Token string }
	_, err := s.send(ctx, "/login", map[string][]byte{"user": []byte(s.address.User), "password": []byte(s.address.Password)}, &answer)
	if refused(err, "authentication disabled") {
		return nil
	}
	if err == nil {
		s.token = answer.Token
		_, err = s.send(ctx, "/db/use/"+url.PathEscape(s.address.Database), nil, &answer)
		s.token = answer.Token
	}
	if r, is := errors.AsType[*refusal](err); is {
		return fmt.Errorf("%w of user %q to database %q: %.200s", ErrLogin, s.address.User, s.address.Database, r.Message)
	}
	return err
}

// refusal is an error that immudb itself has sent. Most have the same code, so only the text tells them apart.
type refusal struct {
	Message string `json:"message"`
}

func (r *refusal) Error() string { return fmt.Sprintf("immudb answered: %.300s", r.Message) }

// refused reports whether err is a refusal that contains one of the phrases.
func refused(err error, phrases ...string) bool {
	if r, is := errors.AsType[*refusal](err); is {
		for _, phrase := range phrases {
			if strings.Contains(r.Message, phrase) {
				return true
			}
		}
	}
	return false
}

func loggedOut(err error) bool { return refused(err, "token", "not logged in", "lease login") }

// call is send with a new login if the token has expired, or the server has forgotten it.
func (s *Source) call(ctx context.Context, path string, request, answer any) (size int, err error) {
	if size, err = s.send(ctx, path, request, answer); !loggedOut(err) {
		return size, err
	}
	if err := s.login(ctx); err != nil {
		return 0, err
	}
	if size, err = s.send(ctx, path, request, answer); loggedOut(err) {
		return 0, fmt.Errorf("%w: %s; check the user and the password in the URL", ErrLogin, err.Error())
	}
	return size, err
}

// send posts a request, or gets the path if the request is nil. It returns the size of the answer in bytes.
func (s *Source) send(ctx context.Context, path string, request, answer any) (size int, err error) {
	method, body := http.MethodGet, []byte(nil)
	if request != nil {
		method = http.MethodPost
		if body, err = json.Marshal(request); err != nil {
			return 0, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, s.address.url("http")+"/api"+path, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	req.Header.Set("Content-Type", "application/json")
	if s.token != "" {
		req.Header.Set("Authorization", "Bearer "+s.token)
	}
	response, err := s.client.Do(req)
	if err != nil {
		return 0, s.unreachable(ctx, errors.Unwrap(err)) // without the URL, which may contain a key
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxAnswer)); err != nil {
		return 0, s.unreachable(ctx, err)
	}
	if response.StatusCode != http.StatusOK {
		var r refusal
		if json.Unmarshal(body, &r) != nil || r.Message == "" || response.StatusCode == http.StatusServiceUnavailable {
			return 0, s.unreachable(ctx, fmt.Errorf("HTTP status %d", response.StatusCode))
		}
		return 0, &r
	}
	if err := json.Unmarshal(body, answer); err != nil {
		return 0, s.unreachable(ctx, fmt.Errorf("the answer is not the expected JSON: %w", err))
	}
	return len(body), nil
}

func (s *Source) unreachable(ctx context.Context, why error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%w at %s: %w", ErrUnreachable, s.address.Host, why)
}

// state returns the newest committed transaction, according to the server.
func (s *Source) state(ctx context.Context) (State, error) {
	var answer serverState
	if _, err := s.call(ctx, "/db/state", nil, &answer); err != nil {
		return State{}, err
	}
	if answer.Database != s.address.Database {
		return State{}, fmt.Errorf("%w: it offers database %.100q instead of %q; give a user in the URL", ErrLogin, answer.Database, s.address.Database)
	}
	return State{answer.Tx, answer.Hash}, nil
}
