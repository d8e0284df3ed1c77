package tenants

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
)

// rounds are those of RFC 7677, for whoever chooses a token that can be guessed.
const rounds = 4096

// TokenOf is for one tenant's worker what the server's own token is for all; the gateway has that of no tenant. Who takes over the
// worker knows this one, and can neither find out the server's from it nor that of another tenant.
//
// It is what PostgreSQL keeps of a password: SCRAM-SHA-256$ROUNDS:SALT$STOREDKEY:SERVERKEY (RFC
// 5802). So a client of SQL can prove to the gateway that he has the server's token, and does not
// show it. Requests over HTTP do, and the gateway replaces it.
func TokenOf(token, tenant string) string {
	mac := func(key []byte, text string) []byte {
		m := hmac.New(sha256.New, key)
		m.Write([]byte(text))
		return m.Sum(nil)
	}
	salt := sha256.Sum256([]byte("graven tenant " + tenant))
	salted, err := pbkdf2.Key(sha256.New, token, salt[:], rounds, sha256.Size)
	if err != nil {
		panic(err) // only where FIPS 140 forbids these lengths, and it does not
	}
	stored := sha256.Sum256(mac(salted, "Client Key"))
	text := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", rounds, text(salt[:]), text(stored[:]), text(mac(salted, "Server Key")))
}
