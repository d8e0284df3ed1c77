package wire

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/xdg-go/scram"

	"graven/internal/sql/sqlstate"
)

// loginWithin is how long a client may take to say who he is.
const loginWithin = 10 * time.Second

// greet reads the first messages: whether the client wants TLS, and who he is. false: he wanted something else,
// and has it.
func (c *conn) greet() (start *pgproto3.StartupMessage, ok bool, err error) {
	for {
		msg, err := c.first()
		if err != nil {
			return nil, false, err
		}
		switch m := msg.(type) {
		case *pgproto3.StartupMessage:
			return m, true, nil
		case *pgproto3.CancelRequest:
			if elsewhere := c.server.opts.CancelElsewhere; !c.server.Cancel(m.ProcessID, m.SecretKey) && elsewhere != nil {
				elsewhere(c.ctx, m.ProcessID, m.SecretKey)
			}
			return nil, false, nil
		case *pgproto3.SSLRequest:
			if c.server.opts.TLS == nil || c.secure {
				if _, err := c.raw.Write([]byte("N")); err != nil {
					return nil, false, err
				}
				continue
			}
			if _, err := c.raw.Write([]byte("S")); err != nil {
				return nil, false, err
			}
			if c.in.Buffered() > 0 { // somebody between the two has put it there, for it to look as if it came by TLS
				return nil, false, sqlstate.New(sqlstate.ProtocolViolation, "received unencrypted data after SSL request")
			}
			t := tls.Server(c.raw, c.server.opts.TLS)
			if err := t.Handshake(); err != nil {
				return nil, false, err
			}
			c.raw, c.secure = t, true
			c.hear()
			c.out = newOutlet(t)
		case *pgproto3.GSSEncRequest:
			if _, err := c.raw.Write([]byte("N")); err != nil {
				return nil, false, err
			}
		default:
			return nil, false, fmt.Errorf("unexpected startup message of type %T", msg)
		}
	}
}

// login finds out who the client is, and opens his database.
func (c *conn) login(start *pgproto3.StartupMessage) error {
	user, database := start.Parameters["user"], start.Parameters["database"]
	if user == "" {
		return sqlstate.New(sqlstate.BadAuthorization, "no PostgreSQL user name specified in startup packet")
	}
	if database == "" {
		database = user
	}
	var err error
	password, trusted := c.server.opts.Secret(user)
	enter := c.server.opts.Enter
	forwarded, hasPassword := start.Parameters[passwordParameter]
	switch credential := start.Parameters[credentialParameter]; {
	case !trusted && c.server.opts.Led && credential != "" && c.server.opts.EnterAs != nil:
		enter, password = c.server.opts.EnterAs, credential
	case !trusted && c.server.opts.Led && hasPassword:
		password = forwarded
	case !trusted:
		password, err = c.plain()
	case !c.server.opts.Led || start.Parameters[vouched] != user:
		err = c.scram(user, password)
	}
	if origin := start.Parameters[originParameter]; err == nil && origin != "" && c.server.opts.Led {
		err = json.Unmarshal([]byte(origin), &c.forwarded)
	}
	if c.server.opts.Led {
		c.alias = start.Parameters[aliasParameter]
	}
	dropForwarded(start.Parameters)
	if err != nil {
		return err
	}
	guest, err := enter(c.ctx, database, user, password)
	if err != nil {
		return err
	}
	return c.open(guest, database, user, trusted, start)
}

// open starts the session of a client that has been identified.
func (c *conn) open(guest *Guest, database, user string, trusted bool, start *pgproto3.StartupMessage) (err error) {
	if err := c.server.enter(c, database+"/"+guest.Actor, trusted); err != nil { // actors of two vaults are not the same person
		return err
	}
	if c.session, err = guest.DB.Session(guest.Actor); err != nil {
		return err
	}
	c.session.AliasDatabase(c.alias)
	c.ctx = withRights(c.ctx, guest.May)
	unbound := c.ctx // the message that the credential has expired is shown too
	terminate := c.expireWith(guest)
	c.session.Guard(guest.May)
	if guest.Shown != nil {
		c.query = func() string { return "connect" }
		c.out.tell = func(what func() Shown) error {
			return guest.Shown(unbound, func() Shown {
				s := what()
				s.Query, s.Purpose, s.Case = c.query(), c.purpose.text, c.purpose.matter
				return s
			})
		}
	}
	c.reads, c.pace, c.ended = guest.Reads, guest.Pace, guest.Ended
	if err := c.configure(start.Parameters); err != nil {
		return err
	}
	c.session.Notify, c.purpose = c.notify, purposeOf(c.session)
	c.out.Send(&pgproto3.AuthenticationOk{})
	c.reportSettings()
	c.out.Send(&pgproto3.ParameterStatus{Name: "session_authorization", Value: user})
	if c.tunnel != nil { // its client runs the verified queries of a transaction itself
		c.out.Send(&pgproto3.ParameterStatus{Name: "default_transaction_isolation", Value: c.session.Setting("default_transaction_isolation")})
	}
	c.out.Send(c.server.cancelKey(c, c.attach(terminate)))
	return nil
}

