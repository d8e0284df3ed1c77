package server

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/people"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/server/access"
	"graven/internal/wire/accesskey"
)

// Grant lets whoever shows a credential do something in a vault. It is a key of the vault's
// own space, [record.SpaceSystem], so the log tells who could do what, and since when:
//
//	grant/token:9f86d0…  =  {"actor":"ci","roles":["append","read"],"prefix":"build/","expires":"2027-01-01T00:00:00Z"}
type Grant struct {
	// Credential is what is shown: token:<hex SHA-256 of the token>, cert:<kind>:<name> of the
	// client certificate, where the kind is uri, dns, email or cn, oidc:<issuer> <subject>,
	// oidc-email:<issuer> <verified address in lower case>, oidc-claim:<issuer> <claim>=<value>,
	// or s3:<access key id>.
	Credential string `json:"-"`
	// Actor is the holder's name in records. In a grant to a claim it is only a label:
	// records name each person as <subject>@<issuer>.
	Actor string `json:"actor"`
	// Roles say what he may do: see [Roles].
	Roles []string `json:"roles"`
	// Prefix is what the keys begin with that he may do it to. Who has one sees nothing of the
	// log as a whole.
	Prefix string `json:"prefix,omitempty"`
	// Expires is when it ends; zero: it does not.
	Expires time.Time `json:"expires,omitzero"`
	// Seq is the record that granted it.
	Seq uint64 `json:"-"`
	// Tables gives rights on single SQL tables, in addition to the roles. With it, Roles may be empty.
	Tables []TableGrant `json:"tables,omitempty"`

	parts []Grant // of a person in several groups; never stored: see joinGrants
}

const grantPrefix = "grant/"

// errUnreadable: a grant says what this program does not understand.
var errUnreadable = errors.New("unreadable grant")

// maxGrant bounds a grant as it is kept, in bytes.
const maxGrant = 64 << 10

// check refuses a grant that nobody could use, or that says something else than was meant.
func (g *Grant) check() error {
	for _, role := range g.Roles {
		if !slices.Contains(access.Roles, role) {
			return invalid("role %q: expected one of %s", role, strings.Join(Roles, ", "))
		}
	}
	if err := checkCredential(g.Credential); err != nil {
		return err
	}
	switch {
	case g.Actor == "" || g.Actor == admin:
		return invalid("actor %q: expected a name that is not empty and not reserved for the server's own token", g.Actor)
	case len(g.Actor) > record.MaxName || !utf8.ValidString(g.Actor):
		return invalid("actor of %d bytes: expected valid UTF-8 of at most %d bytes", len(g.Actor), record.MaxName)
	case len(g.Roles) == 0 && g.Prefix != "" && len(g.Tables) > 0:
		return invalid("prefix %q: a prefix limits roles and not tables, but the grant has no roles", g.Prefix)
	case len(g.Roles) == 0 && len(g.Tables) == 0 || len(g.Roles) > len(Roles):
		return invalid("roles: got %d, expected one or more of %s, each at most once", len(g.Roles), strings.Join(Roles, ", "))
	case len(g.Prefix) > record.MaxKey:
		return invalid("prefix of %d bytes: expected at most %d", len(g.Prefix), record.MaxKey)
	case !utf8.ValidString(g.Prefix):
		return invalid("prefix %q: expected UTF-8", g.Prefix)
	}
	return g.checkTables()
}

