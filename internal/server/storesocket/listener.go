package storesocket

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"
)

// OnlyChecksHeader makes a status have only the vault's safeguards. It counts only on the socket.
const OnlyChecksHeader = "Graven-Socket-Only-Checks"

const (
	tokenHeader = "Graven-Socket-Token"
	// actorHeader has the name that the caller gives itself, escaped as in a query.
	actorHeader = "Graven-Socket-Actor"
	// publishPath is a request that the API lacks; see [Client.Publish].
	publishPath = "/socket/publish"
)

// Listener accepts the connections of a store's owner. Closing it removes the note.
type Listener struct {
	net.Listener
	folder   folder
	token    string
	noteFile string

	sessions sync.Map // the result of [Session], by id
	closed   chan struct{}
	closing  sync.Once
}

// Listen opens the socket of a store, whose lock the caller must hold until it has closed the listener. protections are
// for [Client.Protections]. The error is [errors.ErrUnsupported] on a system that cannot tell who connects.
func Listen(store string, protections []string) (*Listener, error) {
	f, err := folderAt(store)
	if err != nil {
		return nil, err
	}
	n := note{V: 1, Address: newAddress(), Token: rand.Text(), Folder: f.id, Protections: protections}
	l, err := net.Listen("unix", n.Address)
	if err != nil {
		return nil, err
	}
	if err := writeNote(store, n); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return &Listener{Listener: l, folder: f, token: n.Token, noteFile: filepath.Join(store, NoteFile), closed: make(chan struct{})}, nil
}

// Accept hangs up on other users.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || l.folder.checkPeer(c) == nil {
			return c, err
		}
		_ = c.Close() // nothing was sent
	}
}

// Close implements [net.Listener].
func (l *Listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	err := os.Remove(l.noteFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, l.Listener.Close())
}

// Handler returns the handler for this listener's requests. It gives api those that have the token. publish must make
// all that was acknowledged visible to readers of the store's files.
func (l *Listener) Handler(api http.Handler, publish func(context.Context) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		actor, err := url.QueryUnescape(r.Header.Get(actorHeader))
		switch {
		case subtle.ConstantTimeCompare([]byte(r.Header.Get(tokenHeader)), []byte(l.token)) != 1:
			http.Error(w, "this socket is for the store's owner", http.StatusUnauthorized)
		case err != nil:
			http.Error(w, actorHeader+": "+err.Error(), http.StatusBadRequest)
		case r.URL.Path == sessionPath:
			l.serveSession(w, r)
		case r.URL.Path != publishPath:
			session, _ := l.sessions.Load(r.Header.Get(sessionHeader))
			api.ServeHTTP(w, r.WithContext(context.WithValue(context.WithValue(r.Context(), callerKey{}, actor), sessionKey{}, session)))
		default:
			if err := publish(r.Context()); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			}
		}
	})
}

type callerKey struct{}

// Caller reports whether the request with this context comes from the store's owner. actor is the name that the owner
// gives for its writes. It may be empty, and nothing proves it.
func Caller(ctx context.Context) (actor string, isOwner bool) {
	actor, isOwner = ctx.Value(callerKey{}).(string)
	return actor, isOwner
}