// plain asks for the password as it is. Who could be heard by others is refused before he sends it.
func (c *conn) plain() (string, error) {
	if !c.secure && !c.local() {
		return "", sqlstate.New(sqlstate.BadAuthorization, "this user's password is accepted only over TLS; connect with sslmode=require")
	}
	c.out.Send(&pgproto3.AuthenticationCleartextPassword{})
	if err := c.out.Flush(); err != nil {
		return "", err
	}
	var m pgproto3.PasswordMessage
	err := c.answer(&m)
	return m.Password, err
}

// local reports whether the client is on this machine: what comes over a unix socket is.
func (c *conn) local() bool {
	at := c.raw.RemoteAddr()
	host, _, err := net.SplitHostPort(at.String())
	return at.Network() == "unix" || err == nil && net.ParseIP(host).IsLoopback()
}

// scramRounds is how often the password is hashed. PostgreSQL does it as often.
const scramRounds = 4096

// keysOf are what a server has to know of a secret. It may be given as that already, as PostgreSQL
// keeps it: SCRAM-SHA-256$ROUNDS:SALT$STOREDKEY:SERVERKEY.
func keysOf(secret string) (keys scram.StoredCredentials, err error) {
	if kept, ok := strings.CutPrefix(secret, "SCRAM-SHA-256$"); ok {
		var parts [3][]byte
		fields := strings.FieldsFunc(kept, func(r rune) bool { return r == ':' || r == '$' })
		if len(fields) != 1+len(parts) {
			return keys, fmt.Errorf("a SCRAM secret has %d parts, expected %d", len(fields), 1+len(parts))
		}
		for i := range parts {
			if parts[i], err = base64.StdEncoding.DecodeString(fields[i+1]); err != nil {
				return keys, err
			}
		}
		keys = scram.StoredCredentials{StoredKey: parts[1], ServerKey: parts[2]}
		keys.Salt = string(parts[0])
		keys.Iters, err = strconv.Atoi(fields[0])
		return keys, err
	}
	salt := make([]byte, 16)
	_, _ = rand.Read(salt) // it never fails
	client, err := scram.SHA256.NewClient("", secret, "")
	if err != nil {
		return keys, err
	}
	return client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: string(salt), Iters: scramRounds})
}

// scram lets the client prove that he has a password (RFC 5802, 7677).
func (c *conn) scram(user, secret string) error {
	keys, err := keysOf(secret)
	if err != nil {
		return err
	}
	server, err := scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) { return keys, nil })
	if err != nil {
		return err
	}
	talk := server.NewConversation()
	c.out.Send(&pgproto3.AuthenticationSASL{AuthMechanisms: []string{"SCRAM-SHA-256"}})
	if err := c.out.Flush(); err != nil {
		return err
	}
	var first pgproto3.SASLInitialResponse
	if err := c.answer(&first); err != nil {
		return err
	}
	if first.AuthMechanism != "SCRAM-SHA-256" {
		return sqlstate.New(sqlstate.ProtocolViolation, "client selected an invalid SASL authentication mechanism")
	}
	wrong := sqlstate.New(sqlstate.BadPassword, "password authentication failed for user %q", user)
	answer, err := talk.Step(string(first.Data))
	if err != nil {
		return wrong
	}
	c.out.Send(&pgproto3.AuthenticationSASLContinue{Data: []byte(answer)})
	if err := c.out.Flush(); err != nil {
		return err
	}
	var last pgproto3.SASLResponse
	if err := c.answer(&last); err != nil {
		return err
	}
	if answer, err = talk.Step(string(last.Data)); err != nil || !talk.Valid() {
		return wrong
	}
	c.out.Send(&pgproto3.AuthenticationSASLFinal{Data: []byte(answer)})
	return nil
}
