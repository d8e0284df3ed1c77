package wire

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql/sqlstate"
)

// vouched is the parameter by which a server says of which user of Options.Secret it knows that he is it. Clients cannot
// send it.
const vouched = "graven.vouched"

// A server with Options.Identify asks the client for its password, and sends the result on in one of these parameters.
// Clients cannot send them either.
const (
	credentialParameter = "graven.credential"
	passwordParameter   = "graven.password"
)

// originParameter has the client's origin in JSON. A server that does not know it ignores it, because of its prefix.
const originParameter = "_pq_.graven_origin"

// aliasParameter has the name by which the client has asked for the database.
const aliasParameter = "_pq_.graven_database"

// dropForwarded removes the parameters that only a forwarding server may set.
func dropForwarded(parameters map[string]string) {
	for _, name := range []string{vouched, credentialParameter, passwordParameter, originParameter, aliasParameter} {
		delete(parameters, name)
	}
}

// identify asks the client for its password, and adds the password or its credential to the parameters.
func (c *conn) identify(parameters map[string]string) error {
	password, err := c.plain()
	if err != nil {
		return err
	}
	credential, err := c.server.opts.Identify(c.ctx, password)
	if err != nil {
		return err
	}
	if credential != "" {
		parameters[credentialParameter] = credential
	} else {
		parameters[passwordParameter] = password
	}
	return nil
}

// forward leads a client to the server that has his database, and returns when one of them has gone.
//
// He is told this server's key for cancelling, not that one's: a cancellation comes over another
// connection, and says nothing but the key.
func (c *conn) forward(start *pgproto3.StartupMessage) error {
	if !c.secure && !c.local() {
		return sqlstate.New(sqlstate.BadAuthorization, "this server accepts database connections only over TLS; connect with sslmode=require")
	}
	database := start.Parameters["database"]
	if database == "" {
		database = start.Parameters["user"]
	}
	to, name, err := c.server.opts.Elsewhere(c.ctx, database)
	if err != nil {
		return c.login(start) // which fails: as for who has a wrong password
	}
	defer to.Close()
	dropForwarded(start.Parameters)
	user := start.Parameters["user"]
	secret, known := c.server.opts.Secret(user)
	if known {
		if err := errors.Join(c.scram(user, secret), c.out.Flush()); err != nil {
			return err
		}
		start.Parameters[vouched] = user
	} else if c.server.opts.Identify != nil {
		if err := c.identify(start.Parameters); err != nil {
			return err
		}
		known = true
	}
	_ = c.raw.SetDeadline(time.Time{})    // whoever has the database sees to it
	origin, _ := json.Marshal(c.origin()) // it has only strings and a number
	start.Parameters["database"], start.Parameters[originParameter], start.Parameters[aliasParameter] = name, string(origin), database
	greeting, err := start.Encode(nil)
	if err != nil {
		return err
	}
	if _, err := to.Write(greeting); err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(to, c.in)
		_ = to.Close() // so what is below ends
	}()
	from := bufio.NewReader(to)
	if err := c.welcome(from, database, known); err != nil {
		return errGone
	}
	_, _ = io.Copy(c.raw, from)
	return errGone
}

// welcome passes on what a server says until it is ready, but for its key. A client who is known already it may not ask who he is.
func (c *conn) welcome(from *bufio.Reader, database string, known bool) error {
	for {
		head, err := from.Peek(5)
		if err != nil {
			return err
		}
		kind, size := head[0], int64(binary.BigEndian.Uint32(head[1:]))+1
		if kind == 'R' && known {
			if ask, err := from.Peek(9); err != nil || binary.BigEndian.Uint32(ask[5:]) != 0 {
				return errors.New("the upstream server requested authentication for a client that is already authenticated")
			}
		}
		if kind != 'K' || size > maxGreeting {
			if _, err := io.CopyN(c.raw, from, size); err != nil {
				return err
			}
			if kind == 'Z' {
				return nil
			}
			continue
		}
		b := make([]byte, size)
		if _, err := io.ReadFull(from, b); err != nil {
			return err
		}
		var key pgproto3.BackendKeyData
		if err := key.Decode(b[5:]); err != nil {
			return err
		}
		c.mu.Lock()
		c.stop = func() { go c.cancelThere(database, &key) }
		c.mu.Unlock()
		b, err = c.server.cancelKey(c, key.ProcessID).Encode(nil)
		if err == nil {
			_, err = c.raw.Write(b)
		}
		if err != nil {
			return err
		}
	}
}

// cancelThere ends the statement that runs where the client was led to.
func (c *conn) cancelThere(database string, key *pgproto3.BackendKeyData) {
	to, _, err := c.server.opts.Elsewhere(context.Background(), database)
	if err != nil {
		return // nothing runs there
	}
	defer to.Close()
	b, err := (&pgproto3.CancelRequest{ProcessID: key.ProcessID, SecretKey: key.SecretKey}).Encode(nil)
	if err == nil {
		_, _ = to.Write(b) // it is not answered
	}
}