// checkCredential refuses what nobody can show.
func checkCredential(credential string) error {
	kind, name, _ := strings.Cut(credential, ":")
	switch {
	case name == "" || !slices.Contains([]string{"token", "cert", "oidc", "oidc-email", "oidc-claim", "s3"}, kind):
		return invalid("credential %q: expected token:…, cert:…, oidc:…, oidc-email:…, oidc-claim:… or s3:…", credential)
	case len(grantPrefix)+len(credential) > record.MaxKey:
		return invalid("credential of %d bytes: expected at most %d", len(credential), record.MaxKey-len(grantPrefix))
	case kind == "cert" && !isCertificateName(name):
		return invalid("credential %q: expected cert:uri:…, cert:dns:…, cert:email:… or cert:cn:…, matching the kind of name in the certificate", credential)
	case kind == "s3" && !accesskey.Valid(name):
		return invalid("access key id of %d characters: expected the AWS_ACCESS_KEY_ID that graven grant --s3 has printed", len(name))
	case kind == "token" && !isHash(name):
		return invalid("credential %q: expected the SHA-256 of the token in 64 hex digits, not the token itself", credential)
	}
	if err := people.Check(credential); err != nil {
		return invalid("credential %q: %v", credential, err)
	}
	return nil
}

// text is the grant as it is kept, in the canonical JSON of records.
func (g *Grant) text() []byte {
	dst := record.AppendString([]byte(`{"actor":`), g.Actor)
	dst = append(dst, `,"roles":[`...)
	for i, role := range g.Roles {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = record.AppendString(dst, role)
	}
	dst = appendTables(append(dst, ']'), g.Tables)
	if g.Prefix != "" {
		dst = record.AppendString(append(dst, `,"prefix":`...), g.Prefix)
	}
	if !g.Expires.IsZero() {
		dst = record.AppendString(append(dst, `,"expires":`...), g.Expires.Format(time.RFC3339))
	}
	return append(dst, '}')
}

// live reports whether a grant has not ended.
func (g *Grant) live(now time.Time) bool { return g.Expires.IsZero() || now.Before(g.Expires) }

func isHash(s string) bool {
	id, err := record.ParseID("sha256:" + s)
	return err == nil && id.Hex() == s
}

func isCertificateName(s string) bool {
	kind, name, _ := strings.Cut(s, ":")
	return name != "" && slices.Contains([]string{"uri", "dns", "email", "cn"}, kind)
}

// parseGrant reads a grant as it is kept. What this program does not know, or would write in
// another way, may be a bound on what is granted, so nothing is granted then.
func parseGrant(e ledger.Entry, doc []byte) (g Grant, err error) {
	g.Credential, g.Seq = strings.TrimPrefix(string(e.Key), grantPrefix), e.Seq
	if err = json.Unmarshal(doc, &g); err == nil {
		g = g.canonical()
		if again := g.text(); !bytes.Equal(again, doc) {
			err = fmt.Errorf("%.200q is not in canonical form: expected %s", doc, again)
		}
	}
	if err == nil {
		err = g.check()
	}
	if err != nil { // and not a word of what was understood
		return Grant{}, fmt.Errorf("%w: grant to %s: %w", errUnreadable, g.Credential, err)
	}
	return g, nil
}

// readGrant reads the grant that an entry is.
func readGrant(w *ledger.View, e ledger.Entry) (Grant, error) {
	if e.Size > maxGrant {
		return Grant{}, fmt.Errorf("%w: %d bytes, expected at most %d", errUnreadable, e.Size, maxGrant)
	}
	value, err := w.Value(e)
	if err != nil {
		return Grant{}, err
	}
	doc, err := value.Bytes()
	if err != nil {
		return Grant{}, err
	}
	return parseGrant(e, doc)
}

// GrantTo finds what a credential is granted in a vault now. The error is
// [base.ErrNotFound] if it is nothing.
func GrantTo(v *vault.Vault, credential string) (Grant, error) {
	w := v.View().In(record.SpaceSystem)
	e, err := w.Get([]byte(grantPrefix + credential))
	if err != nil {
		return Grant{}, err
	}
	return readGrant(w, e)
}

// nothing reports whether the error of GrantTo says that nothing is granted. Any other says that
// nobody knows.
func nothing(err error) bool {
	return errors.Is(err, base.ErrNotFound) || errors.Is(err, errUnreadable)
}

