package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"graven/internal/cluster"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/sql"
)

// lockService is the name under which a leader serves SQL locks. An incompatible protocol needs another name.
const lockService = "sql-locks"

// replicatedDatabase implements [sql.Cluster].
type replicatedDatabase struct {
	*database
	node *cluster.Node
	name string
}

// CatchUp implements [sql.Cluster]. It ignores Graven-Consistency, because a lock is useless on old data.
func (d replicatedDatabase) CatchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	v, err := d.node.Barrier(ctx, d.name)
	if err != nil {
		return fmt.Errorf("%w: this node cannot catch up with the leader: %w", base.ErrBusy, err)
	}
	d.vault.Store(v)
	return nil
}

// DialLocks implements [sql.Cluster].
func (d replicatedDatabase) DialLocks(ctx context.Context) (life context.Context, conn io.ReadWriteCloser, err error) {
	life, leader, err := d.node.WatchLeader(d.name)
	switch {
	case errors.Is(err, base.ErrReadOnly): // a mirror, whose readers wait for no writer
		life = context.WithoutCancel(ctx)
		return life, d.ownLocks(life, d.database), nil
	case err != nil:
	case leader == d.node.ID():
		var v *vault.Vault
		if life, v, err = d.node.HostLocks(d.name, d.DB); err == nil {
			conn = d.ownLocks(life, sql.Vault{Vault: v})
		}
	default:
		conn, err = dialStream(ctx, life, d.node.Service(lockService, leader), "/?vault="+url.QueryEscape(d.name))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: cannot reach the locks at the leader: %v", base.ErrBusy, err) //nolint:errorlint // whatever the cause, nothing was done
	}
	return life, conn, nil
}

// ownLocks connects to the locks on this node.
func (d *database) ownLocks(life context.Context, l sql.Ledger) io.ReadWriteCloser {
	near, far := net.Pipe()
	go d.ServeLocks(life, far, l)
	return near
}

// dialStream starts a request that lasts until life ends. ctx bounds only the wait for the response.
func dialStream(ctx, life context.Context, via http.RoundTripper, target string) (io.ReadWriteCloser, error) {
	life, cancel := context.WithCancel(life)
	defer context.AfterFunc(ctx, cancel)()
	body, out := io.Pipe()
	context.AfterFunc(life, func() { _ = body.Close() })
	var resp *http.Response
	r, err := http.NewRequestWithContext(life, http.MethodPost, target, body)
	if err == nil {
		resp, err = via.RoundTrip(r) //nolint:bodyclose // closed with life
	}
	if err == nil {
		context.AfterFunc(life, func() { _ = resp.Body.Close() })
		if resp.StatusCode == http.StatusOK {
			return duplex{resp.Body, out.Write, cancel}, nil
		}
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 1024))
		err = fmt.Errorf("%s: %q", resp.Status, text)
	}
	cancel()
	return nil, err
}

// serveLocks answers another node's DialLocks. That node has checked its users' rights.
func (ds *databases) serveLocks(w http.ResponseWriter, r *http.Request) {
	var d *database
	var life context.Context
	name := r.URL.Query().Get("vault")
	v, err := ds.cluster.Vault(r.Context(), name)
	if err == nil {
		d, err = ds.database(name, v)
	}
	if err == nil {
		life, v, err = ds.cluster.HostLocks(name, d.DB)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	control := http.NewResponseController(w)
	if control.Flush() != nil {
		return
	}
	d.ServeLocks(life, duplex{r.Body, func(p []byte) (int, error) {
		n, err := w.Write(p)
		return n, errors.Join(err, control.Flush())
	}, func() {
		_ = control.SetWriteDeadline(time.Unix(1, 0))
		_ = r.Body.Close()
	}}, sql.Vault{Vault: v})
}

// duplex is the two bodies of a request as a connection.
type duplex struct {
	io.Reader
	write func([]byte) (int, error)
	end   func()
}

func (d duplex) Write(p []byte) (int, error) { return d.write(p) }
func (d duplex) Close() error                { d.end(); return nil }