// Grants lists what is granted in a vault now. One that cannot be read has its credential and
// no roles.
func Grants(v *vault.Vault) (list []Grant, err error) {
	w := v.View().In(record.SpaceSystem)
	for e, err := range w.List(ledger.Query{Prefix: []byte(grantPrefix)}) {
		if err != nil {
			return nil, err
		}
		g, err := readGrant(w, e)
		if err != nil {
			g = Grant{Credential: strings.TrimPrefix(string(e.Key), grantPrefix), Seq: e.Seq}
		}
		list = append(list, g)
	}
	return list, nil
}

// canonical returns the grant with its fields as they are stored.
func (g Grant) canonical() Grant {
	g.Expires, g.Tables = g.Expires.UTC().Truncate(time.Second), canonicalTables(g.Tables)
	return g
}

// Stored returns the key in [record.SpaceSystem] and the value that [Grant.Put] writes.
func (g Grant) Stored() (key string, value []byte) {
	g = g.canonical()
	return grantPrefix + g.Credential, g.text()
}

// Put writes a grant into a vault, in the place of what the credential was granted before. A grant stores no reason.
func (g Grant) Put(ctx context.Context, v *vault.Vault, by retention.Change) (seq uint64, err error) {
	g = g.canonical()
	if err := g.check(); err != nil {
		return 0, err
	}
	if err := people.CheckNew(g.Credential); err != nil {
		return 0, invalid("credential %q: %v", g.Credential, err)
	}
	if err := g.checkTablesMatter(); err != nil {
		return 0, err
	}
	if size := len(g.text()); size > maxGrant {
		return 0, invalid("grant of %d bytes: expected at most %d; name a schema's tables as SCHEMA.*, or use several grants", size, maxGrant)
	}
	tx := grantTx(by)
	tx.Put([]byte(grantPrefix+g.Credential), vault.Bytes(g.text()), vault.PutOptions{Type: "application/json"})
	r, err := v.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	return r.Seq, nil
}

// checkTablesMatter refuses a table that looks like a limit, while the roles allow the same on every table.
func (g Grant) checkTablesMatter() error {
	everywhere := g.RoleActions()
	for _, t := range g.Tables {
		if len(t.Actions) == len(TableActions()) && len(everywhere) < len(t.Actions) { // "all" asks for more than the roles give
			continue
		}
		if i := slices.IndexFunc(t.Actions, func(action string) bool { return slices.Contains(everywhere, action) }); i >= 0 {
			return invalid("table %q: the roles already allow %s on every table, so naming it here limits nothing; leave out the role, or that action", t.Table, t.Actions[i])
		}
	}
	return nil
}

// Revoke takes back what a credential was granted in a vault.
func Revoke(ctx context.Context, v *vault.Vault, by retention.Change, credential string) (seq uint64, err error) {
	if credential == "" {
		return 0, invalid("credential: a value is required")
	}
	if !strings.Contains(credential, ":") {
		return 0, invalid("credential %q: expected the form shown in the list of grants: token:…, cert:…, oidc:… or s3:…", credential)
	}
	tx := grantTx(by)
	tx.Delete([]byte(grantPrefix+credential), vault.DeleteOptions{})
	r, err := v.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	return r.Seq, nil
}

func grantTx(by retention.Change) *vault.Tx {
	tx := &vault.Tx{Actor: by.Actor, ID: by.ID, Sign: by.Sign}
	if by.Sign != nil && by.ID == "" {
		tx.ID = rand.Text() // a signature counts once, and the same grant may be made again
	}
	tx.In(record.SpaceSystem)
	return tx
}

// RoleActions returns the [TableActions] that the grant's roles allow on every SQL table, in addition to [Grant.Tables].
func (g Grant) RoleActions() []string {
	may := func(a action) bool { return g.Prefix == "" && access.Allows(g.Roles, a) }
	switch {
	case may(read) && may(write):
		return TableActions()
	case may(read):
		return []string{"select"}
	case may(write):
		return []string{"insert"}
	}
	return []string{}
}

// TokenCredential is the credential of who shows a token.
func TokenCredential(token string) string { return "token:" + record.IDOf([]byte(token)).Hex() }
